package licraft;

import java.security.SecureRandom;
import java.util.HexFormat;
import licraft.Builder.Settings;

/** Chooses the serial number of a state directory. */
final class SerialNumber {
    private SerialNumber() {}

    /** The one in the settings, or else the one in use, or else a random one. */
    static String of(State s, Settings settings) {
        if (settings.serial() != null) return settings.serial();
        if (s.serial != null) return s.serial;
        // Older agents have stored it only with usage records and links.
        if (s.recordsUdi.is("pid", settings.pid())) return s.recordsUdi.text("sn");
        String prefix = settings.pid() + "\n";
        return s.links.texts().keySet().stream().filter(name -> name.startsWith(prefix)).sorted().findFirst()
                .map(name -> name.substring(prefix.length()))
                .orElseGet(() -> HexFormat.of().toHexDigits(new SecureRandom().nextLong()));
    }
}
