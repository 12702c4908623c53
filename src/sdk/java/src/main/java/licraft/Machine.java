package licraft;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * This machine as the device of a license. Clones of a disk image have the same ID, but different names.
 *
 * @param id hexadecimal digits; empty if the system has none, as in many containers
 * @param name empty if the network assigns it
 * @param formerNames the assigned names with which older agents have described this machine
 */
record Machine(String id, String name, List<String> formerNames) {
    private static final int HASH_BYTES = 16;
    /** The bytes of a machine code that tell machines apart, and those that reveal a typing error. */
    private static final int CODE_BYTES = 8;
    private static final int CHECK_BYTES = 2;
    private static final long COMMAND_SECONDS = 5;
    private static final String UUID = "(\\p{XDigit}{8}(-\\p{XDigit}{4}){3}-\\p{XDigit}{12})";
    /** Windows and macOS start a program for it. A failure is not kept, because the next attempt may succeed. */
    private static volatile String knownId = "";

    /**
     * Null if the product must send none.
     *
     * @param formerHost the name in a directory that the product has taken over, or null
     */
    static Machine find(boolean hidesHost, String formerHost) {
        String id = findId();
        // A Mac's ID belongs to its hardware, and its name changes with the network.
        if (Host.IS_MAC) return id.isEmpty() ? null : new Machine(id, "", List.of());
        // Without a secret ID, the name could be guessed from the hash.
        if (id.isEmpty() && hidesHost) return null;
        String name = hostName();
        if (AssignedName.substitute().isPresent()) {
            var names = Stream.of(name, formerHost).filter(Objects::nonNull).map(Names::asciiLowerCase).distinct();
            return new Machine(id, "", names.toList());
        }
        return name == null ? null : new Machine(id, name, List.of());
    }

    /** The code by which a license file names this machine, or null if it has no ID. */
    static String code() {
        String id = findId();
        return id.isEmpty() ? null : codeOf(id);
    }

    static String codeOf(String id) {
        byte[] hash = Crypto.sha256(("licraft machine code\n" + Names.asciiLowerCase(id)).getBytes(UTF_8));
        byte[] identity = Arrays.copyOf(hash, CODE_BYTES);
        HexFormat hex = HexFormat.of().withUpperCase();
        String digits = hex.formatHex(identity) + hex.formatHex(Crypto.sha256(identity), 0, CHECK_BYTES);
        return digits.replaceAll("(.{4})(?!$)", "$1-");
    }

    /** The field "machine" of a request. It differs for each vendor root, so it cannot link the vendors' products. */
    String hash(String root) {
        return hash(root, name);
    }

    /** The field "former_machines". */
    List<String> formerHashes(String root) {
        return formerNames.stream().map(former -> hash(root, former)).toList();
    }

    private String hash(String root, String hostName) {
        String vendor = HexFormat.of().formatHex(Crypto.decode(root));
        String text = Names.asciiLowerCase(String.join("\n", "licraft machine", vendor, id, hostName));
        return HexFormat.of().formatHex(Crypto.sha256(text.getBytes(UTF_8)), 0, HASH_BYTES);
    }

    private static String findId() {
        if (!knownId.isEmpty()) return knownId;
        String id = systemId().strip().replace("-", "");
        if (id.matches("\\p{XDigit}+")) knownId = id;
        return knownId;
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
