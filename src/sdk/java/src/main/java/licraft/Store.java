package licraft;

import static licraft.Processes.NO_SLOT;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import licraft.Builder.Settings;

/**
 * The state, kept in step with the other processes of its directory. Only the process with the turn changes it, and
 * the others read what it writes. A job has no directory, so it always has the turn.
 */
final class Store {
    private static final long KEEP_TIME_EVERY = 25 * State.MINUTE;
    /** How often a process checks whether others have ended. The shortest lease leaves time for several attempts. */
    private static final long LOOK_EVERY = 1000;
    private static final long MUTEX_PATIENCE = 1000;
    /** Two first states would have two serial numbers. */
    private static final long FIRST_STATE_PATIENCE = 30_000;

    final Silence silence;
    private final Timekeeper clock;
    private final Settings settings;
    private final Folder folder;
    private final StateFile file;
    private final SharedLeases leases;
    private final Processes processes;
    private final Turn turn;
    private volatile State state;
    private volatile boolean closed;
    private volatile LicenseException readFailure; // these three are null if all is well
    private volatile LicenseException joinFailure;
    private volatile LicenseException writeFailure;
    private volatile long remindAt = -State.NEVER; // since boot
    private volatile long lookAt = -State.NEVER; // the same
    private LockFile callMutex; // only for the thread that makes the call

    private interface Access {
        void run() throws LicenseException;
    }

    /** It fails only if there is no state to go on with. Of the first state, a directory keeps what is not stored. */
    Store(Path path, Timekeeper clock, Settings settings, Silence silence, State first) throws LicenseException {
        state = first;
        this.silence = silence;
        this.clock = clock;
        this.settings = settings;
        folder = new Folder(path);
        file = new StateFile(folder);
        leases = new SharedLeases(folder, clock);
        processes = new Processes(folder, clock, settings);
        turn = new Turn(folder, clock, failure -> writeFailure = failure);
        if (settings.ephemeral()) {
            clock.resume(first, first);
            settings.names().adoptLogin(state);
            return;
        }
        LockFile mutex = mutex(Files.exists(folder.state) ? MUTEX_PATIENCE : FIRST_STATE_PATIENCE);
        boolean opened = false;
        try {
            open();
            opened = true;
        } finally {
            unlock(mutex);
            if (!opened) processes.leave();
        }
    }

    private void open() throws LicenseException {
        state = Objects.requireNonNullElse(load(), state);
        SerialNumber.choose(state, settings);
        if (state.claim.isImplicit()) state.claim = Claim.implicit(state.requested());
        join();
        if (!readsOnly() && (state.peers.isEmpty() || !file.isKnown())) {
            // A restored directory can have leases of seats that are free. So a process that is alone takes none.
            report(leases::skip);
            refresh();
            report(() -> commitInOwnTurn(settings.names()::adoptLogin, true));
        }
        if (!file.isKnown()) check();
    }

    private void join() {
        try {
            boolean hasJoined = processes.join(state);
            joinFailure = writeFailure = null;
            if (!hasJoined) return;
            turn.reset(processes.slot());
            findPeers();
            changeLocally(s -> s.askAgain |= Recheck.needsRequest(s, settings, now(), wall()));
        } catch (LicenseException e) {
            joinFailure = e;
        }
    }

    /** A failed write ends no license. {@link #failure} reports it. */
    private void report(Access access) {
        try {
            access.run();
        } catch (LicenseException e) {
            writeFailure = e;
        }
    }

    /** It is taken outside the monitor, so that counts do not wait for another process. */
    private LockFile mutex(long patience) {
        try {
            return settings.ephemeral() || closed ? null : processes.mutex(patience);
        } catch (LicenseException e) {
            writeFailure = e;
            return null;
        }
    }

    private void unlock(LockFile mutex) {
        if (mutex != null) report(mutex::unlock);
    }

    /** Reads what other processes have changed, and notices those that have ended. */
    synchronized void refresh() {
        if (closed || settings.ephemeral()) return;
        if (readsOnly()) follow();
        if (readsOnly()) return;
        turn.sync(this::follow);
        findPeers();
    }

    private void findPeers() {
        report(() -> {
            List<Processes.Peer> peers = processes.peers();
            if (peers.isEmpty() && state.peers.isEmpty() && !state.claim.waits()) return;
            changeLocally(s -> {
                s.peers = peers;
                s.isShared |= !peers.isEmpty();
            });
        });
    }

    /** Reads the directory again. If that fails, the product keeps what it has. */
    private void follow() {
        try {
            // The reverse order of the writes, so the state is never older than the leases.
            Json newLeases = leases.changed();
            State loaded = load();
            readFailure = null;
            if (loaded == null && newLeases == null) return;
            State next = loaded == null ? state.copy() : loaded;
            if (newLeases != null) leases.apply(newLeases, next, new Rules(settings).sameUser(next));
            if (next.registering.object("body").has("token")) next.leases = Map.of();
            next.isShared = true;
            if (next.showsResponseAfter(state)) silence.end();
            state = next;
        } catch (LicenseException e) {
            readFailure = e;
        }
    }

    /** The verified content of the state file, or null if it has not changed. */
    private State load() throws LicenseException {
        State next = file.changed();
        if (next == null) return null;
        next.keepMemory(state);
        SerialNumber.choose(next, settings);
        clock.resume(state, next);
        Recheck.run(next, settings, Math.max(steady() + next.offset, next.newest), wall());
        return next;
    }

    /** Brings the state up to date. No other process starts a call until {@link #beforeSend} or {@link #endCall}. */
    void beginCall() throws LicenseException {
        callMutex = mutex(MUTEX_PATIENCE);
        prepare();
    }

    private synchronized void prepare() throws LicenseException {
        if (closed) throw LicenseException.closed();
        refresh();
        if (!readsOnly()) return;
        lookAt = boot() + LOOK_EVERY;
        if (readFailure != null) return;
        join();
        refresh();
    }

    /** Returns false if another process has the turn. It throws in a process that only reads. */
    synchronized boolean takeTurn(boolean byForce) throws LicenseException {
        needWriter();
        if (settings.ephemeral()) return true;
        if (!byForce && turn.freeIn(state, false) > 0) return false;
        // The last holder can have written until now.
        if (turn.take(processes.slot()) && (!state.peers.isEmpty() || turn.isLate())) follow();
        needWriter();
        return true;
    }

    private void needWriter() throws LicenseException {
        if (closed) throw LicenseException.closed();
        if (!readsOnly()) return;
        check();
        throw new LicenseException("locked", "Another agent uses " + folder.path + ", so this one only reads: the other"
                + " has an older SDK, or another user, label, device or vendor root."
                + " Make the change there, or stop it first.");
    }

    /** Shows that the call goes on. It throws {@link Turn.Lost} if another process has taken the turn. */
    synchronized void step() throws LicenseException {
        if (closed) throw LicenseException.closed();
        if (settings.ephemeral()) return;
        if (!turn.isHeld()) throw new Turn.Lost();
        if (turn.take(processes.slot()) && turn.isLate()) {
            State before = state;
            follow();
            if (state != before) throw new Turn.Lost();
        }
    }

    /** The request is stored now, so other processes cannot rely on what it releases. */
    void beforeSend() throws LicenseException {
        unlock(callMutex);
        callMutex = null;
        step();
    }

    synchronized void endCall() {
        turn.end();
        unlock(callMutex);
        callMutex = null;
    }

    State get() {
        return state;
    }

    /** The state for the product. One without a network may never call maintain, so this also stores the time. */
    State current() {
        boolean isCurrent = settings.ephemeral() || !readsOnly() && turn.isUnchanged();
        if (!isCurrent) refresh();
        // If another process has the turn, it stores its own time.
        if (!readsOnly() && timeDue() <= 0) report(() -> tryCommit(s -> {}, false));
        return state;
    }

    boolean readsOnly() {
        return !settings.ephemeral() && (processes.slot() == NO_SLOT || readFailure != null);
    }

    boolean isOnOtherHost() {
        return processes.isOnOtherHost();
    }

    /** Why the directory cannot be used, or null. */
    LicenseException failure() {
        if (readFailure != null) return readFailure;
        return joinFailure == null ? writeFailure : joinFailure;
    }

    /** Throws if the last use of the directory has failed. */
    void check() throws LicenseException {
        LicenseException last = failure();
        if (last != null) throw last.again();
    }

    /** For a change that the product has asked for. It is on disk before anybody sees it. */
    synchronized void commit(Consumer<State> change) throws LicenseException {
        State next = changed(change);
        try {
            write(next);
        } catch (LicenseException e) {
            writeFailure = e;
            // So that each count does not try to store the time again.
            changeLocally(clock::stamp);
            throw e;
        }
        publish(next);
    }

    /** Like {@link #commit}, but outside a call. Returns false if another process has the turn. */
    boolean tryCommit(Consumer<State> change, boolean byForce) throws LicenseException {
        LockFile mutex = mutex(0);
        try {
            synchronized (this) {
                boolean isContended = mutex == null && !settings.ephemeral() && failure() == null && !turn.isHeld();
                if (isContended && !byForce && !closed) return false;
                prepare();
                return commitInOwnTurn(change, byForce);
            }
        } finally {
            unlock(mutex);
        }
    }

    private boolean commitInOwnTurn(Consumer<State> change, boolean byForce) throws LicenseException {
        boolean isInCall = turn.isHeld();
        try {
            if (!isInCall && !takeTurn(byForce)) return false;
            commit(change);
            return true;
        } catch (Turn.Lost e) {
            turn.end();
            return false;
        } finally {
            if (!isInCall) turn.end();
        }
    }

    /**
     * For all other changes. If the write fails, the agent goes on from memory: to the server, a product that starts
     * again without them looks like a restored backup.
     */
    synchronized void update(Consumer<State> change) throws LicenseException {
        State next = changed(change);
        report(() -> write(next));
        publish(next);
    }

    /** For the fields of {@link SharedLeases}. */
    synchronized void updateLeases(Consumer<State> change) throws LicenseException {
        publish(changed(change));
    }

    /** For what belongs to this process alone, such as its claim. It needs no turn. */
    synchronized void changeLocally(Consumer<State> change) {
        State next = state.copy();
        change.accept(next);
        replace(next);
    }

    private State changed(Consumer<State> change) throws LicenseException {
        step();
        State next = state.copy();
        change.accept(next);
        return next;
    }

    private void write(State next) throws LicenseException {
        clock.stamp(next);
        if (!settings.ephemeral()) file.write(next, processes.slot(), turn::isHeld);
        writeFailure = null;
    }

    private void publish(State next) {
        if (turn.isHeld()) report(() -> leases.publish(state, next));
        replace(next);
    }

    private void replace(State next) {
        Waits.settle(next, boot());
        state = next;
        report(() -> processes.publish(next));
    }

    long boot() {
        return clock.boot();
    }

    long wall() {
        return clock.wall();
    }

    long steady() {
        return clock.steady();
    }

    /** The clock plus the offset. */
    long time() {
        return Math.max(0, steady() + state.offset);
    }

    /** The time for all checks of dates. */
    long now() {
        return Math.max(time(), state.newest);
    }

    /** How long until the time must be stored. */
    private long timeDue() {
        State s = state;
        long stored = s.wall + s.setBack + s.offset;
        long time = time();
        // A clock that is set back must not undo an end that the product has seen.
        if (s.allEnds(settings, now(), wall()).anyMatch(end -> stored < end && end <= time)) return 0;
        if (!s.needsTime()) return State.NEVER;
        return clock.setBack() == s.setBack ? KEEP_TIME_EVERY - (time - stored) : 0;
    }

    private long writeDue() {
        return Math.min(timeDue(), failure() == null ? State.NEVER : remindAt - boot());
    }

    /** How long until this process has something to do, if the next request is due in this time. */
    synchronized long due(long request) {
        if (closed) return State.NEVER;
        if (readsOnly()) return lookAt - boot();
        long longest = state.peers.isEmpty() ? State.NEVER : LOOK_EVERY;
        return Math.max(turn.freeIn(state, true), Math.min(longest, Math.min(request, writeDue())));
    }

    /** Stores the time, or what is only in memory. It tells of a failure once a minute. */
    void maintain() throws LicenseException {
        if (!readsOnly() && writeDue() <= 0) update(s -> {});
        if (failure() == null || boot() < remindAt) return;
        remindAt = boot() + State.MINUTE;
        check();
    }

    synchronized void close() throws LicenseException {
        if (closed) return;
        try {
            refresh();
            if (!readsOnly() && (state.needsTime() || writeFailure != null)) tryCommit(s -> {}, state.peers.isEmpty());
        } finally {
            turn.end();
            // The next agent in this directory can give the licenses back.
            changeLocally(State::forgetAuthorization);
            closed = true;
            processes.leave();
        }
    }
}
