package licraft;

import java.security.SecureRandom;
import java.util.HexFormat;
import licraft.Builder.Settings;

/** Chooses the serial number of a state directory. */
final class SerialNumber {
    private SerialNumber() {}

    /** Runs for each state that is read or created. */
    static void choose(State s, Settings settings) {
        s.serial = of(s, settings);
        s.hasOwnSerial |= settings.serial() != null;
    }

    /** Whether the agent has chosen it. The form tells that in the state of an older agent. */
    static boolean isRandom(State s) {
        return !s.hasOwnSerial && s.serial.matches("\\p{XDigit}{16}");
    }

    /** The one in the settings, or else the one in use, or else a random one. */
    private static String of(State s, Settings settings) {
        if (settings.serial() != null) return settings.serial();
        if (s.serial != null) return s.serial;
        // Older agents have stored it only with usage records and links.
        if (s.recordsUdi.is("pid", settings.pid())) return s.recordsUdi.text("sn");
        String prefix = settings.pid() + "\n";
        return s.links.texts().keySet().stream().filter(name -> name.startsWith(prefix)).sorted().findFirst()
                .map(name -> name.substring(prefix.length()))
                .orElseGet(SerialNumber::random);
    }

    static String random() {
        return HexFormat.of().toHexDigits(new SecureRandom().nextLong());
    }
}
