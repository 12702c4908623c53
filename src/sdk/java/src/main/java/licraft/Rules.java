package licraft;

import static licraft.State.DAY;
import static licraft.State.NEVER;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import licraft.Builder.Settings;
import licraft.Exchange.Reply;

/** How requests and answers change the state: "How an agent behaves" in the protocol. It uses no disk or network. */
record Rules(Settings settings) {
    // Base64 adds a third, and the whole body has at most 65,536 bytes.
    private static final int RECORD_BYTES = 45_000;

    void register(State s, String token) {
        if (settings.ephemeral()) s.jobToken = token;
        if (s.key.isEmpty()) s.key = Crypto.newKey();
        // After an open renew-id, the server has one of two keys. The request proves both.
        Json newKey = s.open.has("new_key") ? s.open.object("new_key") : null;
        byte[] csr = Crypto.csr(newKey == null ? s.key : newKey);
        Json former = newKey == null ? null
                : Json.of("jwk", Crypto.jwk(s.key), "signature", Crypto.encode(Crypto.sign(s.key, csr)));
        s.registering = Json.of("body", registration(csr).with("token", token, "former_key", former),
                "new_key", newKey);
        s.leases = Map.of();
        s.seatKey = null;
        s.files.clear();
    }

    private Json registration(byte[] csr) {
        List<Json> devices = settings.devices().stream().map(d -> d.udi().with("host_name", d.hostName())).toList();
        return identity("register").with("csr", Crypto.base64(csr), "software_version", settings.version(),
                "devices", devices.isEmpty() ? null : devices);
    }

    private Json identity(String type) {
        return Json.of("type", type, "udi", settings.identity().udi(), "product_type", settings.productType(),
                "host_name", settings.identity().hostName());
    }

    void authorize(State s, List<Json> licenses) {
        s.queue = null;
        ask(s, licenses);
    }

    void queue(State s, List<Json> licenses, long until) {
        s.queue = new State.Queue(0, until, 0);
        ask(s, licenses);
    }

    /** Stops waiting at the limit. The next request tells the server. */
    static void endWait(State s) {
        s.queue = null;
        s.askAgain = true;
    }

    static void placed(State s, long place, long lookAt) {
        if (s.queue == null) s.askAgain |= place > 0;
        else s.queue = place > 0 ? new State.Queue(place, s.queue.until(), lookAt) : null;
    }

    private void ask(State s, List<Json> licenses) {
        giveBack(s, licenses, sameUser(s));
        begin(s, Json.of("type", "authorize", "licenses", licenses,
                "user", settings.user(), "label", settings.label()));
    }

    /** Whether the product has asked for exactly this already. */
    boolean wants(State s, List<Json> licenses) {
        Json wish = s.wish();
        return s.instance() != null && wish.is("user", settings.user()) && wish.is("label", settings.label())
                && counts(wish.objects("licenses")).equals(counts(licenses));
    }

    /** Gives the seats back, although the product still wants them. */
    void returnSeats(State s) {
        authorize(s, s.licenses().stream().filter(license -> !license.has("lease_seconds"))
                .map(license -> Json.of("tag", license.text("tag"), "count", license.number("count"))).toList());
        s.open = s.open.with("returns", true);
        s.stops = true;
    }

    void borrow(State s, List<Json> licenses, long days, long now) {
        authorize(s, licenses);
        Json body = s.open.object("body").with("borrow_days", days, "must_understand", List.of("borrow"));
        s.open = s.open.with("body", body, "former_limit", s.limit);
        if (days > 0) s.limit = Math.min(s.limit, now + days * DAY);
    }

    void renewAuthorization(State s) {
        boolean ordinary = s.shortestLease() == NEVER && !s.borrows() && s.authorization.objects("refused").isEmpty();
        if (ordinary && !s.askAgain && !s.returned && sameUser(s)) begin(s, Json.of("type", "renew-authorization"));
        else ask(s, s.wanted.objects("licenses"));
    }

    void renewId(State s, boolean newKey) {
        Json key = newKey ? Crypto.newKey() : s.key;
        begin(s, Json.of("type", "renew-id", "csr", Crypto.base64(Crypto.csr(key))));
        if (newKey) s.open = s.open.with("new_key", key);
    }

    void deregister(State s) {
        giveBack(s, List.of(), true);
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
        Json body = identity("report").with("token", token, "records", records);
        return records.isEmpty() ? body : body.with("udi", s.recordsUdi);
    }

    boolean sameUser(State s) {
        return s.wanted.is("user", settings.user()) && s.wanted.is("label", settings.label());
    }

    private void begin(State s, Json body) {
        overtake(s);
        // A repeat gets the first outcome, also after an update of the product.
        s.open = Json.of("body", body, "release", settings.release());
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

    private static Map<String, Long> counts(List<Json> licenses) {
        var counts = new HashMap<String, Long>();
        for (Json license : licenses) counts.put(license.text("tag"), license.number("count"));
        counts.values().removeIf(count -> count == 0);
        return counts;
    }

    /** Stops the use of seats, borrowed licenses and licenses with a hard limit above these counts. */
    private static void giveBack(State s, List<Json> keep, boolean sameUser) {
        Map<String, Long> counts = counts(keep);
        var left = new ArrayList<Json>();
        for (Json license : s.licenses()) {
            long count = counts.getOrDefault(license.text("tag"), 0L);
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
        boolean restored = !s.registering.object("body").has("token");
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
        if (!restored) {
            overtake(s);
            if (!same) forgetLicenses(s);
        } else {
            if (s.pendingType().equals("renew-authorization")) authorize(s, s.wanted.objects("licenses"));
            else renumber(s);
            s.open = s.open.with("restored", true);
            if (!s.signed.isEmpty()) s.signed = s.signed.with("came_back_as", s.instance());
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
        overtake(s);
        // After a restore of either side, the server can renew other counts than the product has.
        s.askAgain = renewal && !counts(body.objects("licenses")).equals(counts(s.licenses()));
        s.askAgain |= !s.told.equals(settings.release()) || s.returned && !s.stops;
        s.limit = NEVER;
        if (sent == null) keepLeases(s);
        s.authorization = body.with("seat_key", null);
        s.signed = Json.of("answer", answer.jws().json(), "chain", answer.chain());
        s.proofs = answer.proofs();
        if (body.has("link")) s.links = s.links.with(settings.linkName(), body.text("link"));
        List<Verdict> verdicts = s.verdicts(settings, s.newest, s.wall);
        s.ends = Verdict.nextEnd(verdicts, 0) != NEVER;
        s.contactAt = contactAfter(body.number("time"), body.number("next_contact"), verdicts);
        if (sent != null) {
            s.seatKey = body.text("seat_key", null);
            s.seatCounter = 0;
            startLeases(s, sent);
            placed(s, body.number("place", 0), s.seatKey == null ? sent + 1000 : sent);
        }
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
            if (!s.registering.object("body").has("token")) unregister(s);
            s.registering = Json.EMPTY;
        } else if (answer.wrongNumber()) {
            s.number = Math.max(s.number, answer.body().number("number", 0));
            renumber(s);
        } else if (!answer.refused("instance-unknown")) {
            s.limit = s.open.number("former_limit", s.limit);
            s.queue = null;
            s.open = Json.EMPTY;
        } else if (byFile || s.pendingType().equals("deregister") || s.open.has("restored")) {
            unregister(s);
        } else {
            Json body = registration(Crypto.csr(s.key)).with("certificate", s.registration.text("certificate"));
            s.registering = Json.of("body", body);
        }
    }

    /** The key, the pins and the usage records stay. */
    private static void unregister(State s) {
        s.registration = s.open = s.links = s.wanted = Json.EMPTY;
        s.number = 0;
        forgetLicenses(s);
    }

    private static void forgetLicenses(State s) {
        s.forgetAuthorization();
        s.contactAt = s.limit = NEVER;
        s.askAgain = false;
        s.leases = Map.of();
    }
}
