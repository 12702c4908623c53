package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.URI;
import java.security.GeneralSecurityException;
import java.util.List;
import java.util.UUID;
import java.util.function.LongSupplier;
import licraft.Builder.Settings;
import licraft.Crypto.Jws;

/**
 * Asks the server what the customer owns, and what is free. It changes no state, and has a connection of its own, so
 * that it neither waits for a call of the agent nor holds up the renewal of a seat.
 */
final class PoolQuery {
    /** The pause after all URLs have failed. A failover takes about a second. */
    private static final long RETRY = 500;

    private final Settings settings;
    private final State state;
    private final LongSupplier time;
    private final Addresses addresses;
    private final Silence silence;
    private final Http http;
    /** Null while the registration identifies the product. */
    private String token;
    private List<Availability> result;
    /** The next attempt is a time request, because the clock has turned out to be wrong. */
    private boolean asksTime;
    private boolean hasTime;
    /** The time of the server, minus that of the agent. */
    private long correction;

    /** The time is that of the agent. */
    PoolQuery(Settings settings, State state, LongSupplier time, Routes routes) {
        this.settings = settings;
        this.state = state;
        this.time = time;
        addresses = new Addresses(settings);
        silence = new Silence(settings.urls());
        http = new Http(routes, silence);
        if (state.instance() == null) token = settings.token();
    }

    /** Whether the product has a registration or a token. */
    boolean isPossible() {
        return state.instance() != null || token != null;
    }

    /** Tries for one timeout, but no longer than the limit. */
    List<Availability> run(long limit) throws LicenseException, InterruptedException {
        settings.needServer();
        if (!isPossible()) throw LicenseException.unregistered();
        long length = Math.max(Silence.SHORTEST, Math.min(settings.timeout(), limit));
        try {
            silence.within(Silence.Limit.of(length, length), () -> repeat(length));
            return result;
        } finally {
            http.close();
        }
    }

    private void repeat(long length) throws LicenseException, InterruptedException {
        boolean hasReachedServer = state.server.equals(addresses.server());
        while (true) {
            Jws request = sign();
            Race.Outcome best = attempt(request, hasReachedServer);
            try {
                if (best.response() == null) throw best.failure();
                if (asksTime && best.response().hasType("application/jose+json")) takeTime(request, best.response());
                else if (read(best.response())) return;
            } catch (Failure e) {
                if (e.kind == Failure.Kind.TLS_DATES && beginAskingTime()) continue;
                silence.noteFailure(best.url(), e.getMessage());
                if (e.isMismatch(hasReachedServer) || e.kind == Failure.Kind.TLS_DATES) {
                    throw LicenseException.mismatch(silence.failures(), e);
                }
                if (silence.patienceLeft() <= RETRY) throw silence.unreachable(length, e);
                Thread.sleep(RETRY);
            }
        }
    }

    /** Returns false if it has asked already. */
    private boolean beginAskingTime() {
        if (asksTime || hasTime) return false;
        asksTime = true;
        return true;
    }

    /** A signed refusal tells the time, too. */
    private void takeTime(Jws request, Http.Response response) throws Failure {
        try {
            var signed = new Jws(Json.parse(response.body()));
            Answer answer = Answer.verify(signed, Answer.stub(request), state, settings.root(state));
            correction = answer.body().number("time") - time.getAsLong();
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw new Failure(Failure.Kind.NO_ANSWER, "the answer fails a check: " + e.getMessage(), e);
        }
        // The dates of its certificate were not checked, so the token must not use that connection.
        http.endKept();
        asksTime = false;
        hasTime = true;
    }

    private long now() {
        return time.getAsLong() + correction;
    }

    private Race.Outcome attempt(Jws request, boolean hasReachedServer) throws LicenseException, InterruptedException {
        List<URI> urls = addresses.all(state);
        var search = new Routes.Search(urls, hasReachedServer || settings.isBatchJob());
        long now = Math.max(now(), state.newest);
        silence.awaitResponse(urls.get(0), 0, now);
        return http.post(new Http.Request(request.json().bytes(), urls, search, hasReachedServer,
                settings.ca().trusted(state), asksTime ? state.newest : now, asksTime, 0)).best();
    }

    private Jws sign() {
        Json key = token == null ? state.key : Crypto.newKey();
        Json header = Json.of("alg", "EdDSA", "typ", asksTime ? "licraft-request+jws" : "licraft-pool-query",
                "kid", token == null ? state.instance() : null, "jwk", Crypto.jwk(key));
        Json payload = (asksTime ? timeRequest() : query()).with("protocol", 1, "time", now());
        return Jws.sign(header, payload, data -> Crypto.sign(key, data));
    }

    private Json timeRequest() {
        return Json.of("type", "time", "nonce", UUID.randomUUID().toString(), "can", Answer.CAN,
                "token_hash", token == null ? null : Crypto.hash(token.getBytes(UTF_8)));
    }

    private Json query() {
        return settings.release().with("token", token, "summary", true, "user", settings.user(state),
                "label", settings.label(), "host", settings.names().host(), "machine", settings.machineHash(state));
    }

    /** Returns false if the query must be sent again, with the token or with the time of the server. */
    private boolean read(Http.Response response) throws Failure, LicenseException {
        try {
            Json body = Json.parse(response.body());
            if (response.status() == 200) {
                Failure.require(!asksTime, "the response to the time request is not signed");
                Failure.require(body.has("pools"), "the response is not a list of pools");
                result = body.objects("pools").stream().map(Availability::of).filter(one -> one.owned() > 0).toList();
                return true;
            }
            Answer problem = Answer.problem(body);
            addresses.takeHints(body);
            Failure.require(response.status() != 429 && response.status() < 500, problem.summary());
            if (problem.refused("clock-skew") && beginAskingTime()) return false;
            // A checkout would register again, as after the server was set up anew.
            if (!problem.refused("instance-unknown") || token != null || settings.token() == null) {
                throw problem.exception();
            }
            token = settings.token();
            return false;
        } catch (IllegalArgumentException e) {
            throw new Failure(Failure.Kind.NO_ANSWER,
                    "something that is no license server has answered with status " + response.status(), e);
        }
    }
}
