package licraft;

import static licraft.Failure.require;
import static licraft.State.DAY;
import static licraft.State.NEVER;

import java.math.BigInteger;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.Date;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.LongStream;
import licraft.Crypto.Jws;

/** What the vendor has sold of one license. The customer's server passes it on, and cannot sign one. */
final class Proof {
    private static final int MAX_LENGTH = 16 << 10;
    private static final long DEFAULT_GRACE_DAYS = 90;
    private static final Pattern VERSION = Pattern.compile("\\d+(\\.\\d+)*");

    final long issued;
    final long expires;
    final long grace;
    final boolean ends; // whether the use stops after the grace
    final Map<String, String> attributes;
    final boolean limited;
    private final long percent;
    private final Range versions; // null if all may run
    private final String maintenanceUntil; // the same
    private final List<Term> terms;

    /** The end is exclusive. */
    private record Term(long quantity, long start, long end) {}

    private record Range(long[] from, long[] below) {}

    private Proof(Json payload) {
        Json policy = payload.object("policy");
        issued = payload.number("issued");
        expires = bounded(payload, "expires", 0);
        grace = times(bounded(policy, "grace_days", DEFAULT_GRACE_DAYS), DAY);
        // A rule that this agent does not know counts as "refuse".
        limited = policy.has("over_use") && !policy.is("over_use", "allow");
        percent = policy.value("over_use", Object.class, null) instanceof Json rule ? bounded(rule, "tolerate", 0) : 0;
        ends = limited || policy.has("grace_days");
        attributes = policy.object("attributes").texts();
        Json range = policy.object("versions");
        versions = policy.has("versions") ? new Range(numbers(range, "from"), numbers(range, "below")) : null;
        maintenanceUntil = policy.text("maintenance_until", null);
        terms = payload.objects("terms").stream()
                .map(term -> new Term(bounded(term, "quantity", 0), term.number("start"), bounded(term, "end", NEVER)))
                .filter(term -> term.quantity > 0 && term.start < term.end).toList();
    }

    /** The proofs of these licenses by tag, if all are from the vendor with this root and for this account. */
    static Map<String, Proof> verifyAll(Json signed, List<Json> licenses, X509Certificate root, String account)
            throws Failure {
        var proofs = new HashMap<String, Proof>();
        for (Json license : licenses) {
            String tag = license.text("tag");
            try {
                if (signed.object("licenses").has(tag)) proofs.put(tag, verify(signed, tag, root, account));
            } catch (Failure | GeneralSecurityException | IllegalArgumentException e) {
                throw new Failure(Failure.Kind.NO_ANSWER,
                        "the vendor's proof for " + tag + " is not genuine: " + e.getMessage(), e);
            }
        }
        return Map.copyOf(proofs);
    }

    private static Proof verify(Json signed, String tag, X509Certificate root, String account)
            throws Failure, GeneralSecurityException {
        String compact = signed.object("licenses").text(tag);
        String[] parts = compact.split("\\.", 3);
        require(parts.length == 3 && compact.length() <= MAX_LENGTH, "it is no compact JWS, or too long");
        var jws = new Jws(Json.of("protected", parts[0], "payload", parts[1], "signature", parts[2]));
        require(jws.header().is("typ", "licraft-proof+jws"), "it has a wrong typ");
        Json payload = jws.payload();
        var chain = signed.list("chain", String.class).stream().map(Crypto::certificate).toList();
        Chain.checkCentral(chain, root, new Date(payload.number("issued")));
        require(jws.signedBy(chain.get(0)), "it has a wrong signature or alg");
        require(payload.is("account", account), "it is for another account");
        require(payload.is("tag", tag), "it is for another tag");
        return new Proof(payload);
    }

    /** The quantity that is purchased at a time. */
    long quantity(long at) {
        return terms.stream().filter(term -> term.start <= at && at < term.end).mapToLong(Term::quantity)
                .reduce(0, (sum, more) -> Math.min(NEVER, sum + more));
    }

    /** The highest quantity between two times, both included. */
    long peak(long from, long to) {
        return terms.stream().mapToLong(Term::start).filter(start -> from < start && start <= to).map(this::quantity)
                .reduce(quantity(from), Math::max);
    }

    /** The highest count that a product may use. */
    long limit(long now) {
        long peak = peak(now - grace, now);
        if (limited) return peak + times(peak, percent) / 100;
        return ends && peak == 0 ? 0 : Long.MAX_VALUE;
    }

    /** The end of the unbroken purchase around now, or else of the last one. NEVER if there is no such end. */
    long paidUntil(long now) {
        LongStream gaps = terms.stream().mapToLong(Term::end).filter(end -> quantity(end) == 0);
        if (quantity(now) > 0) return gaps.filter(end -> end > now).min().orElse(NEVER);
        return gaps.filter(end -> end <= now).max().orElse(NEVER);
    }

    /** The release date can be null. The numbers of "v4.2.1-rc1" are 4, 2 and 1. */
    boolean allows(String version, String releaseDate) {
        if (maintenanceUntil != null && releaseDate != null && releaseDate.compareTo(maintenanceUntil) > 0) return false;
        if (versions == null) return true;
        var found = VERSION.matcher(version);
        if (!found.find()) return false;
        long[] numbers = Arrays.stream(found.group().split("\\."))
                .mapToLong(digits -> new BigInteger(digits).min(BigInteger.valueOf(Long.MAX_VALUE)).longValue()).toArray();
        return !before(numbers, versions.from) && (versions.below.length == 0 || before(numbers, versions.below));
    }

    /** Compares as if both had zeros at their end. */
    private static boolean before(long[] version, long[] other) {
        return Arrays.compare(Arrays.copyOf(version, other.length), other) < 0;
    }

    private static long[] numbers(Json range, String name) {
        return range.list(name, Number.class).stream().mapToLong(Number::longValue).toArray();
    }

    /** Small enough for sums without an overflow. */
    private static long bounded(Json json, String name, long otherwise) {
        return Math.min(NEVER, json.value(name, Number.class, otherwise).longValue());
    }

    private static long times(long a, long b) {
        return b > 0 && a > NEVER / b ? NEVER : a * b;
    }
}
