package licraft;

import java.net.URI;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.util.List;
import licraft.Builder.Settings;

/** A copy of a builder's values, with which a checkout can open further states later. Optional values are null. */
record Setup(String pid, String serial, Names.Choice user, Names.Choice host, String formerHost,
        ConnectionString connection, String productType, String version, String releaseDate, boolean requireProof,
        boolean enforce, List<URI> urls, List<String> caFingerprints, List<X509Certificate> caCertificates, String root,
        URI proxy, String label, List<Device> devices, Device sender, long timeout, Clocks clocks) {

    /** The server to use, and why the environment has no connection string for this product. Both can be null. */
    record Lookup(ConnectionString server, LicenseException allSkipped) {
        String token() {
            return server == null ? null : server.token;
        }
    }

    Lookup findServer(Path directory) throws LicenseException {
        if (connection != null || !urls.isEmpty()) return new Lookup(connection, null);
        var environment = new Connections(root == null ? StateFile.peek(directory).root : root);
        ConnectionString own = environment.own();
        if (own != null) return new Lookup(own, null);
        State stored = StateFile.peek(directory);
        boolean hasServer = (stored.instance() != null || !stored.reported.isEmpty()) && !stored.server.isEmpty();
        return new Lookup(hasServer ? new ConnectionString(stored.server) : null, environment.skippedError());
    }

    /** Opens the first state of an agent. The directory is null for a job. */
    Core open(Path directory, Lookup found, Role role) throws LicenseException {
        return open(directory, found, role, new State(Json.EMPTY), null);
    }

    /**
     * Opens a state. The directory is null for a job.
     *
     * @param first the state of a job, or else what the process remembers beside the stored state
     * @param former null, or the core whose connection, outage and time limits go on
     */
    Core open(Path directory, Lookup found, Role role, State first, Core former) throws LicenseException {
        Support.note("directory", () -> directory == null ? "none" : directory.toString());
        Settings settings = settings(directory, found, role, first);
        Silence silence = former == null ? new Silence(settings.urls()) : former.store().silence;
        Http http = former == null ? new Http(routes(), silence) : former.http();
        var clock = new Timekeeper(clocks);
        var store = new Store(directory, clock, settings, silence, first);
        return Core.of(settings, store, http, new Inheritance(settings, clock));
    }

    Routes routes() {
        return new Routes(ProxyChoice.of(proxy));
    }

    Settings settings(Path directory, Lookup found, Role role, State first) throws LicenseException {
        ConnectionString server = found.server;
        boolean hasCa = !caFingerprints.isEmpty() || !caCertificates.isEmpty();
        if (!urls.isEmpty() && !hasCa && server == null) {
            throw new IllegalArgumentException("The TLS authority is missing. Call ca() with the --ca of the token.");
        }
        boolean isJob = directory == null;
        boolean isCheckout = role.kind() != Role.Kind.AGENT;
        Addresses.Given addresses = server == null || !urls.isEmpty()
                ? new Addresses.Given(urls, List.of(), null)
                : Addresses.merged(server, isJob ? first : StateFile.peek(directory));
        List<String> fingerprints = server == null || hasCa ? caFingerprints : server.caFingerprints;
        List<X509Certificate> certificates = server == null || hasCa ? caCertificates : server.caCertificates;
        String ownSerial = isJob || role.isRun() ? null : serial;
        Names names = Names.find(user, host, formerHost, isCheckout, isJob, ownSerial != null);
        String sentLabel = label == null ? Names.defaultLabel(directory) : label;
        return new Settings(pid, isJob ? "job" : ownSerial, names, productType, version, addresses, found.token(), root,
                sentLabel, label != null, role.isRun() ? List.of() : devices, role.isRun() ? null : sender, timeout,
                releaseDate, requireProof, isJob, isCheckout && enforce,
                new LearnedCa(new Tls(fingerprints, certificates)), found.allSkipped, role);
    }
}
