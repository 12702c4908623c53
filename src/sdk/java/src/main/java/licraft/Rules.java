package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;
import static licraft.State.DAY;
import static licraft.State.NEVER;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ThreadLocalRandom;
import licraft.Builder.Settings;
import licraft.Exchange.Reply;

/** How requests and answers change the state: "How an agent behaves" in the protocol. It uses no disk or network. */
record Rules(Settings settings) {
    // Base64 adds a third, and the whole body has at most 65,536 bytes.
    private static final int RECORD_BYTES = 45_000;

    void register(State s, String token) {
        if (settings.ephemeral()) s.jobToken = token;
        if (token != null) settings.ca().restore(s);
        if (s.key.isEmpty()) s.key = Crypto.newKey();
        // After an open renew-id, the server has one of two keys. The request proves both.
        Json newKey = s.open.has("new_key") ? s.open.object("new_key") : null;
        byte[] csr = Crypto.csr(newKey == null ? s.key : newKey);
        Json former = newKey == null ? null : Crypto.proofOfKey(s.key, csr);
        s.registering = Json.of("body", registration(s, csr).with("token", token, "former_key", former),
                "new_key", newKey);
        s.leases = Map.of();
        s.seatKey = null;
        s.files.clear();
    }

    /** Whether the same registration is complete, and another process may rely on it. */
    boolean sharesRegistration(State s, String token) {
        return !s.peers.isEmpty() && s.instance() != null && s.registering.isEmpty()
                && registrationHash(token, devices()).equals(s.registeredWith);
    }

    private static String registrationHash(String token, List<Json> devices) {
        return Crypto.hash((token + devices).getBytes(UTF_8));
    }

    private List<Json> devices() {
        return settings.devices().stream().map(d -> d.udi().with("host_name", d.hostName())).toList();
    }

    private Json registration(State s, byte[] csr) {
        settings.names().noteHost(s);
        return identity(s, "register").with("csr", Crypto.base64(csr), "software_version", settings.version(),
                "devices", devices().isEmpty() ? null : devices());
    }

    private Json identity(State s, String type) {
        return Json.of("type", type, "udi", settings.identity(s).udi(), "product_type", settings.productType(),
                "host_name", settings.names().host());
    }

    /** Requests what all processes need together, and waits if one of them does. */
    void authorize(State s, Claim claim, long boot) {
        ask(s, replaceClaim(s, claim, boot));
    }

    /** Notes a request that must wait for an open one. If that fails again, a later round still makes it. */
    void postpone(State s, Claim claim, long boot) {
        s.wanted = s.wanted.with("licenses", replaceClaim(s, claim, boot).toJson());
        s.askAgain = s.instance() != null;
    }

    /** Returns what the product must request. */
    private static Counts replaceClaim(State s, Claim claim, long boot) {
        Counts total = Claims.totalWith(s, claim.licenses(), boot);
        Limits.number("number of licenses of all processes", total.byTag().size(), 0, Limits.MAX_LICENSES);
        s.setClaim(claim);
        Waits.prepare(s, boot);
        return total;
    }

    private void ask(State s, Counts licenses) {
        giveBack(s, licenses, sameUser(s));
        begin(s, Json.of("type", "authorize", "licenses", licenses.toJson(),
                "user", settings.user(s), "label", settings.label()));
        // Repeats wait even after the limit: a server that has not seen the wait would grant overage.
        if (s.queue != null) s.open = s.open.with("waits", true);
    }

    /** Whether the product has asked for exactly this already. */
    boolean wants(State s, Counts licenses) {
        Json wish = s.wish();
        return s.instance() != null && wish.is("user", settings.user(s)) && wish.is("label", settings.label())
                && s.requested().equals(licenses);
    }

    /** Gives back the seats that no other process needs. The product still wants those of the last process. */
    void returnSeats(State s, long boot) {
        Optional<Counts> total = Claims.totalWithoutSeats(s, boot);
        s.setClaim(Claims.withoutSeats(s));
        Waits.prepare(s, boot);
        ask(s, total.orElse(s.withoutLease()));
        if (total.isEmpty()) s.open = s.open.with("returns", true);
    }

    void borrow(State s, Counts licenses, long days, long now, long boot) {
        authorize(s, Claim.requested(licenses), boot);
        s.queue = null;
        Json body = s.open.object("body").with("borrow_days", days, "must_understand", List.of("borrow"));
        s.open = s.open.with("body", body, "former_limit", s.limit);
        if (days > 0) s.limit = Math.min(s.limit, now + days * DAY);
    }

    /** Requests these licenses, and turns all borrowed ones back into ordinary ones. */
    void endBorrowing(State s, Counts licenses, long boot) {
        // If the response is lost, the server counts a lease, and frees it when it is not renewed.
        Counts borrowed = s.borrowed();
        authorize(s, Claim.requested(licenses), boot);
        giveBack(s, Counts.of(s.licenses()).filter(tag -> !borrowed.has(tag)), true);
        s.open = s.open.with("body", s.open.object("body").with("end_borrowing", true));
    }

    void renewAuthorization(State s, long boot) {
        Optional<Counts> correction = Claims.correction(s);
        if (correction.isPresent()) {
            Waits.prepare(s, boot);
            ask(s, correction.get());
            return;
        }
        boolean ordinary = s.shortestLease() == NEVER && !s.borrows() && s.authorization.objects("refused").isEmpty();
        if (ordinary && !s.askAgain && !s.returned && sameUser(s)) begin(s, Json.of("type", "renew-authorization"));
        else ask(s, s.requested());
    }

    void renewId(State s, boolean newKey) {
        Json key = newKey ? Crypto.newKey() : s.key;
        begin(s, Json.of("type", "renew-id", "csr", Crypto.base64(Crypto.csr(key))));
        if (newKey) s.open = s.open.with("new_key", key);
    }

    void deregister(State s) {
        s.setClaim(s.claim.until(Claim.NO_WAIT));
        giveBack(s, Counts.NONE, true);
        begin(s, Json.of("type", "deregister"));
    }

    Json report(State s, String token) {
        var records = new ArrayList<Json>();
        int size = 0;
        for (Json record : s.records) {
            size += record.bytes().length + 1;
            if (size > RECORD_BYTES || records.size() == 500) break;
            records.add(record);
        }
        Json body = identity(s, "report").with("token", token, "records", records);
        return records.isEmpty() ? body : body.with("udi", s.recordsUdi);
    }

    /** False for a seat that this process has given up, and for what another user has borrowed. */
    boolean mayUse(State s, Json license) {
        return !s.reclaimed.has(license.text("tag")) && (!license.has("borrowed_until") || sameUser(s));
    }

    boolean sameUser(State s) {
        return s.wanted.is("user", settings.user(s)) && s.wanted.is("label", settings.label());
    }

    private void begin(State s, Json body) {
        Json release = s.release(settings);
        settings.names().noteHost(s);
        overtake(s);
        // A repeat gets the first outcome, also after an update of the product.
        s.open = Json.of("body", body, "release", release);
        renumber(s);
    }

    /** An "authorize" without an outcome is still what the product wants. */
    private static void overtake(State s) {
        if (s.open.object("body").is("type", "authorize")) {
            s.wanted = s.wish();
            s.askAgain = true;
        }
        s.open = Json.EMPTY;
    }

    private static void renumber(State s) {
        s.open = s.open.with("body", s.open.object("body").with("number", ++s.number));
        s.seatKey = null;
        forgetFiles(s);
    }

    private static void forgetFiles(State s) {
        s.files.removeIf(file -> !file.is("type", "report"));
    }

    /** Stops the use of seats, borrowed licenses and licenses with a hard limit above these counts. */
    private static void giveBack(State s, Counts keep, boolean sameUser) {
        var left = new ArrayList<Json>();
        for (Json license : s.licenses()) {
            long count = keep.get(license.text("tag"));
            // After a request to borrow without an answer, any license can be a borrowed one.
            boolean exclusive = license.has("lease_seconds") || license.has("borrowed_until") || s.limit != NEVER;
            if (exclusive && !sameUser) count = 0;
            Proof proof = s.proofs.get(license.text("tag"));
            boolean limited = proof != null && proof.limited;
            if (!(exclusive || limited) || count >= license.number("count")) {
                left.add(license);
            } else {
                if (count > 0) left.add(license.with("count", count));
                s.askAgain = true;
            }
        }
        if (!s.authorization.isEmpty()) s.authorization = s.authorization.with("licenses", left);
    }

    /** Takes the answer to a report or to the pending request. A request that must be sent again stays pending. */
    void take(State s, Reply reply) {
        Answer answer = reply.answer();
        if (reply.stub().is("type", "report")) {
            if (!answer.refused()) reported(s, reply);
            return;
        }
        forgetFiles(s);
        switch (answer.body().text("type")) {
            case "registered" -> registered(s, answer);
            case "authorized" -> authorized(s, answer, reply.sent());
            case "deregistered" -> unregister(s);
            case "id-renewed" -> {
                certified(s, answer.body());
                s.open = Json.EMPTY;
            }
            default -> refused(s, answer, reply.sent() == null);
        }
    }

    private void registered(State s, Answer answer) {
        Json body = answer.body();
        Json request = s.registering.object("body");
        boolean restored = request.has("certificate");
        boolean hasCarried = Carried.isOpen(s, settings);
        if (request.has("token")) {
            s.registeredWith = registrationHash(request.text("token"), request.objects("devices"));
        }
        // A restored server can give the old id to a new instance.
        boolean same = body.is("repeated", true) && body.is("instance", s.instance())
                && answer.account().equals(s.account) && !restored;
        s.registration = body;
        s.told = settings.release();
        certified(s, body);
        s.registering = Json.EMPTY;
        s.account = answer.account();
        s.chain = answer.chain();
        s.number = Math.max(same ? s.number : 0, body.number("number", 0));
        if (!same) s.links = Json.EMPTY;
        if (restored) {
            if (s.pendingType().equals("renew-authorization")) ask(s, s.requested());
            else renumber(s);
            s.open = s.open.with("restored", true);
            if (!s.signed.isEmpty()) s.signed = s.signed.with("came_back_as", s.instance());
        } else if (hasCarried) {
            // The request stays open, also if the server has executed it: its response is not verified yet.
            State.Queue queue = s.queue;
            if (!same) forgetLicenses(s);
            s.queue = queue;
            renumber(s);
        } else {
            overtake(s);
            if (!same) forgetLicenses(s);
        }
        s.askAgain |= !s.wanted.objects("licenses").isEmpty();
    }

    private static void certified(State s, Json body) {
        s.key = s.nextKey();
        s.registration = s.registration.with("certificate", body.text("certificate"));
        // Day 180. The certificate is dated back a day.
        s.renewIdAt = Crypto.certificate(body.text("certificate")).getNotBefore().getTime() + 181 * DAY;
    }

    private void authorized(State s, Answer answer, Long sent) {
        Json body = answer.body();
        s.told = s.open.object("release");
        s.returned = s.open.has("returns");
        boolean renewal = s.pendingType().equals("renew-authorization");
        learnRunTags(s, body);
        overtake(s);
        // After a restore of either side, the server can renew other counts than the product has.
        s.askAgain = renewal && !Counts.of(body.objects("licenses")).equals(Counts.of(s.licenses()));
        s.askAgain |= !s.told.equals(s.release(settings)) || s.returned && !s.claim.isReturned();
        s.limit = NEVER;
        if (sent == null) keepLeases(s);
        s.authorization = body.with("seat_key", null);
        s.signed = Json.of("answer", answer.jws().json(), "chain", answer.chain());
        s.proofs = answer.proofs();
        if (body.has("link")) s.links = s.links.with(settings.linkName(s), body.text("link"));
        List<Verdict> verdicts = s.verdicts(settings, s.newest, s.wall);
        s.ends = Verdict.nextEnd(verdicts, 0) != NEVER;
        s.contactAt = contactAfter(body.number("time"), body.number("next_contact"), verdicts);
        if (sent != null) {
            s.seatKey = body.text("seat_key", null);
            s.seatCounter = 0;
            startLeases(s, sent);
            Waits.placed(s, body.number("place", 0), s.seatKey == null ? sent + 1000 : sent);
        }
    }

    private static void learnRunTags(State s, Json response) {
        var tags = new TreeSet<>(s.runTags);
        for (Json requested : s.open.object("body").objects("licenses")) tags.remove(requested.text("tag"));
        tags.addAll(response.list("by_run", String.class));
        s.runTags = List.copyOf(tags);
    }

    /** Spreads the contacts of many products, but not beyond the end of a license: it may have been renewed. */
    private static long contactAfter(long time, long next, List<Verdict> verdicts) {
        long end = Verdict.nextEnd(verdicts, time);
        if (verdicts.stream().anyMatch(v -> v.stopped != null)) end = Math.min(end, time + State.HOUR);
        // A product that waits one short lease for a seat should not wait 15 minutes more.
        long spread = Math.min(15 * State.MINUTE, Math.min((next - time) / 10, (end - next) / 2));
        return Math.min(end, next + ThreadLocalRandom.current().nextLong(Math.max(1, spread)));
    }

    /** A file starts no lease. The old ones go on, but only for the seats that were not given back. */
    private static void keepLeases(State s) {
        var leases = new HashMap<String, State.Lease>();
        for (Json license : s.licenses()) {
            State.Lease old = s.leases.get(license.text("tag"));
            if (old == null) continue;
            long count = Math.min(old.count(), license.number("count"));
            leases.put(license.text("tag"), new State.Lease(count, old.start(), old.length()));
        }
        s.leases = leases;
    }

    static void startLeases(State s, long sent) {
        var leases = new HashMap<String, State.Lease>();
        for (Json license : s.licenses()) {
            long length = license.number("lease_seconds", 0) * 1000;
            if (length > 0) leases.put(license.text("tag"), new State.Lease(license.number("count"), sent, length));
        }
        s.leases = leases;
    }

    private static void reported(State s, Reply reply) {
        Json body = reply.answer().body();
        Set<Long> counted = Set.copyOf(body.list("acknowledged", Long.class));
        long last = reply.stub().number("last");
        s.records.removeIf(record -> record.number("sequence") <= last && counted.contains(record.number("sequence")));
        if (body.number("time") >= s.reported.number("time", 0) || reply.sent() != null) {
            s.reported = body.with("acknowledged", null);
            s.reportAt = body.number("time") + 12 * State.HOUR;
        }
        if (s.instance() == null) {
            s.account = reply.answer().account();
            s.chain = reply.answer().chain();
        }
    }

    private void refused(State s, Answer answer, boolean byFile) {
        if (!s.registering.isEmpty()) {
            boolean hasOnlyCarried = s.instance() == null && !s.open.isEmpty();
            if (hasOnlyCarried) Waits.leave(s, answer.exception());
            if (hasOnlyCarried || !s.registering.object("body").has("token")) unregister(s);
            s.registering = Json.EMPTY;
        } else if (answer.wrongNumber()) {
            s.number = Math.max(s.number, answer.body().number("number", 0));
            renumber(s);
        } else if (!answer.refused("instance-unknown")) {
            s.limit = s.open.number("former_limit", s.limit);
            s.queue = null;
            s.open = Json.EMPTY;
            Waits.leave(s, answer.exception());
            // Counts that can never be granted would spoil the requests of all processes.
            s.claim = s.claim.within(s.requested());
        } else if (byFile || s.pendingType().equals("deregister") || s.open.has("restored")) {
            unregister(s);
        } else {
            Json body = registration(s, Crypto.csr(s.key)).with("certificate", s.registration.text("certificate"));
            s.registering = Json.of("body", body);
        }
    }

    /** The key, the pins and the usage records stay. */
    private static void unregister(State s) {
        s.registration = s.open = s.links = s.wanted = Json.EMPTY;
        s.number = 0;
        s.claim = Claim.implicit(Counts.NONE).until(s.claim.waitsUntil());
        forgetLicenses(s);
    }

    private static void forgetLicenses(State s) {
        s.forgetAuthorization();
        s.contactAt = s.limit = NEVER;
        s.askAgain = false;
        s.leases = Map.of();
    }
}
