package licraft;

import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import licraft.Status.License;
import licraft.Status.Refusal;

/** Borrows and returns the licenses of a checkout, for a user who waits for the result. */
record Borrowing(Agent agent, Placement placement, Counts licenses) {
    /** The number of days for which a checkout borrows. With 0, it returns what it has borrowed. */
    static final String VARIABLE = "LICRAFT_BORROW";
    /** No license policy allows a longer period. */
    static final int MAX_DAYS = 365;

    /** The value of the variable, unless it is empty. */
    static OptionalInt days() throws LicenseException {
        String value = System.getenv().getOrDefault(VARIABLE, "").strip();
        if (value.isEmpty()) return OptionalInt.empty();
        boolean isValid = value.matches("\\+?\\d{1,9}") && Integer.parseInt(value) <= MAX_DAYS;
        if (isValid) return OptionalInt.of(Integer.parseInt(value));
        throw new LicenseException("invalid", VARIABLE + ": \"" + value + "\" is not a number of days from 0 to "
                + MAX_DAYS + ". Correct it, or unset it.");
    }

    /** All borrowed licenses that the product can use, including those of other checkouts. */
    Counts borrowed() {
        return agent.store().current().borrowed().filter(tag -> agent.core().count(tag) > 0);
    }

    /** Borrowed licenses must work offline. */
    boolean needsNoServer() {
        return licenses.missing(borrowed()).isEmpty() && agent.holds(licenses);
    }

    boolean usesJobSeats() {
        return agent.settings().isBatchJob() || !licenses.map(agent::inherited).isEmpty();
    }

    /** Returns why one of the licenses is not borrowed. */
    Optional<Refusal> borrow(int days) throws LicenseException, InterruptedException {
        requireServer("Nothing was borrowed.");
        return request(days).refused().stream().filter(denial -> licenses.has(denial.tag())).findFirst();
    }

    /** Returns all borrowed licenses, and keeps those of the checkout in use. The result is what to tell the user. */
    Optional<String> end() throws LicenseException, InterruptedException {
        if (placement.isBorrowedElsewhere()) {
            throw new LicenseException("invalid", tags(licenses) + " stays borrowed: another run of the product is"
                    + " using it. Return it there, or close that run first.");
        }
        State s = agent.store().current();
        // After a request to borrow or to return without a response, only the server knows what is borrowed.
        boolean isUncertain = s.limit != State.NEVER || !s.pending().isEmpty();
        Counts known = borrowed();
        if (known.isEmpty() && !isUncertain) return Optional.empty();
        requireServer(known.isEmpty() ? "Nothing was returned." : tags(known) + " stays borrowed.");
        agent.endBorrowing(licenses);
        Counts stillBorrowed = borrowed();
        if (!stillBorrowed.isEmpty()) {
            throw new LicenseException("invalid", tags(stillBorrowed) + " stays borrowed: the license server has"
                    + " ignored the return. Ask your license administrator to upgrade it.");
        }
        return known.isEmpty() ? Optional.empty() : Optional.of(tags(known) + " is no longer borrowed.");
    }

    /**
     * Does what the variable asks for, with the licenses that the checkout has just got, because a request to borrow
     * cannot wait in the queue. After a denial, the product works on with its lease. Returns what to tell the user.
     */
    List<String> obeyVariable(int days) throws LicenseException, InterruptedException {
        if (days == 0) return end().stream().toList();
        if (needsNoServer()) return List.of();
        if (usesJobSeats()) return List.of(VARIABLE + " is ignored, because a job cannot borrow.");
        if (agent.status().pending()) return List.of(VARIABLE + " is ignored, because no server responds.");
        try {
            Status status = request(days);
            return licenses.byTag().keySet().stream().map(tag -> notice(status, tag)).toList();
        } catch (LicenseException e) {
            return List.of("Borrowing has failed: " + e.getMessage());
        }
    }

    private Status request(int days) throws LicenseException, InterruptedException {
        placement.prepareToBorrow(agent);
        return agent.borrow(days, licenses.union(borrowed()).byTag());
    }

    /**
     * Fails soon unless a server responds. A request that has failed stays open, and the agent would carry it out
     * later, although the user was told that nothing has changed.
     */
    private void requireServer(String unchanged) throws LicenseException, InterruptedException {
        try {
            agent.store().silence.within(Silence.Limit.of(0, 0), agent::probe);
        } catch (LicenseException e) {
            if (!e.isTemporary()) throw e;
            throw new LicenseException(e.code(), e.getMessage() + " " + unchanged, e);
        }
    }

    private static String tags(Counts counts) {
        return String.join(", ", counts.byTag().keySet());
    }

    /** What to tell the user after a request to borrow a license. */
    private static String notice(Status status, String tag) {
        for (Refusal denial : status.refused()) {
            if (denial.tag().equals(tag)) return tag + " is not borrowed: " + denial.detail();
        }
        License license = status.licenses().get(tag);
        if (license == null || license.borrowedUntil().isEmpty()) return tag + " is not borrowed.";
        return Wording.borrowed(tag, license.borrowedUntil().get().toEpochMilli());
    }
}
