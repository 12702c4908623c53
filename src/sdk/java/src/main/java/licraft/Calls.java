package licraft;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Runs the calls of an agent one after the other, each in a turn of its own. */
final class Calls {
    private static final long POLL_TURN = 15;
    private static final long LOOK_AT_LIMIT = 200;
    /** A change without a request waits for a usual response to another process, but not through an outage. */
    private static final long COMMIT_PATIENCE = 2000;

    private final Supplier<Store> currentStore;
    private final ReentrantLock calling = new ReentrantLock(true);

    interface Work {
        void run() throws LicenseException, InterruptedException;
    }

    /** Completes a call without a turn, if that is possible. */
    interface Shortcut {
        Shortcut NONE = () -> false;

        boolean completes() throws LicenseException;
    }

    Calls(Supplier<Store> currentStore) {
        this.currentStore = currentStore;
    }

    /** Waits for the turn for up to this many milliseconds, and then takes it. */
    void run(long patience, Shortcut shortcut, Work work) throws LicenseException, InterruptedException {
        lock();
        Store store = currentStore.get();
        try {
            long deadline = SystemClocks.awake() + patience;
            for (boolean hasLostTurn = false; ; Thread.sleep(POLL_TURN)) {
                try {
                    boolean byForce = SystemClocks.awake() >= deadline || store.silence.patienceLeft() == 0;
                    if (attempt(store, shortcut, work, byForce)) return;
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

    /** Runs work while no call is under way. It takes no turn. */
    void betweenCalls(Work work) throws LicenseException, InterruptedException {
        lock();
        try {
            work.run();
        } finally {
            calling.unlock();
        }
    }

    /** The call of another thread can last for a whole round, which a time limit must not wait for. */
    private void lock() throws LicenseException, InterruptedException {
        while (!calling.tryLock(LOOK_AT_LIMIT, TimeUnit.MILLISECONDS)) currentStore.get().silence.requirePatience();
    }

    private static boolean attempt(Store store, Shortcut shortcut, Work work, boolean byForce)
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
        Store store = currentStore.get();
        while (!store.tryCommit(change, SystemClocks.awake() >= deadline)) SystemClocks.pause(POLL_TURN);
    }
}
