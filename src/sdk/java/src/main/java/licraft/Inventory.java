package licraft;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import licraft.Builder.Settings;

/**
 * What the customer owns, by the license files, the borrowed licenses and the server.
 *
 * @param folder null for the default directory, and for a job
 */
record Inventory(Setup setup, Path folder, boolean isOnlyForJobs, LicenseFiles files, long serverWait) {
    /** The agent is that of a checkout, or null. */
    List<Availability> list(Agent agent) throws LicenseException, InterruptedException {
        var offers = new ArrayList<>(files.coverage().available());
        try {
            offers.addAll(borrowed());
            // A run's token may have expired, but its registration is valid.
            boolean isRegistered = agent != null && agent.store().current().instance() != null;
            offers.addAll((isRegistered ? agent.core().poolQuery() : query()).run(serverWait));
        } catch (LicenseException | IllegalArgumentException e) {
            Support.note("available", e::getMessage);
            if (offers.isEmpty()) throw e;
        }
        var merged = new TreeMap<String, Availability>();
        for (Availability offer : offers) merged.merge(offer.tag(), offer, Availability::max);
        return List.copyOf(merged.values());
    }

    /** Null if the product has no directory. */
    private Path ownDirectory() throws LicenseException {
        return folder != null || isOnlyForJobs ? folder : DefaultFolder.find(setup.pid(), setup.root());
    }

    /** Those of the product and of its runs. They are not verified, because the list grants nothing. */
    private List<Availability> borrowed() throws LicenseException {
        var borrowed = new ArrayList<Availability>();
        Path own = ownDirectory();
        if (!Placement.hasState(own) || isForJobs(setup.findServer(own))) return borrowed;
        for (Path directory : Placement.directories(own)) {
            State s = Placement.stored(setup, directory);
            long now = Placement.time(setup, s);
            for (Json license : s.licenses()) {
                long count = license.number("count");
                if (count == 0 || license.number("borrowed_until", 0) <= now) continue;
                borrowed.add(new Availability(license.text("tag"), license.text("name", ""), count, count));
            }
        }
        return borrowed;
    }

    private static boolean isForJobs(Setup.Lookup found) {
        return found.server() != null && found.server().isForJobs;
    }

    /** It only reads the directory, so that a question leaves nothing behind and disturbs no other process. */
    private PoolQuery query() throws LicenseException {
        Path own = ownDirectory();
        Setup.Lookup found = setup.findServer(own);
        Path directory = isForJobs(found) ? null : own;
        State stored = StateFile.peek(directory);
        State s = setup.root() == null || setup.root().equals(stored.root) ? stored : new State(Json.EMPTY);
        Settings settings = setup.settings(directory, found, Role.checkout(Counts.NONE), s);
        SerialNumber.choose(s, settings);
        settings.names().adoptLogin(s);
        var clock = new Timekeeper(setup.clocks());
        clock.resume(s, s);
        var query = new PoolQuery(settings, s, () -> clock.steady() + s.offset, setup.routes());
        if (query.isPossible()) return query;
        throw files.coverage().firstDenial()
                .orElseGet(() -> found.allSkipped() == null ? files.noConnection(null) : found.allSkipped());
    }
}
