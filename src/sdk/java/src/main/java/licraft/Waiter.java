package licraft;

import java.util.function.BooleanSupplier;

/** A blocking wait for licenses, until a time since boot. Any thread or process can receive its result. */
record Waiter(Agent agent, Counts licenses, long until) {
    private static final long LOOK_EVERY = 200;

    void await(BooleanSupplier givesUp) throws LicenseException, InterruptedException {
        join();
        // A reader has no queue position. It waits for the process that has the directory, or takes over.
        while (store().readsOnly() && !agent.holds(licenses) && store().boot() < until) {
            Thread.sleep(LOOK_EVERY);
            join();
        }
        if (store().readsOnly() && !store().get().claim.waits()) return;
        while (store().get().claim.waits() && !givesUp.getAsBoolean()) {
            if (agent.isClosed()) throw LicenseException.closed();
            if (store().readsOnly()) store().check();
            store().silence.requirePatience();
            long due = agent.due().toMillis();
            if (due == 0) maintain();
            else Thread.sleep(Math.min(due, LOOK_EVERY));
        }
        if (agent.isClosed()) throw LicenseException.closed();
        LicenseException failure = store().get().waitFailure;
        if (failure != null && !agent.holds(licenses)) throw failure.again();
    }

    private Store store() {
        return agent.store();
    }

    private boolean hasFailed() {
        return !store().get().claim.waits() && !agent.holds(licenses);
    }

    private boolean hasNoPatience() {
        return store().silence.patienceLeft() == 0;
    }

    private void join() throws LicenseException, InterruptedException {
        try {
            agent.request(licenses, until);
        } catch (LicenseException e) {
            if (!e.isTemporary() || hasFailed() || hasNoPatience()) throw e;
            Agent.warn(e.getMessage());
        }
    }

    private void maintain() throws LicenseException, InterruptedException {
        try {
            agent.maintain();
        } catch (LicenseException e) {
            if (hasFailed() || agent.isClosed() || hasNoPatience()) throw e;
            Agent.warn(e.getMessage());
        }
    }
}
