package licraft;

import static licraft.Processes.NO_SLOT;

import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;

/** The right to send requests and to write the state. Two senders would look like copies of the product. */
final class Turn {
    /** No attempt and no pause takes this long, so the holder of such a turn is suspended. */
    private static final long STALE = 12_000;
    private static final long CHECK_EVERY = 200;
    /** A waiter renews without a pause. It leaves the turn free for this long, so that others can make calls. */
    private static final long YIELD = 50;
    /** If a write comes this late after its check, the process may have been suspended through another's turn. */
    private static final long LATE = 500;

    private final Folder folder;
    private final Timekeeper clock;
    private final Consumer<LicenseException> onFailure;
    private volatile Entry known = new Entry(NO_SLOT, 0, 0);
    private volatile boolean isQuiet; // no other process writes while the file has the known entry
    private boolean isHeld;
    private long checkedAt;

    private record Entry(long holder, long at, long nonce) {}

    /** Unwinds a call whose turn another process has taken. It never reaches the product. */
    static final class Lost extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    /** A failed disk ends no license, so failures are only reported. */
    Turn(Folder folder, Timekeeper clock, Consumer<LicenseException> onFailure) {
        this.folder = folder;
        this.clock = clock;
        this.onFailure = onFailure;
    }

    /** Whether no other process has written since {@link #sync}. Unlike the other methods, it is thread-safe. */
    boolean isUnchanged() {
        return read().nonce == known.nonce && isQuiet;
    }

    /** Calls the reader if another process may have written. */
    void sync(Runnable reader) {
        checkedAt = SystemClocks.awake();
        Entry entry = read();
        if (entry.nonce == known.nonce && isQuiet) return;
        isHeld = false;
        reader.run();
        isQuiet = entry.holder == NO_SLOT;
        known = entry;
    }

    boolean isHeld() {
        checkedAt = SystemClocks.awake();
        isHeld = isHeld && read().nonce == known.nonce;
        return isHeld;
    }

    /** When to try again, or 0 if this process can take the turn. Routine work lets other calls go first. */
    long freeIn(State s, boolean isRoutine) {
        if (s.peers.isEmpty()) return 0;
        long age = Math.abs(clock.boot() - clock.fromShared(known.at));
        if (known.holder == NO_SLOT) return isRoutine && s.queue != null ? Math.max(0, YIELD - age) : 0;
        boolean isAlive = s.peers.stream().anyMatch(peer -> peer.slot() == known.holder);
        return isAlive && age < Math.min(STALE, s.pace() / 3) ? CHECK_EVERY : 0;
    }

    /** Takes the turn, or shows that this process still uses it. Returns whether the file was written. */
    boolean take(int slot) {
        long previous = known.holder;
        isHeld = isQuiet = true;
        boolean isWritten = write(slot);
        try {
            // A holder that was suspended in a write cannot complete it without its file.
            if (previous != NO_SLOT && previous != slot) Folder.delete(folder.draft(previous));
        } catch (LicenseException e) {
            onFailure.accept(e);
        }
        return isWritten;
    }

    boolean isLate() {
        return SystemClocks.awake() - checkedAt > LATE;
    }

    void end() {
        if (!isHeld()) return;
        isHeld = false;
        if (write(NO_SLOT) && isLate()) isQuiet = false;
    }

    /** Frees the turn if the last process in this slot has died with it. */
    void reset(int slot) {
        if (read().holder == slot) write(NO_SLOT);
        isQuiet = false;
    }

    /** Without the file, no other process can have taken the turn. */
    private Entry read() {
        try {
            return folder.published("turn", j -> new Entry(j.number("holder"), j.number("at"), j.number("nonce")))
                    .orElse(known);
        } catch (LicenseException e) {
            onFailure.accept(e);
            return known;
        }
    }

    private boolean write(long holder) {
        var entry = new Entry(holder, clock.toShared(clock.boot()), ThreadLocalRandom.current().nextLong(1L << 53));
        try {
            folder.publish("turn", Json.of("holder", holder, "at", entry.at, "nonce", entry.nonce));
            known = entry;
            return true;
        } catch (LicenseException e) {
            onFailure.accept(e);
            return false;
        }
    }
}
