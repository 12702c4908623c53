package licraft;

/** The clocks of an agent in milliseconds. It notices when the wall clock is set back. */
final class Timekeeper {
    private final Clocks clocks;
    private long bootedAt; // by the wall clock; it falls if that clock is set back
    private volatile long setBack;

    Timekeeper(Clocks clocks) {
        this.clocks = clocks;
        bootedAt = wall() - boot();
    }

    long boot() {
        return clocks.sinceBoot().toMillis();
    }

    long wall() {
        return clocks.wall().toEpochMilli();
    }

    long bootId() {
        return clocks.bootId();
    }

    /** Converts a time since boot for other processes. Without a boot id, they share only the wall clock. */
    long toShared(long sinceBoot) {
        return Host.BOOT_UUID.isEmpty() ? sinceBoot + wall() - boot() : sinceBoot;
    }

    long fromShared(long shared) {
        return shared - toShared(0);
    }

    long setBack() {
        return setBack;
    }

    /** The wall clock as if nobody had set it back. */
    synchronized long steady() {
        // With one reading before and one after, a pause of this thread does not look like a change.
        long before = boot();
        long wall = wall();
        long back = bootedAt - (wall - before);
        if (back > 1000) {
            setBack += back;
            bootedAt -= back;
        }
        bootedAt = Math.max(bootedAt, wall - boot());
        return wall + setBack;
    }

    /** Notes the time in a state that is about to be written. */
    synchronized void stamp(State s) {
        s.wall = steady() - setBack;
        s.setBack = setBack;
    }

    /** Continues from the time in a state that was just read. */
    synchronized void resume(State previous, State read) {
        long wall = steady() - setBack;
        // Only a new response sets the time back.
        long own = read.offset == previous.offset ? setBack : 0;
        setBack = Math.max(own, read.setBack + Math.max(0, read.wall - wall));
    }
}
