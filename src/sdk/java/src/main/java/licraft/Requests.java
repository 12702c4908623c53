package licraft;

import java.util.function.Consumer;

/** The calls that change the claim of this process. Each has a shortcut that needs neither a turn nor a server. */
record Requests(Store store, Rules rules, Engine engine, Inheritance inheritance) {
    /** Makes a job register with its next request. The token is null for a run of a registered product. */
    void prepareRegistration(String token) throws LicenseException {
        if (store.get().instance() == null && store.get().registering.isEmpty()) store.commit(s -> rules.register(s, token));
    }

    /** Succeeds if other processes or the job have all that is needed. */
    boolean requestLocally(Counts licenses, boolean waits) throws LicenseException {
        State s = store.get();
        Counts own = inheritance.subtractFrom(licenses, s);
        Counts total = Claims.totalWith(s, own, store.boot());
        boolean isProvided = !own.equals(licenses) || !s.peers.isEmpty() && s.instance() != null;
        boolean isHeld = own.missing(s.granted(store.boot())).isEmpty();
        boolean needsNothing = total.isEmpty() && (s.requested().isEmpty() || store.readsOnly());
        boolean isUnchanged = s.instance() == null || needsNothing || rules.wants(s, total);
        if (isProvided && isHeld && isUnchanged) {
            store.changeLocally(next -> next.setClaim(Claim.requested(own)));
            return true;
        }
        rules.settings().needServer();
        // A process that only reads can repeat what the product wants.
        if (!store.readsOnly() || !rules.wants(s, own)) return false;
        if (!isHeld && (waits || store.isOnOtherHost())) store.check();
        return true;
    }

    void request(Counts licenses, long waitsUntil) throws LicenseException, InterruptedException {
        State before = store.get();
        Claim claim = Claim.requested(inheritance.subtractFrom(licenses, before)).until(waitsUntil);
        Consumer<State> authorize = s -> rules.authorize(s, claim, store.boot());
        if (Carried.isPossible(before, rules.settings())) {
            engine.registerWith(authorize);
            return;
        }
        // A product makes the same request at each start. That works without the disk.
        boolean isRepeat = rules.wants(before, Claims.totalWith(before, claim.licenses(), store.boot()));
        if (before.blocked()) {
            Consumer<State> postpone = s -> rules.postpone(s, claim, store.boot());
            if (isRepeat) store.update(postpone);
            else store.commit(postpone);
        }
        if (isRepeat) {
            engine.renew(authorize);
        } else {
            engine.send("authorize", authorize);
            store.check();
        }
    }

    /** Succeeds if there are no seats, or if other processes need them all. */
    boolean returnSeatsLocally() {
        if (store.readsOnly()) return true;
        State s = store.get();
        boolean hasNoSeats = s.pace() == State.NEVER && s.open.isEmpty();
        boolean isUnchanged = Claims.totalWithoutSeats(s, store.boot()).filter(s.requested()::equals).isPresent();
        if (!hasNoSeats && (!isUnchanged || s.claim.waits())) return false;
        store.changeLocally(next -> next.setClaim(Claims.withoutSeats(next)));
        return true;
    }

    void returnSeats() throws LicenseException, InterruptedException {
        rules.settings().needServer();
        engine.send("authorize", s -> rules.returnSeats(s, store.boot()));
        store.check();
    }
}
