package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;
import static licraft.Failure.require;

import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.Arrays;
import java.util.Base64;
import java.util.Date;
import java.util.HexFormat;
import java.util.List;
import licraft.Crypto.Jws;

/**
 * A block of a license file: what central has sold for one machine. proto/license-file.md defines it.
 *
 * @param id a hash of its content
 * @param root the fingerprint of the vendor root whose central has signed it
 */
record LicenseBlock(String id, String root, String customer, String machine, long issued, List<License> licenses) {
    /** It differs from that of a proof, which is for any machine of an account. */
    private static final String TYP = "licraft-license+jws";
    /** In place of a machine code, in the files of a test root. */
    private static final String ANY_MACHINE = "any";
    private static final String BEGIN = "BEGIN LICRAFT LICENSE";
    private static final String END = "END LICRAFT LICENSE";
    private static final int ID_BYTES = 16;

    record License(String tag, String name, Proof proof) {}

    /** The text after the start of each block. A file without a block has an empty one, which is damaged. */
    static List<String> split(byte[] file) {
        String[] parts = Input.text(file).split(BEGIN, -1);
        return parts.length == 1 ? List.of("") : Arrays.asList(parts).subList(1, parts.length);
    }

    /** Reads a text of {@link #split}. It throws if that is damaged. */
    static LicenseBlock verify(String text) throws Failure {
        int end = text.indexOf(END);
        require(end >= 0, "it has no complete block");
        // Mail programs quote and rewrap text, and replace dashes.
        String base64 = text.substring(0, end).replaceAll("[^A-Za-z0-9+/]+", "");
        try {
            return verify(Jws.ofCompact(new String(Base64.getDecoder().decode(base64), UTF_8)));
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw Failure.of(e);
        }
    }

    private static LicenseBlock verify(Jws jws) throws Failure, GeneralSecurityException {
        require(jws.header().is("typ", TYP), "it has a wrong typ");
        List<X509Certificate> chain = jws.header().list("x5c", String.class).stream().map(Crypto::certificate).toList();
        require(chain.size() == 3, "its chain must have three certificates");
        require(jws.signedBy(chain.get(0)), "it has a wrong signature or alg");
        Json payload = jws.payload();
        long issued = payload.number("issued");
        Chain.checkCentral(chain.subList(0, 2), chain.get(2), new Date(issued));
        List<License> licenses = payload.objects("licenses").stream()
                .map(sold -> new License(sold.text("tag"), sold.text("name"), Proof.ofFile(sold, issued))).toList();
        String id = HexFormat.of().formatHex(Crypto.decode(jws.payloadHash()), 0, ID_BYTES);
        return new LicenseBlock(id, Crypto.fingerprint(chain.get(2)), payload.text("customer"), payload.text("machine"),
                issued, licenses);
    }

    /** The code is null for a machine without an ID. */
    boolean isFor(String machineCode) {
        return machine.equals(ANY_MACHINE) || machine.equals(machineCode);
    }

    boolean needsClockRecord() {
        return !machine.equals(ANY_MACHINE) && licenses.stream().anyMatch(license -> license.proof.hasEnd());
    }

    /** For the support file. */
    String describe() {
        return String.join(", ", licenses.stream().map(License::tag).toList()) + " for " + customer + " on the machine "
                + machine + ", issued " + Wording.date(issued) + " by the vendor " + ConnectionString.markOf(root)
                + " (block " + id + ")";
    }
}
