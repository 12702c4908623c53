package licraft;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;

/** Runs the calls of an agent one after the other, each in a turn of its own. */
final class Calls {
    private static final long POLL_TURN = 15;
    private static final long LOOK_AT_LIMIT = 200;
    /** A change without a request waits for a usual response to another process, but not through an outage. */
    private static final long COMMIT_PATIENCE = 2000;

    private final Store store;
    private final ReentrantLock calling = new ReentrantLock(true);

    interface Work {
        void run() throws LicenseException, InterruptedException;
    }

    /** Completes a call without a turn, if that is possible. */
    interface Shortcut {
        Shortcut NONE = () -> false;

        boolean completes() throws LicenseException;
    }

    Calls(Store store) {
        this.store = store;
    }

    /** Waits for the turn for up to this many milliseconds, and then takes it. */
    void run(long patience, Shortcut shortcut, Work work) throws LicenseException, InterruptedException {
        lock();
        try {
            long deadline = SystemClocks.awake() + patience;
            for (boolean hasLostTurn = false; ; Thread.sleep(POLL_TURN)) {
                try {
                    boolean byForce = SystemClocks.awake() >= deadline || store.silence.patienceLeft() == 0;
                    if (attempt(shortcut, work, byForce)) return;
                    store.silence.awaitTurn(store.time());
                } catch (Turn.Lost e) {
                    // Another process goes on from the stored state. For this one, that is like a lost response.
                    if (hasLostTurn) {
                        throw new LicenseException("unreachable", "The license server has not responded in time."
                                + " Another process of the product goes on with the request.");
                    }
                    hasLostTurn = true;
                    // After a suspension, the time is up although this process has not waited.
                    deadline = Math.max(deadline, SystemClocks.awake() + COMMIT_PATIENCE);
                }
            }
        } finally {
            store.silence.endUnlessFailed();
            calling.unlock();
        }
    }

    /** The call of another thread can last for a whole round, which a time limit must not wait for. */
    private void lock() throws LicenseException, InterruptedException {
        while (!calling.tryLock(LOOK_AT_LIMIT, TimeUnit.MILLISECONDS)) store.silence.requirePatience();
    }

    private boolean attempt(Shortcut shortcut, Work work, boolean byForce)
            throws LicenseException, InterruptedException {
        try {
            store.beginCall();
            if (shortcut.completes()) return true;
            if (!store.takeTurn(byForce)) return false;
            work.run();
            return true;
        } finally {
            store.endCall();
        }
    }

    /** Stores a change that needs no request. It does not wait for a running call of this agent. */
    void commit(Consumer<State> change) throws LicenseException {
        long deadline = SystemClocks.awake() + COMMIT_PATIENCE;
        while (!store.tryCommit(change, SystemClocks.awake() >= deadline)) SystemClocks.pause(POLL_TURN);
    }
}
