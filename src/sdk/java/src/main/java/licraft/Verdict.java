package licraft;

import static licraft.State.NEVER;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import licraft.Builder.Settings;
import licraft.Status.Reason;

/** What the dates and the vendor's proof leave of a granted license, at one moment. */
final class Verdict {
    final Json license;
    long count;
    Reason stopped; // null if something is left
    boolean beyondPurchase;
    long validUntil;
    long enforceFrom = NEVER;
    private long graceEnds = NEVER; // of a running grace period after which the count is 0
    private long paidUntil;
    private Map<String, String> attributes;

    /** The proof can be null. The times are those of the agent and of the product. */
    Verdict(Json license, Proof proof, Settings settings, long agentTime, long wall) {
        this.license = license;
        count = license.number("count");
        paidUntil = license.number("paid_until", NEVER);
        validUntil = license.number("valid_until", NEVER);
        attributes = license.object("attributes").texts();
        // The server tells the agent's time, and could hold it back.
        long now = settings.requireProof() ? Math.max(agentTime, wall) : agentTime;
        if (proof != null) now = Math.max(now, proof.issued);
        boolean needsProof = settings.root() != null;
        // An expired proof still sets the limits, or a changed server could lift them by sending an old one.
        boolean outlivesExpiry = needsProof && !settings.requireProof();
        if (proof != null && (now < proof.expires || outlivesExpiry)) {
            limit(proof, now, settings.enforces() || proof.ends);
            // The product compares it with Status.time().
            if (enforceFrom <= now) enforceFrom = Math.min(enforceFrom, agentTime);
            if (!proof.allows(settings.version(), settings.releaseDate())) stopped = Reason.VERSION_NOT_ALLOWED;
        } else if (needsProof) {
            stopped = Reason.NOT_PROVEN;
        }
        // Overage is not paid for either, but ends with a term that still runs.
        boolean followsTerm = proof == null
                || validUntil - paidUntil <= proof.grace && !proof.isStopOfRunningTerm(validUntil, now);
        if (paidUntil <= now && followsTerm) graceEnds = validUntil;
        if (proof != null && settings.requireProof()) validUntil = Math.min(validUntil, proof.expires);
        if (stopped == null && now >= validUntil) stopped = Reason.EXPIRED;
        if (stopped != null) {
            count = 0;
            attributes = Map.of();
            beyondPurchase = false;
        }
    }

    private void limit(Proof proof, long now, boolean ends) {
        long paid = proof.paidUntil(now);
        long limit = proof.limit(now);
        count = Math.min(count, limit);
        if (limit == 0 || ends && proof.peak(now) == 0) stopped = Reason.EXPIRED;
        beyondPurchase = count > proof.quantity(now);
        attributes = proof.attributes;
        paidUntil = Math.min(paidUntil, paid);
        if (ends) validUntil = Math.min(validUntil, proof.stopAfter(paid));
        else if (proof.hasEnded(now)) enforceFrom = proof.stopAfter(paid);
    }

    /** What to tell the user while the license is in its grace period. */
    Optional<String> graceNotice() {
        if (graceEnds >= NEVER || stopped != null) return Optional.empty();
        return Optional.of(Wording.grace(license.text("tag"), graceEnds, "your license administrator"));
    }

    /** For a product whose lease or borrowed time leaves it this count. */
    Status.License shown(long held) {
        boolean seat = license.number("lease_seconds", 0) > 0;
        Reason reason = stopped;
        if (reason == null && held <= 0) reason = seat ? Reason.LEASE_ENDED : Reason.EXPIRED;
        return new Status.License(license.text("tag"), license.text("name"), Math.min(count, held),
                license.is("status", "in-compliance") && !beyondPurchase && stopped == null, seat,
                license.instant("borrowed_until"), attributes, date(paidUntil), date(validUntil),
                Optional.ofNullable(reason));
    }

    /** Reads each member that is used here, so that a license that would throw is never stored. */
    static void checkMembers(Json license) {
        license.text("tag");
        license.text("name");
        license.number("count");
        license.object("attributes").texts();
        for (String name : "lease_seconds borrowed_until paid_until valid_until".split(" ")) license.number(name, 0);
    }

    /** The first time after this one at which a license ends, or NEVER. */
    static long nextEnd(List<Verdict> verdicts, long after) {
        return verdicts.stream().mapToLong(v -> v.validUntil).filter(end -> end > after).reduce(NEVER, Math::min);
    }

    static Optional<Instant> date(long time) {
        return time >= NEVER ? Optional.empty() : Optional.of(Instant.ofEpochMilli(time));
    }
}
