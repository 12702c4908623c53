package licraft;

import static licraft.State.DAY;

import java.time.Instant;
import java.util.Optional;

/** What a product tells its user about a license that will stop. The SDKs of all languages use these words. */
final class Wording {
    /** A trial counts down this many days. */
    private static final long LAST_DAYS_OF_TRIAL = 7;
    /** The end of the year 9999. Programs cannot read a later date. */
    private static final long LAST_SECOND = 253_402_300_799L;

    private Wording() {}

    /** RFC 3339, in seconds and UTC. */
    static String date(long time) {
        return Instant.ofEpochSecond(Math.min(time / 1000, LAST_SECOND)).toString();
    }

    static String day(long time) {
        return date(time).split("T")[0];
    }

    /** The last day of something that ends at this time. */
    static String lastDay(long end) {
        return day(end - 1);
    }

    /** The renewer is whom the user must ask. */
    static String grace(String tag, long stop, String renewer) {
        return "The term of " + tag + " has ended. It works until " + lastDay(stop) + " (UTC). Ask " + renewer
                + " to renew it.";
    }

    /** Empty if the trial has ended, or if its end is NEVER. */
    static Optional<String> trial(String tag, long end, long now) {
        if (end <= now || end == State.NEVER) return Optional.empty();
        long days = (end - now + DAY - 1) / DAY;
        String validity = "It works until " + lastDay(end) + " (UTC).";
        if (days > LAST_DAYS_OF_TRIAL) return Optional.of(tag + " is a trial. " + validity);
        String left = days == 1 ? "today" : "in " + days + " days";
        return Optional.of(
                "The trial of " + tag + " ends " + left + ". " + validity + " Ask the vendor for a license.");
    }

    static String borrowed(String tag, long until) {
        return tag + " is borrowed until " + date(until);
    }

    static String endOfBorrowing(String tag, long until) {
        return tag + " was borrowed until " + date(until) + ", and now needs the license server";
    }
}
