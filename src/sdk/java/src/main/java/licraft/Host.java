package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;

/** The identity of this machine. A value is empty where the system has none. */
final class Host {
    /** It differs after each start of the machine. */
    static final String BOOT_UUID = kernelValue("random/boot_id", "");
    static final boolean IS_WINDOWS = File.separatorChar == '\\';
    static final boolean IS_MAC = System.getProperty("os.name", "").startsWith("Mac");
    static final boolean IS_LINUX = System.getProperty("os.name", "").equals("Linux");
    /** It tells hosts apart. InetAddress would wait for DNS. */
    static final String NAME = kernelValue("hostname", System.getenv().getOrDefault("COMPUTERNAME", ""));
    static final long BOOT_ID = bootId();

    private Host() {}

    /** Windows ignores the case in the name of a variable. */
    static String variableName(String given) {
        return IS_WINDOWS ? given.toUpperCase(Locale.ROOT) : given;
    }

    private static long bootId() {
        String digits = BOOT_UUID.replace("-", "");
        return digits.matches("\\p{XDigit}{32}") ? Long.parseLong(digits.substring(0, 12), 16) : 0;
    }

    private static String kernelValue(String name, String otherwise) {
        Path file = Path.of("/proc/sys/kernel", name);
        try {
            return Files.isReadable(file) ? new String(Disk.read(file), UTF_8).strip() : otherwise;
        } catch (IOException e) {
            Agent.warn("Cannot read " + file + ": " + e + ". Processes on other hosts may go unnoticed.");
            return otherwise;
        }
    }
}
