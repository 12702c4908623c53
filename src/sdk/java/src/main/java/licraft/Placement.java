package licraft;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import licraft.LockFile.Mode;
import licraft.Role.Kind;
import licraft.Setup.Lookup;

/**
 * Where a checkout keeps its state. Only the server knows whether its licenses are counted by run, so it starts at the
 * likely place, and moves if it was wrong. src/sdk/processes.md has the rules.
 */
final class Placement {
    private final Setup setup;
    private final Lookup found;
    private final Role role;
    private final Path directory; // the product's; null if it has none
    private final Supplier<LicenseException> noDirectory;
    private LockFile runLock; // null unless the checkout has borrowed licenses, and can write their directory
    /** Held until the first result, by the checkout that asks the server for all that start at once. */
    private LockFile firstLock;
    private volatile boolean isBorrowedElsewhere;

    /** What a stored state says about the licenses. It is not verified, because it only decides where to ask. */
    private record Peek(State state, Counts licenses, long time) {
        boolean isRegistered() {
            return state.instance() != null;
        }

        boolean countsRuns() {
            return state.runTags.stream().anyMatch(licenses::has);
        }

        /** Whether the product itself must contact the server, so that its registration stays valid. */
        boolean isDue() {
            return state.authorization.number("next_contact", 0) <= time;
        }

        boolean hasBorrowedAll() {
            return licenses.missing(state.borrowedAt(time)).isEmpty();
        }
    }

    /** @param noDirectory the error of a checkout that needs a directory, and has none */
    Placement(Setup setup, Lookup found, Role role, Path directory, Supplier<LicenseException> noDirectory) {
        this.setup = setup;
        this.found = found;
        this.role = role;
        this.directory = directory;
        this.noDirectory = noDirectory;
    }

    /** Whether a product or one of its runs has a state in this directory, which can be null. */
    static boolean hasState(Path directory) {
        return directory != null && (StateFile.exists(directory) || StateFile.exists(borrower(directory, 1)));
    }

    /** The directory of a run that has borrowed. These are never removed, only reused. */
    private static Path borrower(Path directory, int number) {
        return directory.resolve(Folder.BORROWER + number);
    }

    /** Chooses the first place, and opens the state there. */
    Core open() throws LicenseException {
        if (role.licenses().isEmpty()) return openShared(null);
        Path borrowed = lockFreeBorrower();
        if (borrowed != null) return openBorrower(borrowed, new State(Json.EMPTY), null);
        Peek product = peek(directory);
        boolean isLikelyRun = product.isRegistered()
                ? product.countsRuns() && (!product.isDue() || product.hasBorrowedAll())
                // A product that passes the connection string may not have it at its next start.
                : found.token() != null && setup.connection() == null;
        if (isLikelyRun) return openRun(null);
        if (found.token() == null && !product.isRegistered()) return openShared(null);
        // Runs that start at once must not all queue in the directory, only to learn that they are runs.
        if (product.state.licenses().isEmpty() && !becomesFirst()) return openRun(null);
        boolean opened = false;
        try {
            Core core = openSharedOrRun();
            opened = true;
            return core;
        } finally {
            if (!opened) unlockFirst();
        }
    }

    /** False if another checkout has been faster. Opening the state reports a directory that cannot be written. */
    private synchronized boolean becomesFirst() {
        if (directory == null) return true;
        try {
            firstLock = LockFile.tryLock(new Folder(directory).path.resolve(Folder.RUN_LOCK), Mode.EXCLUSIVE);
            return firstLock != null;
        } catch (LicenseException unwritable) {
            return true;
        }
    }

    /** Lets later checkouts start in the directory again. A failure must not hide the result of the request. */
    synchronized void unlockFirst() {
        LockFile lock = firstLock;
        firstLock = null;
        try {
            if (lock != null) lock.unlock();
        } catch (LicenseException e) {
            Agent.warn(e.getMessage());
        }
    }

    private Core openSharedOrRun() throws LicenseException {
        // A run may get the licenses even if the directory cannot give them. If not, it comes back and reports why.
        try {
            Core shared = openShared(null);
            if (!shared.store().readsOnly() || shared.holds(role.licenses())) return shared;
            shared.close();
        } catch (LicenseException e) {
            if (directory != null && !e.code().equals("storage")) throw e;
        }
        return openRun(null);
    }

    /** Moves a run whose registration the server has refused. Returns false if that refusal is the better error. */
    boolean moveToDirectory(Agent agent, LicenseException refusal) throws LicenseException, InterruptedException {
        try {
            agent.move(this::openShared);
            return true;
        } catch (LicenseException e) {
            // A better directory would not cure a token that has expired, for example.
            if (refusal.code().startsWith("token-")) return false;
            throw e;
        }
    }

    void moveToRun(Agent agent) throws LicenseException, InterruptedException {
        agent.move(this::openRun);
    }

    /** Gives a run a directory of its own, because what it borrows outlives its process. */
    void prepareToBorrow(Agent agent) throws LicenseException, InterruptedException {
        agent.move(former -> former.settings().role().kind() == Kind.RUN ? settle(former) : former);
    }

    /** Whether another run has the borrowed licenses that this one would have used. */
    boolean isBorrowedElsewhere() {
        return isBorrowedElsewhere;
    }

    /** Leaves the borrowed licenses to the next run. */
    synchronized void unlock() throws LicenseException {
        LockFile lock = runLock;
        runLock = null;
        if (lock != null) lock.unlock();
    }

    private Core openShared(Core former) throws LicenseException {
        if (directory == null) throw noDirectory.get();
        return setup.open(directory, found, role, carryOver(new State(Json.EMPTY), former), former);
    }

    private Core openRun(Core former) throws LicenseException {
        State product = peek(directory).state;
        if (product.instance() == null) {
            return setup.open(null, found, role.as(Kind.RUN), carryOver(new State(Json.EMPTY), former), former);
        }
        return setup.open(null, found, role.asRunOf(product), carryOver(product.forRun(), former), former);
    }

    private static State carryOver(State first, Core former) {
        if (former != null) first.idleSince = former.store().get().idleSince;
        return first;
    }

    private Core openBorrower(Path path, State first, Core former) throws LicenseException {
        Role borrower = role.as(path.equals(directory) ? Kind.ALONE : Kind.BORROWER);
        boolean opened = false;
        try {
            Core core = setup.open(path, setup.findServer(path), borrower, first, former);
            opened = true;
            return core;
        } finally {
            if (!opened) unlock();
        }
    }

    /** Writes the state of a run into a vacant subdirectory, and goes on there with the same leases. */
    private Core settle(Core run) throws LicenseException {
        State s = run.store().get().copy();
        String link = s.links.text(run.settings().linkName(s), null);
        s.serial = SerialNumber.random();
        s.links = Json.of(Builder.Settings.linkName(new Device(setup.pid(), s.serial)), link);
        Folder folder = lockVacantBorrower();
        try {
            Folder.write(folder.state, s.toJson().bytes());
        } catch (LicenseException e) {
            unlock();
            throw e;
        }
        Core core = openBorrower(folder.path, s, run);
        isBorrowedElsewhere = false;
        return core;
    }

    private Folder lockVacantBorrower() throws LicenseException {
        if (directory == null) throw noDirectory.get();
        Path parent = new Folder(directory).path;
        for (int number = 1; ; number++) {
            var folder = new Folder(borrower(parent, number));
            if (!lock(folder)) continue;
            if (isVacant(folder)) return folder;
            unlock();
        }
    }

    /** A state that cannot be read may be the only proof of a borrowed license. */
    private static boolean isVacant(Folder folder) {
        try {
            return StateFile.peek(folder.path).instance() == null;
        } catch (LicenseException e) {
            Agent.warn(e.getMessage());
            return false;
        }
    }

    /** A directory that has borrowed the licenses, or else one that only needs to end its registration, or null. */
    private Path lockFreeBorrower() throws LicenseException {
        if (directory == null) return null;
        var leftOver = new ArrayList<Path>();
        boolean isInUse = false;
        for (Path path : directories(directory)) {
            Peek peek = peek(path);
            if (!isUsable(path, peek)) continue;
            if (!peek.hasBorrowedAll()) leftOver.add(path);
            else if (take(path, true)) return path;
            else isInUse = true;
        }
        for (Path path : leftOver) {
            if (take(path, false)) return path;
        }
        isBorrowedElsewhere = isInUse;
        return null;
    }

    /** The directories of the runs that have borrowed, and then that of the product. */
    static List<Path> directories(Path directory) {
        var paths = new ArrayList<Path>();
        for (int number = 1; Files.exists(borrower(directory, number)); number++) {
            paths.add(borrower(directory, number));
        }
        paths.add(directory);
        return paths;
    }

    private boolean isUsable(Path path, Peek peek) {
        boolean isLeftOver = !path.equals(directory) && !peek.state.mayHaveBorrowed(peek.time);
        return peek.isRegistered() && peek.countsRuns() && (peek.hasBorrowedAll() || isLeftOver);
    }

    private boolean take(Path path, boolean hasBorrowedAll) throws LicenseException {
        try {
            if (!lock(new Folder(path))) return false;
        } catch (LicenseException unwritable) {
            // A failed disk must not cost a traveller the license.
            return hasBorrowedAll;
        }
        // The last holder of the lock may have changed the state.
        if (isUsable(path, peek(path))) return true;
        unlock();
        return false;
    }

    private synchronized boolean lock(Folder folder) throws LicenseException {
        runLock = LockFile.tryLock(folder.path.resolve(Folder.RUN_LOCK), Mode.EXCLUSIVE);
        return runLock != null;
    }

    private Peek peek(Path path) {
        State s = stored(setup, path);
        return new Peek(s, role.licenses(), time(setup, s));
    }

    /** The time that an agent with this state would have. */
    static long time(Setup setup, State s) {
        var clock = new Timekeeper(setup.clocks());
        clock.resume(s, s);
        return Math.max(clock.steady() + s.offset, s.newest);
    }

    /** A state that cannot be read, or that is another vendor's, is like none. Opening it reports why. */
    static State stored(Setup setup, Path path) {
        try {
            State s = StateFile.peek(path);
            return setup.root() == null || setup.root().equals(s.root) ? s : new State(Json.EMPTY);
        } catch (LicenseException unreadable) {
            return new State(Json.EMPTY);
        }
    }
}
