package licraft;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import licraft.Builder.Settings;

/**
 * What the customer owns, by the license files and by the server.
 *
 * @param folder null for the default directory, and for a job
 */
record Inventory(Setup setup, Path folder, boolean isOnlyForJobs, LicenseFiles files, long serverWait) {
    /** The agent is that of a checkout, or null. */
    List<Availability> list(Agent agent) throws LicenseException, InterruptedException {
        var offers = new ArrayList<>(files.coverage().available());
        try {
            // A run's token may have expired, but its registration is valid.
            boolean isRegistered = agent != null && agent.store().current().instance() != null;
            offers.addAll((isRegistered ? agent.core().poolQuery() : query()).run(serverWait));
        } catch (LicenseException | IllegalArgumentException e) {
            Support.note("available", e::getMessage);
            if (offers.isEmpty()) throw e;
        }
        // A checkout takes each license from one source, so the better one counts.
        var best = new TreeMap<String, Availability>();
        for (Availability offer : offers) {
            best.merge(offer.tag(), offer, (earlier, later) -> later.free() > earlier.free() ? later : earlier);
        }
        return List.copyOf(best.values());
    }

    /** It only reads the directory, so that a question leaves nothing behind and disturbs no other process. */
    private PoolQuery query() throws LicenseException {
        Path own = folder != null || isOnlyForJobs ? folder : DefaultFolder.find(setup.pid(), setup.root());
        Setup.Lookup found = setup.findServer(own);
        Path directory = found.server() != null && found.server().isForJobs ? null : own;
        State stored = StateFile.peek(directory);
        State s = setup.root() == null || setup.root().equals(stored.root) ? stored : new State(Json.EMPTY);
        Settings settings = setup.settings(directory, found, Role.checkout(Counts.NONE), s);
        SerialNumber.choose(s, settings);
        settings.names().adoptLogin(s);
        var clock = new Timekeeper(setup.clocks());
        clock.resume(s, s);
        var query = new PoolQuery(settings, s, () -> clock.steady() + s.offset, setup.routes());
        if (query.isPossible()) return query;
        throw found.allSkipped() == null ? files.noConnection(null) : found.allSkipped();
    }
}
