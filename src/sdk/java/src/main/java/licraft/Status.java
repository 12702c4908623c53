package licraft;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * What the agent knows at one moment.
 *
 * @param time the time of the agent; compare all dates with this, not with the clock of the product
 * @param licenses what the product may use now, by tag
 * @param refused the counts of the last request that were not granted
 * @param expires from then on, the product may restrict its functions
 * @param enforceFrom out of compliance: the product must restrict nothing before this
 * @param pending whether a request has no outcome yet
 * @param stopped the licenses that were granted but do not count now, by tag; each tells its reason
 * @param outage while no server answers: since when, what that means for the product, and which servers were tried
 */
public record Status(State state, Instant time, Optional<Registration> registration, Map<String, License> licenses,
        List<Refusal> refused, Optional<Instant> nextContact, Optional<Instant> expires, Optional<Instant> enforceFrom,
        boolean pending, Usage usage, Map<String, License> stopped, Optional<String> outage) {

    /** A status without an outage. */
    public Status(State state, Instant time, Optional<Registration> registration, Map<String, License> licenses,
            List<Refusal> refused, Optional<Instant> nextContact, Optional<Instant> expires,
            Optional<Instant> enforceFrom, boolean pending, Usage usage, Map<String, License> stopped) {
        this(state, time, registration, licenses, refused, nextContact, expires, enforceFrom, pending, usage, stopped,
                Optional.empty());
    }

    /** A status without stopped licenses. */
    public Status(State state, Instant time, Optional<Registration> registration, Map<String, License> licenses,
            List<Refusal> refused, Optional<Instant> nextContact, Optional<Instant> expires,
            Optional<Instant> enforceFrom, boolean pending, Usage usage) {
        this(state, time, registration, licenses, refused, nextContact, expires, enforceFrom, pending, usage, Map.of());
    }

    /** Whether the authorization has expired, or the enforcement date has come. */
    public boolean mayRestrict() {
        return state == State.EXPIRED || enforceFrom.filter(from -> !time.isBefore(from)).isPresent();
    }

    Status withOutage(String line) {
        return new Status(state, time, registration, licenses, refused, nextContact, expires, enforceFrom, pending,
                usage, stopped, Optional.of(line));
    }

    /** The tags of which the product has too few. */
    Set<String> missing(Counts wanted) {
        return wanted.missing(wanted.filter(licenses::containsKey).map(tag -> licenses.get(tag).count()));
    }

    /** The state of the whole product. */
    public enum State { UNREGISTERED, NO_LICENSES_IN_USE, AUTHORIZED, OUT_OF_COMPLIANCE, EXPIRED }

    /** Where the product is registered, and whether it may use export-controlled functions. */
    public record Registration(String instance, String account, String virtualAccount, boolean exportControlled) {}

    /**
     * A license of the last answer. The attributes come from the vendor.
     *
     * @param paidUntil the first moment that is not paid for; it can be in the past
     * @param validUntil from then on the count is 0, also without a network
     * @param reason why the count is 0
     */
    public record License(String tag, String name, long count, boolean inCompliance, boolean seat,
            Optional<Instant> borrowedUntil, Map<String, String> attributes, Optional<Instant> paidUntil,
            Optional<Instant> validUntil, Optional<Reason> reason) {
        /** A license without an end. */
        public License(String tag, String name, long count, boolean inCompliance, boolean seat,
                Optional<Instant> borrowedUntil, Map<String, String> attributes) {
            this(tag, name, count, inCompliance, seat, borrowedUntil, attributes, Optional.empty(), Optional.empty(),
                    Optional.empty());
        }

        /** Its status in the words of the other SDKs. */
        String describe() {
            return reason.map(why -> switch (why) {
                case EXPIRED -> "Expired";
                case LEASE_ENDED -> "Lease Ended";
                case NOT_PROVEN -> "Not Proven";
                case VERSION_NOT_ALLOWED -> "Version Not Allowed";
            }).orElse(inCompliance ? "In Compliance" : "Out of Compliance");
        }

        License withCount(long total) {
            return new License(tag, name, total, inCompliance, seat, borrowedUntil, attributes, paidUntil, validUntil,
                    reason);
        }
    }

    /** Why a license that the server has granted does not count. */
    public enum Reason {
        /** The term and its grace are over, or the borrowed time. */
        EXPIRED,
        /** The seat was not renewed in time. */
        LEASE_ENDED,
        /** The vendor's proof is missing, or has expired under {@link Builder#requireProof}. */
        NOT_PROVEN,
        /** The license is not for this version or release date. */
        VERSION_NOT_ALLOWED
    }

    /**
     * A count that was not granted. The product can have {@code free} more than it has.
     *
     * @param cause empty if the code says it all, or if the server is older than release 0.6.0
     */
    public record Refusal(String tag, long count, String code, String detail, long free, Optional<DenialCause> cause) {
        /** A denial without a cause. */
        public Refusal(String tag, long count, String code, String detail, long free) {
            this(tag, count, code, detail, free, Optional.empty());
        }

        static Refusal of(Json j) {
            return new Refusal(j.text("tag"), j.number("count"), j.text("code"), j.text("detail"), j.number("free", 0),
                    DenialCause.of(j.text("code"), j.text("cause", null)));
        }
    }

    /** How many records are not acknowledged yet, and what the answer to the last report said. */
    public record Usage(int records, Optional<Instant> nextReport, List<Meter> meters) {}

    /** How the vendor counts a tag. The period is {@code hour}, {@code day} or {@code month}. */
    public record Meter(String tag, String unit, String period) {
        static Meter of(Json j) {
            return new Meter(j.text("tag"), j.text("unit"), j.text("period"));
        }
    }
}
