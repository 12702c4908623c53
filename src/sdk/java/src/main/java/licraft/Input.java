package licraft;

import static java.nio.charset.StandardCharsets.UTF_16BE;
import static java.nio.charset.StandardCharsets.UTF_16LE;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.stream.Collectors;

/** Removes what editors, mail programs and the clipboard add. */
final class Input {
    private Input() {}

    /** Without blanks and quotes. */
    static String pasted(String text) {
        return text.replaceAll("[\\s\\p{Z}\\p{Cf}\\p{Pi}\\p{Pf}\\u201e\"'`<>]", "").replaceAll("\\p{Pd}", "-");
    }

    static String fingerprintDigits(String text) {
        return pasted(text).replaceAll("(?i)^sha-?256(fingerprint=)?|[:-]", "");
    }

    /** UTF-8, or UTF-16 with a byte order mark. What is not valid is replaced. */
    static String text(byte[] file) {
        boolean little = file.length >= 2 && file[0] == (byte) 0xff && file[1] == (byte) 0xfe;
        boolean big = file.length >= 2 && file[0] == (byte) 0xfe && file[1] == (byte) 0xff;
        return new String(file, little ? UTF_16LE : big ? UTF_16BE : UTF_8);
    }

    /** A signed file as one line of UTF-8. */
    static byte[] mailed(byte[] file) {
        return text(file).lines()
                .map(line -> line.replaceFirst("^[\\s>\\ufeff]+", "").stripTrailing())
                .collect(Collectors.joining()).getBytes(UTF_8);
    }

    /** Whether the end of a signed file is missing. Its values are base64, so they have no braces. */
    static boolean isCutShort(byte[] file) {
        int open = 0;
        for (byte b : file) {
            if (b == '{') open++;
            if (b == '}') open--;
        }
        return open > 0 && file[0] == '{';
    }

    /** With each BEGIN and END on a line of its own. Otherwise Java skips the certificate, without an error. */
    static String pem(String text) {
        return text.replaceAll("\\\\[rn]|\\r|\\ufeff", "").replaceAll("-----(BEGIN|END) [A-Z0-9 ]+-----", "\n$0\n");
    }
}
