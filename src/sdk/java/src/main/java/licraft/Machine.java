package licraft;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * This machine as the device of a license. Clones of a disk image have the same ID, but different names.
 *
 * @param id hexadecimal digits; empty if the system has none, as in many containers
 */
record Machine(String id, String name) {
    private static final int HASH_BYTES = 16;
    private static final long COMMAND_SECONDS = 5;
    private static final String UUID = "(\\p{XDigit}{8}(-\\p{XDigit}{4}){3}-\\p{XDigit}{12})";

    /** Null if the product must send none. */
    static Machine find(boolean hidesHost) {
        String id = systemId().strip().replace("-", "");
        boolean hasId = id.matches("\\p{XDigit}+");
        // A Mac's ID belongs to its hardware, and its name changes with the network.
        if (Host.IS_MAC) return hasId ? new Machine(id, "") : null;
        // Without a secret ID, the name could be guessed from the hash.
        if (!hasId && hidesHost) return null;
        String name = hostName();
        return name == null ? null : new Machine(hasId ? id : "", name);
    }

    /** The field "machine" of a request. It differs for each vendor root, so it cannot link the vendors' products. */
    String hash(String root) {
        String vendor = HexFormat.of().formatHex(Crypto.decode(root));
        String text = Names.asciiLowerCase(String.join("\n", "licraft machine", vendor, id, name));
        return HexFormat.of().formatHex(Crypto.decode(Crypto.hash(text.getBytes(UTF_8))), 0, HASH_BYTES);
    }

    /** The whole name of this machine, or null. */
    static String hostName() {
        try {
            String name = Host.NAME;
            // COMPUTERNAME has only the first 15 characters. Elsewhere, InetAddress would wait for DNS.
            if (Host.IS_MAC) name = output("/bin/hostname").strip();
            else if (Host.IS_WINDOWS || name.isEmpty()) name = InetAddress.getLocalHost().getHostName();
            return Names.isName(name) ? name : null;
        } catch (IOException e) {
            Agent.warn("Cannot find the name of this machine: " + e);
            return null;
        }
    }

    /** Java 17 can read neither the registry nor IOKit, so it asks the system's own programs. */
    private static String systemId() {
        try {
            if (Host.IS_WINDOWS) {
                String reg = System.getenv().getOrDefault("SystemRoot", "C:\\Windows") + "\\System32\\reg.exe";
                String key = "HKLM\\SOFTWARE\\Microsoft\\Cryptography";
                return uuidAfter("MachineGuid", output(reg, "query", key, "/v", "MachineGuid", "/reg:64"));
            }
            if (Host.IS_MAC) {
                return uuidAfter("IOPlatformUUID", output("/usr/sbin/ioreg", "-rd1", "-c", "IOPlatformExpertDevice"));
            }
            for (Path file : List.of(Path.of("/etc/machine-id"), Path.of("/var/lib/dbus/machine-id"))) {
                if (Files.isReadable(file)) return new String(Disk.read(file), ISO_8859_1);
            }
        } catch (IOException e) {
            Agent.warn("Cannot find the ID of this machine: " + e + ". Only its name tells it from other devices.");
        }
        return "";
    }

    private static String uuidAfter(String label, String output) {
        Matcher found = Pattern.compile(label + ".*?" + UUID).matcher(output);
        return found.find() ? found.group(1) : "";
    }

    private static String output(String... command) throws IOException {
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        // A program that hangs must not hold up the product. Its end also ends the read.
        CompletableFuture.delayedExecutor(COMMAND_SECONDS, TimeUnit.SECONDS).execute(process::destroyForcibly);
        try (var in = process.getInputStream()) {
            process.getOutputStream().close();
            return new String(in.readAllBytes(), UTF_8);
        }
    }
}
