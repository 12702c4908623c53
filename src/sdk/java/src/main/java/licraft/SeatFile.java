package licraft;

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

    /** An inherited license, its proof or null, and the highest count that the proof allows. */
    record Seat(Status.License license, Proof proof, long limit) {
        static Seat of(Json license, Proof proof, long held, Settings settings, long now, long wall) {
            var verdict = new Verdict(license, proof, settings, now, wall);
            return new Seat(verdict.shown(held), proof, proof == null ? Long.MAX_VALUE : proof.limit(now));
        }
    }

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

    /** Whether the product with these settings and this state may use the seats. */
    boolean isFor(Settings settings, State s) {
        return Heirs.hasVendor(Answer.rootOf(response.chain()), settings, s)
                && Heirs.hasIdentity(identity, settings, s);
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
            return Seat.of(license, response.proofs().get(tag), held, settings, now, clock.wall());
        }).toList();
    }
}
