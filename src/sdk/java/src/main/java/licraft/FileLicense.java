package licraft;

import static licraft.State.NEVER;

import java.util.Map;
import java.util.Optional;
import licraft.Status.Reason;

/**
 * A license of a file, as one product on one machine sees it.
 *
 * @param time the time of its block
 * @param isHere whether the block is for this machine
 * @param isAllowed whether the license is for this version of the product
 */
record FileLicense(String path, LicenseBlock block, LicenseBlock.License sold, long time, boolean isHere,
        boolean isAllowed) {
    /** No administrator watches a file, so the user is told this long before a license stops without a grace period. */
    private static final long WARN_BEFORE = 14 * State.DAY;

    Proof proof() {
        return sold.proof();
    }

    long quantity() {
        return proof().limit(time);
    }

    long validUntil() {
        return proof().stopAfter(proof().paidUntil(time));
    }

    Availability availability() {
        return new Availability(sold.tag(), sold.name(), quantity(), isAllowed ? quantity() : 0);
    }

    /** For a product that has this count, which is 0 if the license has lapsed. */
    Status.License shown(long count) {
        boolean isHeld = count > 0;
        Reason lapse = isAllowed ? Reason.EXPIRED : Reason.VERSION_NOT_ALLOWED;
        return new Status.License(sold.tag(), sold.name(), count, isHeld && count <= proof().quantity(time), false,
                Optional.empty(), isHeld ? proof().attributes : Map.of(), Verdict.date(proof().paidUntil(time)),
                Verdict.date(validUntil()), isHeld ? Optional.empty() : Optional.of(lapse));
    }

    /** What to tell a user who holds the license. */
    Optional<String> notice() {
        long stop = validUntil();
        if (stop >= NEVER) return Optional.empty();
        if (proof().quantity(time) == 0) return Optional.of(Wording.grace(sold.tag(), stop, "the vendor"));
        long trialEnd = proof().trialEnd(time);
        if (trialEnd != NEVER) return Wording.trial(sold.tag(), trialEnd, time);
        if (stop - time > WARN_BEFORE) return Optional.empty();
        return Optional.of("The license for " + sold.tag() + " works until " + Wording.lastDay(stop)
                + " (UTC). Ask the vendor to renew it.");
    }

    boolean hasExpired() {
        return quantity() == 0 && proof().nextStart(time) == NEVER && validUntil() < NEVER;
    }

    String expiry(long wall) {
        boolean isTrial = proof().trialEnd(time) != NEVER;
        String text = (isTrial ? "The trial of " : "The license for ") + sold.tag() + " in " + path
                + " has expired: its last day was " + Wording.lastDay(validUntil()) + " (UTC).";
        if (wall < validUntil()) {
            return text + " The clock of this machine has been turned back. If it was wrong before, ask the vendor to"
                    + " issue the file again.";
        }
        return text + (isTrial ? " Ask the vendor for a license." : " Ask the vendor for a renewed file.");
    }

    /** Why a license that has not expired has fewer than this count. */
    String shortage(long count) {
        long start = proof().nextStart(time);
        if (quantity() == 0 && start != NEVER) {
            return "The license for " + sold.tag() + " in " + path + " begins on " + Wording.day(start) + " (UTC).";
        }
        return "The license file " + path + " has " + quantity() + " of " + sold.tag() + ", but " + count
                + " are needed. Ask the vendor for more.";
    }

    /** The release date can be null. */
    String wrongVersion(String version, String releaseDate) {
        return proof().maintenanceDenial(sold.tag(), releaseDate).orElse("The license for " + sold.tag() + " in " + path
                + " is not for version " + version + ". Use another version, or ask the vendor for an upgrade.");
    }

    /** The code is that of this machine, or null. */
    String wrongMachine(String machineCode) {
        String advice = machineCode == null
                ? "This machine has no machine ID. In a container, mount /etc/machine-id of the host."
                : "Ask the vendor for a file for the machine code " + machineCode + ".";
        return "The license file " + path + " is for another machine (" + block.machine() + "). " + advice;
    }
}
