package licraft;

import java.time.temporal.ChronoUnit;
import licraft.Status.License;
import licraft.Status.Refusal;

/** {@code LICRAFT_BORROW}, with which a user makes a checkout borrow its licenses. */
final class Borrowing {
    static final String VARIABLE = "LICRAFT_BORROW";
    /** No license policy allows a longer period. */
    private static final int MAX_DAYS = 365;

    private Borrowing() {}

    /** The value of the variable, or 0 if it is empty. */
    static int days() throws LicenseException {
        String value = System.getenv().getOrDefault(VARIABLE, "").strip();
        if (value.isEmpty()) return 0;
        int days = value.matches("\\+?\\d{1,9}") ? Integer.parseInt(value) : 0;
        if (days >= 1 && days <= MAX_DAYS) return days;
        throw new LicenseException("invalid", VARIABLE + ": \"" + value + "\" is not a number of days from 1 to "
                + MAX_DAYS + ". Correct it, or unset it.");
    }

    /** What to tell the user after a request to borrow a license. */
    static String notice(Status status, String tag) {
        for (Refusal denial : status.refused()) {
            if (denial.tag().equals(tag)) return tag + " is not borrowed: " + denial.detail();
        }
        License license = status.licenses().get(tag);
        if (license == null || license.borrowedUntil().isEmpty()) return tag + " is not borrowed.";
        return tag + " is borrowed until " + license.borrowedUntil().get().truncatedTo(ChronoUnit.SECONDS) + ".";
    }
}
