package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;
import static licraft.Failure.require;

import java.security.GeneralSecurityException;
import java.util.List;
import licraft.Builder.Settings;
import licraft.Crypto.Jws;

/** The verified content of a file in LICRAFT_SEATS. src/sdk/processes.md has the format. */
final class SeatFile {
    /** /proc/uptime is rounded down to this, so a new lease could seem to start in the future. */
    private static final long CLOCK_TICK = 10;

    final String instance;
    private final Answer response;
    private final List<Json> licenses;
    private final Counts seats;
    private final long bootId;
    private final long leaseStart;
    private final long startTime;
    private final long expires;
    private final Keeper keeper; // older wrappers write neither of these: null, and empty
    private final Json identity;

    /** An inherited license, and the highest count that its proof allows. */
    record Seat(Status.License license, long limit) {}

    /** The root is null if the product has none yet. */
    SeatFile(Json file, String root, long boot) throws Failure, GeneralSecurityException {
        var known = new State(Json.of("chain", file.list("chain", String.class)));
        response = Answer.authenticate(new Jws(file.object("answer")), known, root);
        Json body = response.body();
        require(body.is("type", "authorized"), "it has the wrong type");
        instance = body.text("instance");
        licenses = body.objects("licenses").stream().filter(license -> license.has("lease_seconds")).toList();
        licenses.forEach(Verdict::checkMembers);
        seats = Counts.of(file.objects("seats"));
        bootId = file.number("boot");
        leaseStart = file.number("lease_start") - CLOCK_TICK;
        startTime = Math.max(file.number("time"), body.number("time"));
        expires = body.number("expires");
        Json process = file.object("keeper");
        keeper = process.isEmpty() ? null : new Keeper(process.number("pid"), process.number("started"));
        identity = file.object("identity");
        require(time(boot) < expires, "it has expired");
    }

    /** Whether it belongs to a job around this process. */
    boolean isOuter() {
        return keeper == null || keeper.isAncestor();
    }

    /** The server's rules must decide on a process that names another user, label or token than its job. */
    boolean isFor(Settings settings, State s) {
        if (identity.isEmpty()) return true;
        String user = settings.names().configuredUser();
        String token = s.jobToken == null ? settings.token() : s.jobToken;
        List<String> hashes = identity.list("tokens", String.class);
        return (user == null || user.equalsIgnoreCase(identity.text("user")))
                && (!settings.hasOwnLabel() || identity.is("label", settings.label()))
                && (token == null || hashes.contains(Crypto.hash(("seats:" + token).getBytes(UTF_8))));
    }

    String vendorMark() {
        return ConnectionString.markOf(Answer.rootOf(response.chain()));
    }

    private long time(long boot) {
        return startTime + Math.max(0, boot - leaseStart);
    }

    List<Seat> seats(Settings settings, Timekeeper clock, long newest) {
        long boot = clock.boot();
        long now = Math.max(time(boot), newest);
        boolean isValid = bootId != 0 && bootId == clock.bootId() && now < expires;
        return licenses.stream().map(license -> {
            String tag = license.text("tag");
            var lease = new State.Lease(seats.get(tag), leaseStart, license.number("lease_seconds") * 1000);
            long held = isValid && lease.validAt(boot) ? lease.count() : 0;
            Proof proof = response.proofs().get(tag);
            var verdict = new Verdict(license, proof, settings, now, clock.wall());
            return new Seat(verdict.shown(held), proof == null ? Long.MAX_VALUE : proof.limit(now));
        }).toList();
    }
}
