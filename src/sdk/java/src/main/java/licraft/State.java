package licraft;

import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import licraft.Builder.Settings;

/** All that the agent knows. Only a copy inside {@link Store#update} is changed. Times are milliseconds. */
final class State {
    static final long VERSION = 1;
    static final long MINUTE = 60_000;
    static final long HOUR = 60 * MINUTE;
    static final long DAY = 24 * HOUR;
    static final long NEVER = 1L << 54;

    long wall; // the wall clock at the last write
    long setBack; // how far the wall clock was set back in all
    long offset; // the time of the server, minus Store.steady()
    long newest;

    String serial; // null in a job, and if an older agent has stored the state
    boolean hasOwnSerial; // it comes from a setting; older agents have not recorded this
    String login; // the user of the processes that have none configured, or null
    boolean neverHadHost; // the server has no host name to forget; older agents have not recorded this
    Json key;
    String root; // null until it is pinned
    String account; // the same
    List<String> chain;
    Json server; // of the connection string at the last response: {hosts, ca}
    Json addresses; // what responses have said about them; see Addresses
    Json learnedCa; // {setting, trusted}; empty while the setting itself is trusted

    Json registration; // the "registered" answer, with the newest certificate
    String registeredWith; // a hash of its token and devices; null if the server has refused the product since
    long renewIdAt;
    long number;
    Json links; // by device
    Json registering; // the open registration: {body, new_key, exported}
    Json open; // the open numbered request: the same, and {restored, former_limit, release, returns}
    List<Json> files; // the exported requests: {hash, type, written, with_token, last}

    Json wanted; // the last "authorize" that was answered
    Json authorization; // its answer, without what was given back since
    Json signed; // that answer as it came: {answer, chain, came_back_as}; empty if an older agent has stored it
    Json told; // the release that the server knows
    long contactAt;
    boolean askAgain; // the server may not know what the product wants
    boolean returned; // the seats were given back; the next start takes them again
    long limit; // the end of ordinary licenses, while a request to borrow has no answer
    List<String> runTags; // the licenses that were counted by run when the product last requested them

    List<Json> records;
    Json recordsUdi;
    long sequence;
    Json reported; // the last "reported" answer
    long reportAt;

    // These are in SharedLeases. After a restart, seats need a new answer.
    Map<String, Lease> leases = Map.of();
    String seatKey;
    long seatCounter;
    Queue queue; // null unless the product waits for seats
    List<Idleness.Reclaim> reclaims = List.of(); // from the last renewal of any process

    // These belong to this process.
    Map<String, Proof> proofs = Map.of(); // those of signed, verified
    boolean ends; // a license has a date from which it does not count
    String jobToken; // a job comes back with it if the server has forgotten it
    Claim claim = Claim.implicit(Counts.NONE);
    long idleSince = Idleness.ACTIVE; // it outlasts the requests of the process
    Counts reclaimed = Counts.NONE; // the seats that were taken out of the claim because they were idle or freed
    Counts freed = Counts.NONE; // what the process has last given up because it was freed, not because it was idle
    LicenseException waitFailure; // what has ended its wait, or the outage that is going on; or null
    List<Processes.Peer> peers = List.of();
    boolean isShared; // another process has used the state since this one has started

    /** The place is 0 before the first answer. The time is since boot. The outage is null unless a round has failed. */
    record Queue(long place, long lookAt, String outage) {}

    /** The start is a time since boot. */
    record Lease(long count, long start, long length) {
        boolean validAt(long boot) {
            return boot >= start && boot < start + length;
        }
    }

    State(Json j) {
        wall = j.number("wall", -NEVER);
        setBack = j.number("set_back", 0);
        offset = j.number("offset", 0);
        newest = j.number("newest", 0);
        serial = j.text("serial", null);
        hasOwnSerial = j.is("has_own_serial", true);
        login = j.text("login", null);
        neverHadHost = j.isEmpty() || j.is("never_had_host", true);
        key = j.object("key");
        root = j.text("root", null);
        account = j.text("account", null);
        chain = j.list("chain", String.class);
        server = j.object("server");
        addresses = j.object("addresses");
        learnedCa = j.object("learned_ca");
        registration = j.object("registration");
        registeredWith = j.text("registered_with", null);
        renewIdAt = j.number("renew_id_at", NEVER);
        number = j.number("number", 0);
        links = j.object("links");
        registering = j.object("registering");
        open = j.object("open");
        files = j.objects("files");
        wanted = j.object("wanted");
        authorization = j.object("authorization");
        signed = j.object("signed");
        told = j.object("told");
        contactAt = j.number("contact_at", NEVER);
        askAgain = j.is("ask_again", true);
        returned = j.is("returned", true);
        limit = j.number("limit", NEVER);
        runTags = j.list("run_tags", String.class);
        records = j.objects("records");
        recordsUdi = j.object("records_udi");
        sequence = j.number("sequence", 0);
        reported = j.object("reported");
        reportAt = j.number("report_at", 0);
    }

    Json toJson() {
        return Json.of("version", VERSION, "wall", wall, "set_back", setBack, "offset", offset, "newest", newest,
                "key", key, "root", root, "account", account, "chain", chain, "registration", registration,
                "renew_id_at", renewIdAt, "number", number, "links", links, "registering", registering, "open", open,
                "files", files, "wanted", wanted, "authorization", authorization, "contact_at", contactAt,
                "ask_again", askAgain, "limit", limit, "records", records, "records_udi", recordsUdi,
                "sequence", sequence, "reported", reported, "report_at", reportAt, "signed", signed, "told", told,
                "returned", returned, "serial", serial, "registered_with", registeredWith, "server", server,
                "login", login, "never_had_host", neverHadHost, "learned_ca", learnedCa, "addresses", addresses,
                "has_own_serial", hasOwnSerial, "run_tags", runTags.isEmpty() ? null : runTags);
    }

    State copy() {
        var copy = new State(toJson());
        copy.keepMemory(this);
        copy.proofs = proofs;
        copy.ends = ends;
        return copy;
    }

    /** The first state of a run of this product: its time, its server and what it trusts. */
    State forRun() {
        return new State(Json.of("wall", wall, "set_back", setBack, "offset", offset, "newest", newest, "root", root,
                "account", account, "chain", chain, "server", server, "addresses", addresses, "learned_ca", learnedCa,
                "login", login, "never_had_host", true));
    }

    /** Takes the fields that do not follow from the state file. */
    void keepMemory(State from) {
        leases = from.leases;
        seatKey = from.seatKey;
        seatCounter = from.seatCounter;
        queue = from.queue;
        jobToken = from.jobToken;
        claim = from.claim;
        reclaims = from.reclaims;
        idleSince = from.idleSince;
        reclaimed = from.reclaimed;
        freed = from.freed;
        waitFailure = from.waitFailure;
        peers = from.peers;
        isShared = from.isShared;
    }

    void setClaim(Claim next) {
        claim = next;
        reclaimed = Counts.NONE;
        waitFailure = null;
    }

    /** The release for requests. The server keeps the one that it knows while a process of that release lives. */
    Json release(Settings settings) {
        Json last = open.has("release") ? open.object("release") : told;
        return peers.stream().anyMatch(peer -> peer.description().is("release", last)) ? last : settings.release();
    }

    /** Whether a server has responded to another process since this one had that state. */
    boolean showsResponseAfter(State before) {
        // Processes without a boot id convert the start of a lease, and can differ by milliseconds.
        boolean isRenewed = newestLease() > before.newestLease() + 100;
        return newest > before.newest || isRenewed || before.waitsInOutage() && !waitsInOutage();
    }

    private long newestLease() {
        return leases.values().stream().mapToLong(Lease::start).max().orElse(-NEVER);
    }

    private boolean waitsInOutage() {
        return queue != null && queue.outage != null;
    }

    /** The instance id, or null. */
    String instance() {
        return registration.text("instance", null);
    }

    /** The request that must be sent next. It is empty if there is none. */
    Json pending() {
        return registering.isEmpty() ? open : registering;
    }

    String pendingType() {
        return pending().object("body").text("type", "");
    }

    /** Whether a request is open that no numbered one may overtake. */
    boolean blocked() {
        return List.of("register", "renew-id", "deregister").contains(pendingType());
    }

    /** The key that counts after the pending request. */
    Json nextKey() {
        return pending().has("new_key") ? pending().object("new_key") : key;
    }

    List<Json> licenses() {
        return authorization.objects("licenses");
    }

    Counts requested() {
        return Counts.of(wish().objects("licenses"));
    }

    /** The counts of the last response, without seats whose lease has ended. */
    Counts granted(long boot) {
        return Counts.of(licenses(), license -> held(license, newest, boot));
    }

    Counts borrowed() {
        return Counts.of(licenses().stream().filter(license -> license.has("borrowed_until")).toList());
    }

    /** Without those whose borrowed time has ended. */
    Counts borrowedAt(long now) {
        return Counts.of(licenses().stream().filter(license -> license.number("borrowed_until", 0) > now).toList());
    }

    /** Whether a license is borrowed, or a request to borrow has no response. */
    boolean mayHaveBorrowed(long now) {
        return !borrowedAt(now).isEmpty() || limit != NEVER && now < limit;
    }

    Counts withoutLease() {
        return Counts.of(licenses().stream().filter(license -> !license.has("lease_seconds")).toList());
    }

    long shortestLease() {
        long seconds = lowest("lease_seconds");
        return seconds == NEVER ? NEVER : seconds * 1000;
    }

    /** The lease that limits the pauses after failures. A place in the queue lasts at least 30 seconds. */
    long pace() {
        return Math.min(shortestLease(), queue == null ? NEVER : 30_000);
    }

    /** The lowest value of this member in all licenses, or NEVER. */
    long lowest(String member) {
        long lowest = NEVER;
        for (Json license : licenses()) lowest = Math.min(lowest, license.number(member, NEVER));
        return lowest;
    }

    boolean borrows() {
        return limit != NEVER || lowest("borrowed_until") != NEVER;
    }

    /** Whether a clock that is set back could make a license longer. */
    boolean needsTime() {
        return borrows() || ends;
    }

    /** The dates from which the product has less, or may restrict. */
    LongStream allEnds(Settings settings, long now, long wall) {
        LongStream ofLicenses = verdicts(settings, now, wall).stream().flatMapToLong(
                v -> LongStream.of(v.validUntil, v.enforceFrom, v.license.number("borrowed_until", limit)));
        return LongStream.concat(ofLicenses,
                LongStream.of(authorization.number("expires", NEVER), authorization.number("enforce_from", NEVER)));
    }

    /** The last "authorize" that the product has asked for. */
    Json wish() {
        return open.object("body").is("type", "authorize") && !open.has("returns") ? open.object("body") : wanted;
    }

    void forgetAuthorization() {
        authorization = signed = Json.EMPTY;
        proofs = Map.of();
        ends = false;
        queue = null;
    }

    Verdict verdict(Json license, Settings settings, long now, long wall) {
        return new Verdict(license, proofs.get(license.text("tag")), settings, now, wall);
    }

    List<Verdict> verdicts(Settings settings, long now, long wall) {
        return licenses().stream().map(license -> verdict(license, settings, now, wall)).toList();
    }

    /** The granted count, until the lease or the borrowed time ends. */
    long held(Json license, long now, long boot) {
        long count = license.number("count");
        if (!license.has("lease_seconds")) return now < license.number("borrowed_until", limit) ? count : 0;
        Lease lease = leases.get(license.text("tag"));
        return lease != null && lease.validAt(boot) ? Math.min(count, lease.count) : 0;
    }

    Status status(List<Verdict> verdicts, long now, long boot) {
        var usable = new HashMap<String, Status.License>();
        var stopped = new HashMap<String, Status.License>();
        long enforceFrom = authorization.number("enforce_from", NEVER);
        for (Verdict verdict : verdicts) {
            Status.License shown = verdict.shown(held(verdict.license, now, boot));
            (shown.count() > 0 ? usable : stopped).put(shown.tag(), shown);
            enforceFrom = Math.min(enforceFrom, verdict.enforceFrom);
        }
        Json names = authorization.isEmpty() ? registration : authorization;
        var registered = Optional.ofNullable(instance()).map(id -> new Status.Registration(
                id, names.text("account"), names.text("virtual_account"), names.is("export_controlled", true)));
        var usage = new Status.Usage(records.size(), reported.instant("next_report"),
                reported.objects("meters").stream().map(Status.Meter::of).toList());
        var denials = authorization.objects("refused").stream().map(Status.Refusal::of)
                .filter(denial -> !reclaimed.has(denial.tag()));
        return new Status(summary(verdicts, now), Instant.ofEpochMilli(now), registered, Map.copyOf(usable),
                Stream.concat(denials, Idleness.denials(this)).toList(),
                authorization.instant("next_contact"), authorization.instant("expires"),
                Verdict.date(enforceFrom), !pending().isEmpty(), usage, Map.copyOf(stopped));
    }

    private Status.State summary(List<Verdict> verdicts, long now) {
        if (instance() == null) return Status.State.UNREGISTERED;
        if (now >= authorization.number("expires", NEVER)) return Status.State.EXPIRED;
        if (!verdicts.isEmpty() && verdicts.stream().allMatch(v -> v.stopped != null)) return Status.State.EXPIRED;
        if (verdicts.stream().anyMatch(v -> v.beyondPurchase)) return Status.State.OUT_OF_COMPLIANCE;
        if (authorization.is("status", "out-of-compliance")) return Status.State.OUT_OF_COMPLIANCE;
        return licenses().isEmpty() ? Status.State.NO_LICENSES_IN_USE : Status.State.AUTHORIZED;
    }
}
