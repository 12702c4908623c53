package licraft;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import licraft.Builder.Settings;

/** The parts of an agent that belong to one state. A checkout replaces them together when it moves to another place. */
record Core(Settings settings, Store store, Http http, Rules rules, Exchange exchange, Schedule schedule, Engine engine,
        Inheritance inheritance, Requests requests) {

    static Core of(Settings settings, Store store, Http http, Inheritance inheritance) {
        var rules = new Rules(settings);
        var exchange = new Exchange(settings, store, http, inheritance);
        var schedule = new Schedule(store, settings);
        var engine = new Engine(store, rules, exchange, schedule);
        var requests = new Requests(store, rules, engine, inheritance);
        var core = new Core(settings, store, http, rules, exchange, schedule, engine, inheritance, requests);
        store.silence.explainWith(core::endOfBorrowing);
        return core;
    }

    long count(String tag) {
        State s = store.current();
        return inheritance.addTo(ownCount(s, tag), tag, s);
    }

    private long ownCount(State s, String tag) {
        long now = store.now();
        for (Json license : s.licenses()) {
            if (!license.is("tag", tag) || !rules.mayUse(s, license)) continue;
            return Math.min(s.held(license, now, store.boot()), s.verdict(license, settings, now, store.wall()).count);
        }
        return 0;
    }

    boolean holds(Counts licenses) {
        return licenses.missing(licenses.map(this::count)).isEmpty();
    }

    Status status() {
        State s = store.current();
        long now = store.now();
        var verdicts = s.verdicts(settings, now, store.wall()).stream().filter(one -> rules.mayUse(s, one.license));
        Status status = inheritance.addTo(s.status(verdicts.toList(), now, store.boot()), s);
        Set<String> missing = status.missing(s.requested());
        return store.silence.outage(!missing.isEmpty() || s.instance() == null)
                .map(outage -> status.withOutage(outage.describe(s, missing, now, store.boot()))).orElse(status);
    }

    /** What to tell the user about those of these licenses that the product holds. */
    List<String> notices(Counts licenses) {
        State s = store.get();
        long now = store.now();
        var notices = new ArrayList<String>();
        for (Verdict verdict : s.verdicts(settings, now, store.wall())) {
            String tag = verdict.license.text("tag");
            if (!licenses.has(tag) || ownCount(s, tag) == 0) continue;
            verdict.graceNotice().ifPresent(notices::add);
            Proof proof = s.proofs.get(tag);
            if (proof != null) Wording.trial(tag, proof.trialEnd(now), now).ifPresent(notices::add);
            long borrowedUntil = verdict.license.number("borrowed_until", 0);
            if (borrowedUntil > now) notices.add(Wording.borrowed(tag, borrowedUntil));
        }
        return notices;
    }

    private Optional<String> endOfBorrowing() {
        long now = store.now();
        return store.get().licenses().stream().filter(license -> license.number("borrowed_until", State.NEVER) <= now)
                .findFirst().map(ended -> Wording.endOfBorrowing(ended.text("tag"), ended.number("borrowed_until")));
    }

    PoolQuery poolQuery() {
        return new PoolQuery(settings, store.current(), store::time, http.routes());
    }

    /** Why this process may not use a license that the product holds, if the end of the maintenance is the cause. */
    Optional<String> maintenanceDenial(String tag) {
        State s = store.get();
        return Stream.concat(inheritance.proofs(tag, s), Stream.ofNullable(s.proofs.get(tag)))
                .flatMap(proof -> proof.maintenanceDenial(tag, settings.releaseDate()).stream()).findFirst();
    }

    /** Whether the server has said that one of the licenses which the checkout must request is counted by run. */
    boolean countsRuns() {
        State s = store.get();
        return s.runTags.stream().anyMatch(inheritance.runLicenses(s)::contains);
    }

    /** Whether the checkout must leave the state that it shares with other processes. */
    boolean mustBecomeRun() {
        return !settings.ephemeral() && !settings.role().isAlone() && countsRuns();
    }

    /** Whether the registration exists only for this checkout, which must end it. */
    boolean isTransient() {
        return settings.ephemeral() || settings.role().isRun() && !store.get().mayHaveBorrowed(store.now());
    }

    void close() throws LicenseException {
        exchange.close();
        inheritance.close();
        store.close();
    }
}
