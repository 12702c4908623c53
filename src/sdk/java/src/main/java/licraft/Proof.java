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
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.LongStream;
import licraft.Crypto.Jws;

/** What the vendor has sold of one license. The customer's server passes it on, and cannot sign one. */
final class Proof {
    private static final int MAX_LENGTH = 16 << 10;
    private static final long DEFAULT_GRACE_DAYS = 90;
    /** With the value "required", a product without a release date fails the maintenance check. */
    private static final String RELEASE_DATE_ATTRIBUTE = "licraft.release-date";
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

    /** The end is exclusive. The stop is the end of the grace period, and equals a final end. */
    private record Term(long quantity, long start, long end, long stop, boolean isTrial) {}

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
        terms = payload.objects("terms").stream().map(this::term)
                .filter(term -> term.quantity > 0 && term.start < term.end).toList();
    }

    private Term term(Json term) {
        long end = bounded(term, "end", NEVER);
        long stop = Math.min(end + grace, Math.max(end, bounded(term, "grace_until", NEVER)));
        return new Term(bounded(term, "quantity", 0), term.number("start"), end, stop, term.is("trial", true));
    }

    /** What an entry of a license file proves. Nobody could count overage there, and no synchronization renews it. */
    static Proof ofFile(Json license, long issued) {
        Json policy = license.object("policy").with("over_use", "refuse");
        return new Proof(license.with("issued", issued, "expires", NEVER, "policy", policy));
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
        require(compact.length() <= MAX_LENGTH, "it is too long");
        var jws = Jws.ofCompact(compact);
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
        return quantity(terms, at);
    }

    private static long quantity(List<Term> terms, long at) {
        return terms.stream().filter(term -> term.start <= at && at < term.end).mapToLong(Term::quantity)
                .reduce(0, (sum, more) -> Math.min(NEVER, sum + more));
    }

    /** The highest quantity so far of the terms whose grace period is not over. It rises only where one starts. */
    long peak(long now) {
        List<Term> usable = terms.stream().filter(term -> term.start <= now && now < term.stop).toList();
        return usable.stream().mapToLong(term -> quantity(usable, term.start)).max().orElse(0);
    }

    boolean hasEnded(long now) {
        return terms.stream().allMatch(term -> term.end <= now);
    }

    /** The latest stop of the terms that have ended by the end of a paid period. */
    long stopAfter(long end) {
        return terms.stream().filter(term -> term.end <= end).mapToLong(Term::stop).reduce(end, Math::max);
    }

    boolean isStopOfRunningTerm(long stop, long now) {
        return terms.stream().anyMatch(term -> now < term.end && term.stop == stop);
    }

    /** The highest count that a product may use. */
    long limit(long now) {
        long peak = peak(now);
        if (limited) return peak + times(peak, percent) / 100;
        return ends && peak == 0 ? 0 : Long.MAX_VALUE;
    }

    /** The end of the unbroken purchase around now, or else of the last one. NEVER if there is no such end. */
    long paidUntil(long now) {
        LongStream gaps = terms.stream().mapToLong(Term::end).filter(end -> quantity(end) == 0);
        if (quantity(now) > 0) return gaps.filter(end -> end > now).min().orElse(NEVER);
        return gaps.filter(end -> end <= now).max().orElse(NEVER);
    }

    boolean hasEnd() {
        return terms.stream().anyMatch(term -> term.end != NEVER);
    }

    /** The ends of grace periods after which nothing is left. */
    LongStream lastStops() {
        return terms.stream().filter(term -> term.end != NEVER).mapToLong(Term::stop).filter(stop -> peak(stop) == 0);
    }

    /** The start of the next term, or NEVER. */
    long nextStart(long now) {
        return terms.stream().mapToLong(Term::start).filter(start -> start > now).min().orElse(NEVER);
    }

    /** The same as {@link #paidUntil} if only trials give that time, and otherwise NEVER. */
    long trialEnd(long now) {
        long end = paidUntil(now);
        long from = Math.min(now, end - 1);
        return terms.stream().filter(term -> term.start < end && from < term.end).allMatch(Term::isTrial) ? end : NEVER;
    }

    /** The release date can be null. The numbers of "v4.2.1-rc1" are 4, 2 and 1. */
    boolean allows(String version, String releaseDate) {
        if (!isMaintained(releaseDate)) return false;
        if (versions == null) return true;
        var found = VERSION.matcher(version);
        if (!found.find()) return false;
        long[] numbers = Arrays.stream(found.group().split("\\."))
                .mapToLong(digits -> new BigInteger(digits).min(BigInteger.valueOf(Long.MAX_VALUE)).longValue()).toArray();
        return !before(numbers, versions.from) && (versions.below.length == 0 || before(numbers, versions.below));
    }

    private boolean isMaintained(String releaseDate) {
        if (maintenanceUntil == null) return true;
        if (releaseDate == null) return !"required".equals(attributes.get(RELEASE_DATE_ATTRIBUTE));
        return releaseDate.compareTo(maintenanceUntil) <= 0;
    }

    /** The denial of a version that was released after the maintenance ended. The server words it alike. */
    Optional<String> maintenanceDenial(String tag, String releaseDate) {
        if (releaseDate == null || isMaintained(releaseDate)) return Optional.empty();
        return Optional.of("This version was released on " + releaseDate + ", but the maintenance of \"" + tag
                + "\" ended on " + maintenanceUntil + "; use an older version, or renew the maintenance.");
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
