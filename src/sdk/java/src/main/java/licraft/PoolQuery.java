package licraft;

import java.net.URI;
import java.util.List;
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
            Race.Outcome best = attempt(hasReachedServer);
            try {
                if (best.response() == null) throw best.failure();
                if (read(best.response())) return;
            } catch (Failure e) {
                silence.noteFailure(best.url(), e.getMessage());
                if (e.isMismatch(hasReachedServer) || e.kind == Failure.Kind.TLS_DATES) {
                    throw LicenseException.mismatch(silence.failures(), e);
                }
                if (silence.patienceLeft() <= RETRY) throw silence.unreachable(length, e);
                Thread.sleep(RETRY);
            }
        }
    }

    private Race.Outcome attempt(boolean hasReachedServer) throws LicenseException, InterruptedException {
        byte[] body = sign().json().bytes();
        List<URI> urls = addresses.all(state);
        var search = new Routes.Search(urls, hasReachedServer || settings.isBatchJob());
        long now = Math.max(time.getAsLong(), state.newest);
        silence.awaitResponse(urls.get(0), 0, now);
        return http.post(new Http.Request(body, urls, search, hasReachedServer, settings.ca().trusted(state), now,
                false, 0)).best();
    }

    private Jws sign() {
        Json key = token == null ? state.key : Crypto.newKey();
        Json header = Json.of("alg", "EdDSA", "typ", "licraft-pool-query",
                "kid", token == null ? state.instance() : null, "jwk", Crypto.jwk(key));
        Json payload = settings.release().with("protocol", 1, "time", time.getAsLong(), "token", token, "summary", true,
                "user", settings.user(state), "label", settings.label(), "host", settings.names().host(),
                "machine", settings.machineHash(state));
        return Jws.sign(header, payload, data -> Crypto.sign(key, data));
    }

    /** Returns false if the query must be sent again with the token. */
    private boolean read(Http.Response response) throws Failure, LicenseException {
        try {
            Json body = Json.parse(response.body());
            if (response.status() == 200) {
                Failure.require(body.has("pools"), "the response is not a list of pools");
                result = body.objects("pools").stream().map(Availability::of).filter(one -> one.owned() > 0).toList();
                return true;
            }
            Answer problem = Answer.problem(body);
            addresses.takeHints(body);
            Failure.require(response.status() != 429 && response.status() < 500, problem.summary());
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
