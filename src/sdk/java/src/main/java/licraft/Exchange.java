package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URI;
import java.security.GeneralSecurityException;
import java.util.Base64;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import licraft.Builder.Settings;
import licraft.Crypto.Jws;

/** Signs a request, and repeats it until it has an answer or the round is over. One thread uses it at a time. */
final class Exchange {
    /** How long a server holds the renewal of a waiter. */
    private static final long HELD_POLL = 1_000;
    private static final long FIRST_PAUSE = 100;
    /** The takeover of a pair, which is the slowest failover with the default timing, ends within this time. */
    private static final long FAILOVER = 8_000;

    private final Settings settings;
    private final Store store;
    private final Http http;
    private final Inheritance inheritance;
    private final Addresses addresses;
    private final Silence silence;
    /** A permit ends the pause between two attempts. */
    private final Semaphore wakeups = new Semaphore(0);
    private volatile boolean closed;
    private volatile long timeout;
    private int coldAttempts = 2;
    private long retryAfter;

    /** An answer, the stub of its request, and when that was sent (since boot; null for a file). */
    record Reply(Answer answer, Json stub, Long sent) {}

    /** A race that has ended, and what is needed to verify its response. */
    private record Attempt(Race.Finish finish, Json stub, String seatKey, long sent) {}

    Exchange(Settings settings, Store store, Http http, Inheritance inheritance) {
        this.settings = settings;
        this.store = store;
        this.http = http;
        this.inheritance = inheritance;
        silence = store.silence;
        addresses = new Addresses(settings);
        timeout = settings.timeout();
    }

    long timeout() {
        return timeout;
    }

    void limitTimeout(long longest) {
        timeout = Math.min(timeout, longest);
    }

    Reply send(Json body, Json key) throws LicenseException, InterruptedException {
        return new Round(body, key).run();
    }

    /** The pause that the server has asked for in the last attempt. */
    long retryAfter() {
        return retryAfter;
    }

    boolean isClosed() {
        return closed;
    }

    /** Makes the round of another thread try again at once, because a user waits for its end. */
    void hurry() {
        wakeups.release();
    }

    void close() {
        closed = true;
        hurry();
        http.close();
    }

    /** Adds the members that change with each attempt, and signs. */
    Jws sign(Json body, Json key) throws LicenseException {
        State s = store.get();
        Json payload = body.with("protocol", 1, "nonce", UUID.randomUUID().toString());
        if (body.is("type", "renew-seats")) {
            store.updateLeases(next -> next.seatCounter++);
            payload = payload.with("addresses", true);
            if (s.queue != null) payload = payload.with("wait", true);
            List<Json> idle = Idleness.entries(s, store.boot());
            if (!idle.isEmpty()) payload = payload.with("idle", idle);
            return Jws.sign(Json.of("alg", "HS256", "typ", "licraft-renewal+jws", "kid", s.instance()),
                    payload.with("counter", store.get().seatCounter), data -> Crypto.mac(s.seatKey, data));
        }
        payload = payload.with("time", store.time(), "can", Answer.CAN);
        boolean withToken = body.has("token") || body.has("token_hash");
        if (!withToken && !s.chain.isEmpty() && Answer.rootOf(s.chain).equals(root())) {
            payload = payload.with("signer", Crypto.fingerprint(Crypto.certificate(s.chain.get(0))));
        }
        if (body.has("number")) {
            payload = payload.with("link", s.links.text(settings.linkName(s), null),
                    "device", settings.sender() == null ? null : settings.sender().udi());
        }
        if (body.is("type", "authorize") || body.is("type", "renew-authorization")) {
            payload = withTerms(payload.with("software_version", s.release(settings).text("software_version")), s);
            Counts licenses = body.is("type", "authorize") ? Counts.of(body.objects("licenses")) : s.requested();
            payload = payload.with("releases", Releases.of(licenses, s, settings), "run_licenses", runLicenses(s),
                    "alone", settings.role().isAlone() ? true : null);
        }
        if (body.is("type", "authorize")) {
            List<Json> seats = s.licenses().stream().filter(license -> license.has("lease_seconds"))
                    .map(seat -> Json.of("tag", seat.text("tag"), "count", s.held(seat, 0, store.boot())))
                    .filter(seat -> seat.number("count") > 0).toList();
            payload = withHostAndWait(payload.with("seats", seats.isEmpty() ? null : seats), s);
            if (payload.has("wait")) payload = payload.with("must_understand", List.of("wait"));
        }
        if (body.is("type", "register") && settings.ephemeral()) payload = asJob(payload, s);
        boolean named = body.has("number") || body.is("type", "time") && !withToken;
        Json header = Json.of("alg", "EdDSA", "typ", "licraft-request+jws", "kid", named ? s.instance() : null,
                "jwk", Crypto.jwk(key));
        return Jws.sign(header, payload, data -> Crypto.sign(key, data));
    }

    /** A job proves its right with its token or the key of its product, also when it comes back. */
    private Json asJob(Json registration, State s) {
        Json job = registration.with("certificate", null, "ephemeral", true, "must_understand", List.of("ephemeral"),
                "run_licenses", runLicenses(s));
        if (s.jobToken == null) {
            return job.with("run_of", settings.role().parent().vouchFor(Base64.getDecoder().decode(job.text("csr"))));
        }
        return job.with("token", s.jobToken,
                "known_addresses", settings.urls().stream().map(URI::getRawAuthority).toList());
    }

    private List<String> runLicenses(State s) {
        List<String> tags = inheritance.runLicenses(s);
        return tags.isEmpty() ? null : tags;
    }

    /** Adds the fields with which the server applies the terms of a license. */
    private Json withTerms(Json request, State s) {
        return request.with("release_date", s.release(settings).text("release_date", null),
                "enforce", settings.enforces() ? true : null);
    }

    private Json withHostAndWait(Json authorize, State s) {
        boolean waits = s.queue != null || s.open.has("waits") && !authorize.has("borrow_days");
        List<String> formerMachines = settings.formerMachineHashes(s);
        return authorize.with("host", settings.names().currentHost(s), "machine", settings.machineHash(s),
                "former_machines", formerMachines.isEmpty() ? null : formerMachines, "wait", waits ? true : null,
                "separately", Waits.areSeparate(s, store.boot()) ? true : null);
    }

    /** Adds the open request for licenses to an attempt of a job's registration. */
    private Json carrying(Json body) {
        State s = store.get();
        if (!body.is("type", "register") || !Carried.isDue(s, settings, store.boot())) return body;
        store.changeLocally(next -> next.registering = next.registering.with("has_carried", true));
        Json wish = s.open.object("body").with("type", null, "number", null);
        return body.with("authorize", withHostAndWait(withTerms(wish, s), s));
    }

    /** The reply to the request that a registration has carried, or null if that request must be sent on its own. */
    Reply carried(Reply registration) {
        Answer registered = registration.answer();
        if (!registration.stub().has("carries") || !registered.jws().json().has("authorized")) return null;
        try {
            Answer answer = Carried.verify(registered, store.get(), root());
            warnOfIgnored(answer);
            return new Reply(answer, Json.of("type", "authorize"), registration.sent());
        } catch (Failure | GeneralSecurityException | IllegalArgumentException e) {
            Agent.warn("The licenses that came with the registration are requested again: " + e.getMessage() + ".");
            return null;
        }
    }

    /** Verifies the answer to an exported request. */
    Reply read(byte[] file) throws LicenseException {
        try {
            var jws = new Jws(Json.parse(file));
            String hash = jws.payload().text("request");
            Json stub = store.get().files.stream().filter(f -> f.is("hash", hash)).findAny().orElse(null);
            Failure.require(stub != null, "its request is already answered, overtaken, or from another product");
            return new Reply(accept(jws, stub, null), stub, null);
        } catch (Failure | GeneralSecurityException | IllegalArgumentException e) {
            if (Input.isCutShort(file)) {
                throw new LicenseException("invalid", "The file is incomplete. Copy the whole file again.", e);
            }
            throw new LicenseException("invalid", "Cannot import the file: " + e.getMessage()
                    + ". Import the answer to the newest request, or export a new request.", e);
        }
    }

    /** Whether a server has responded since the operator last changed its addresses or its CA. */
    private boolean hasReachedServer() {
        return store.get().server.equals(addresses.server());
    }

    private String root() {
        return settings.root(store.get());
    }

    /** Verifies an answer, and stores its time, its chain, its TLS CA and its addresses. A file has no URL. */
    private Answer accept(Jws jws, Json stub, URI url) throws Failure, GeneralSecurityException, LicenseException {
        long steady = store.steady();
        Answer answer = Answer.verify(jws, stub, store.get(), root());
        if (url != null) requireCurrentData(url, answer);
        long time = answer.body().number("time");
        long written = Math.min(steady, stub.number("written", steady));
        store.update(s -> {
            // A file was signed between the export and the import. For the network, both are now.
            if (time < written + s.offset || time > steady + s.offset) s.offset = time - written;
            s.newest = Math.max(s.newest, answer.body().number("confirmed_time", time));
            s.root = Answer.rootOf(answer.chain());
            if (s.account == null || s.account.equals(answer.account())) s.chain = answer.chain();
            settings.ca().learn(s, answer.body());
            if (url != null) s.addresses = addresses.learn(s, url, answer.body());
            if (!stub.has("written")) s.server = addresses.server();
        });
        warnOfIgnored(answer);
        return answer;
    }

    private Answer acceptRenewal(Jws jws, Json stub, String seatKey, URI url) throws Failure, LicenseException {
        Answer answer = Answer.verifyRenewal(jws, stub, seatKey);
        requireCurrentData(url, answer);
        Json learned = addresses.learn(store.get(), url, answer.body());
        if (learned.equals(store.get().addresses)) return answer;
        store.update(s -> {
            s.addresses = learned;
            s.server = addresses.server();
        });
        return answer;
    }

    private void requireCurrentData(URI url, Answer answer) throws Failure {
        if (!addresses.passesOver(store.get(), url, answer.body(), timeout)) return;
        // Even a short limit must last until the copy is accepted.
        silence.waitAtLeast(2 * Addresses.PASS_OVER_OLD_DATA);
        throw new Failure(Failure.Kind.NO_ANSWER, "it is a copy of this server, with other data", null);
    }

    private static void warnOfIgnored(Answer answer) {
        List<String> ignored = answer.body().list("ignored", String.class);
        // An older server ignores these. It has no rule that needs them, or gets them in a request of their own.
        ignored.removeAll(List.of("software_version", "release_date", "host", "machine", "former_machines",
                "authorize", "known_addresses", "run_licenses", "run_of", "alone", "releases"));
        // No server reads all fields of a request from an instance that it has removed.
        if (answer.refused("instance-unknown")) return;
        if (!ignored.isEmpty()) Agent.warn("The server has ignored " + ignored + ". It may need an update.");
    }

    private Attempt attempt(Json body, Json key) throws LicenseException, InterruptedException {
        boolean forTime = body.is("type", "time");
        boolean renewal = body.is("type", "renew-seats");
        String seatKey = store.get().seatKey;
        store.beforeSend();
        Jws request = sign(carrying(body), key);
        Json stub = Answer.stub(request);
        retryAfter = 0;
        long sent = store.boot();
        Tls tls = settings.ca().trusted(store.get());
        long time = forTime ? store.get().newest : store.now();
        long held = renewal && store.get().queue != null ? HELD_POLL : 0;
        List<URI> untried = addresses.untried(store.get());
        boolean hasReachedServer = hasReachedServer();
        var search = new Routes.Search(addresses.all(store.get()), hasReachedServer || settings.isBatchJob());
        silence.awaitResponse(untried.get(0), held, store.time());
        Race.Finish finish = http.post(
                new Http.Request(request.json().bytes(), untried, search, hasReachedServer, tls, time, forTime, held));
        store.step();
        addresses.noteRace(finish);
        return new Attempt(finish, stub, seatKey, sent);
    }

    private Reply verify(Attempt attempt) throws Failure, LicenseException {
        Race.Outcome best = attempt.finish.best();
        Http.Response response = best.response();
        if (response == null) throw best.failure();
        URI url = best.url();
        Json stub = attempt.stub;
        boolean renewal = stub.is("type", "renew-seats");
        String seconds = response.header("retry-after");
        if (seconds.matches("\\d{1,9}")) retryAfter = Long.parseLong(seconds) * 1000;
        try {
            Answer answer;
            if (response.hasType("application/jose+json")) {
                var jws = new Jws(Json.parse(response.body()));
                answer = renewal ? acceptRenewal(jws, stub, attempt.seatKey, url) : accept(jws, stub, url);
            } else {
                Failure.require(response.hasType("application/problem+json"),
                        "something that is no license server has answered with status " + response.status());
                Json problem = Json.parse(response.body());
                retryAfter = problem.number("retry_after_ms", retryAfter);
                answer = Answer.problem(problem);
                addresses.takeHints(problem);
            }
            if (answer.refused() && (response.status() >= 500 || response.status() == 429 && !renewal)) {
                String text = answer.summary();
                silence.expectFailover();
                if (response.status() == 429) throw new Failure(Failure.Kind.BUSY, text, null);
                boolean isElsewhere = answer.refused("standby") || answer.refused("unavailable");
                throw new Failure(isElsewhere ? Failure.Kind.NO_ANSWER : Failure.Kind.SERVER_ERROR, text, null);
            }
            return new Reply(answer, stub, attempt.sent);
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw new Failure(Failure.Kind.NO_ANSWER, "the answer fails a check: " + e.getMessage(), e);
        }
    }

    private final class Round {
        private final Json body;
        private final Json key;
        private final Set<URI> failed = new HashSet<>();
        private final Set<URI> untrusted = new HashSet<>();
        private final long longestPause;
        private final long length;
        private final long begun = SystemClocks.awake();
        private long passBegun = begun;
        private long deadline;
        private long quietUntil;
        private boolean needsTime;
        private boolean askedTime;
        private int skews;
        private int pauses;
        /** An unsigned error that ends the round, unless another address serves in this pass. */
        private Reply refusal;

        Round(Json body, Json key) {
            this.body = body;
            this.key = key;
            needsTime = body.has("token");
            longestPause = store.get().pace() / (body.is("type", "renew-seats") ? 12 : 6);
            // A report must not hold up the renewal of seats.
            long longest = Math.min(timeout, body.is("type", "report") ? longestPause : State.NEVER);
            State s = store.get();
            long wait = s.claim.waits() ? s.claim.waitsUntil() - store.boot() : Waits.left(s, store.boot());
            length = Math.min(longest, Math.max(wait, Waits.SHORTEST_ROUND));
            deadline = SystemClocks.awake() + length;
        }

        Reply run() throws LicenseException, InterruptedException {
            while (true) {
                long start = SystemClocks.awake();
                Failure failure = null;
                wakeups.drainPermits();
                // The first attempts mostly load classes. They do not shorten the round, unless they time out.
                boolean cold = coldAttempts > 0;
                if (cold) coldAttempts--;
                Attempt attempt = attempt(needsTime ? timeRequest() : body, key);
                for (Race.Outcome other : attempt.finish.others()) note(other.url(), other.failure());
                try {
                    Reply reply = verify(attempt);
                    if (isUnsignedAndFinal(reply.answer())) {
                        // A host that was reverted to an old snapshot knows neither a later token nor a later key.
                        refusal = reply;
                        throw new Failure(Failure.Kind.NO_ANSWER, reply.answer().summary(), null);
                    }
                    silence.end();
                    if (reply.answer().signed()) refusal = null;
                    if (endsWith(reply.answer())) return reply;
                } catch (Failure e) {
                    failure = e;
                }
                if (cold && !attempt.finish.hasTimeout()) deadline += SystemClocks.awake() - start;
                if (failure != null && !recover(attempt.finish.best().url(), failure)) {
                    silence.end();
                    return refusal;
                }
            }
        }

        /** Whether it is an unsigned error to which the agent has no better request. */
        private boolean isUnsignedAndFinal(Answer answer) {
            if (answer.signed() || !answer.refused() || body.is("type", "renew-seats")) return false;
            // An older server does not know the question.
            if (needsTime) return !answer.refused("malformed-request");
            boolean hasNextKey = body.has("number") && store.get().open.has("new_key") && key.equals(store.get().key);
            return !(hasNextKey && answer.refused("wrong-key"));
        }

        private Json timeRequest() {
            String hash = body.has("token") ? Crypto.hash(body.text("token").getBytes(UTF_8)) : null;
            return Json.of("type", "time", "token_hash", hash);
        }

        private boolean endsWith(Answer answer) throws Failure {
            if (needsTime) {
                needsTime = false;
                askedTime = true;
                return false;
            }
            if (!answer.signed() || !answer.refused("clock-skew")) return true;
            Failure.require(++skews <= 2, "the server refuses its own time");
            return false;
        }

        private void note(URI url, Failure failure) {
            failed.add(url);
            silence.noteFailure(url, failure.getMessage());
            if (failure.isMismatch(hasReachedServer())) {
                untrusted.add(url);
            } else {
                untrusted.remove(url);
            }
        }

        /** Prepares the next attempt, or ends the round. Returns false if it ends with {@link #refusal}. */
        private boolean recover(URI url, Failure failure) throws LicenseException, InterruptedException {
            store.step();
            if (failure.kind == Failure.Kind.STALE_CONNECTION) return true;
            if (failure.kind == Failure.Kind.TLS_DATES && !needsTime && !askedTime) {
                needsTime = true;
                return true;
            }
            needsTime &= body.has("token");
            askedTime = false;
            // A busy server is the right one.
            boolean hasUntried = failure.kind != Failure.Kind.BUSY && addresses.next(store.get(), url);
            List<URI> urls = addresses.all(store.get());
            note(url, failure);
            if (untrusted.containsAll(urls)) {
                String why = silence.failures();
                silence.end();
                throw LicenseException.mismatch(why, failure);
            }
            quietUntil = Math.max(quietUntil, SystemClocks.awake() + retryAfter);
            long patience = silence.patienceLeft();
            // After an error of the server, the next address may lead to the same node.
            boolean endsPass = !hasUntried || failure.kind == Failure.Kind.SERVER_ERROR;
            if (refusal != null && (endsPass || patience == 0)) return false;
            long pause = endsPass ? pauseAfter(failure, patience) : 0;
            boolean isOver = SystemClocks.awake() + pause >= deadline || patience == 0;
            // Even in a short round, each address has one attempt.
            boolean untried = !failed.contains(urls.get(0)) && pause < timeout && !silence.endsAttempts();
            if (isOver && !untried || pause > patience) {
                if (refusal != null) return false;
                throw silence.failRound(length, failure);
            }
            if (!closed) wakeups.tryAcquire(pause, TimeUnit.MILLISECONDS);
            if (closed) throw LicenseException.closed();
            if (endsPass) passBegun = SystemClocks.awake();
            return true;
        }

        private long pauseAfter(Failure failure, long patience) {
            long now = SystemClocks.awake();
            boolean isFromActiveNode = failure.kind == Failure.Kind.BUSY || failure.kind == Failure.Kind.SERVER_ERROR;
            // A pass that has waited for timeouts has had its pause, and the next node may take over any moment.
            boolean isUrgent = !isFromActiveNode && now - passBegun >= FIRST_PAUSE && now - begun < FAILOVER;
            long backoff = isUrgent ? 0 : Math.min(patience, Schedule.pause(FIRST_PAUSE, 10_000, pauses++));
            return Math.min(longestPause, Math.max(quietUntil - now, backoff));
        }
    }
}
