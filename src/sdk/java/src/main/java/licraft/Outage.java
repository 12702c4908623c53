package licraft;

import static licraft.State.NEVER;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Optional;
import java.util.Set;

/**
 * An outage as the status shows it.
 *
 * @param since by the time of the agent
 * @param failures the servers that the agent has tried, each with its last failure
 */
record Outage(long since, String failures) {
    /** How long the server keeps a registration after its authorization has expired. */
    private static final long GRACE = 90 * State.DAY;

    /** It promises no validity to a product that is missing some of its licenses. */
    String describe(State s, Set<String> missing, long now, long boot) {
        Optional<String> meaning = missing.isEmpty() ? validity(s, now, boot)
                : Optional.of("the product is without " + String.join(", ", missing));
        return "No server has answered since " + date(since) + meaning.map(text -> ": " + text).orElse("")
                + " (" + failures + ")";
    }

    /** How long the product can go on without a server. */
    private static Optional<String> validity(State s, long now, long boot) {
        if (s.instance() == null || s.authorization.isEmpty()) return Optional.empty();
        long leaseLeft = s.leases.values().stream().filter(lease -> lease.validAt(boot))
                .mapToLong(lease -> lease.start() + lease.length() - boot).min().orElse(NEVER);
        if (leaseLeft != NEVER) return Optional.of("the seats last until " + date(now + leaseLeft));
        long borrowedUntil = s.lowest("borrowed_until");
        if (borrowedUntil != NEVER) return Optional.of("the licenses are borrowed until " + date(borrowedUntil));
        long expires = s.authorization.number("expires");
        if (now >= expires + GRACE) return Optional.of("the registration expired on " + date(expires + GRACE));
        if (now >= expires) {
            return Optional.of("the authorization has expired; the server keeps the registration until "
                    + date(expires + GRACE));
        }
        if (s.granted(boot).isEmpty()) return Optional.empty();
        return Optional.of("the authorization is valid until " + date(expires));
    }

    private static Instant date(long time) {
        return Instant.ofEpochMilli(time).truncatedTo(ChronoUnit.SECONDS);
    }
}
