package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** Checks values before they are stored. The server would refuse a stored mistake again and again. */
final class Limits {
    static final long MAX_COUNT = 1L << 40;
    static final int MAX_LICENSES = 64;
    static final int MAX_TEXT = 128;

    private Limits() {}

    static String text(String what, String text) {
        number("length of the " + what + " in bytes", text.getBytes(UTF_8).length, 1, MAX_TEXT);
        if (text.chars().anyMatch(Character::isISOControl)) {
            throw new IllegalArgumentException("The " + what + " has a control character. Remove it.");
        }
        return text;
    }

    /** The milliseconds of a wait. Even the end of the longest one is an exact number in JSON. */
    static long millis(Duration wait) {
        return Math.max(0, Math.min(State.NEVER / 4, TimeUnit.MILLISECONDS.convert(wait)));
    }

    static long number(String what, long value, long min, long max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException("The " + what + " is " + value + ". Use " + min + " to " + max + ".");
        }
        return value;
    }
}
