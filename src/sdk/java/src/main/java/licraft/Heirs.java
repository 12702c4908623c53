package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import licraft.Builder.Settings;

/** Who may use the seats of a job or run. Each check takes the settings and the state of the heir. */
final class Heirs {
    private Heirs() {}

    /** Vendors can use the same tags. Until the product has pinned a root, the mark of its token tells the vendor. */
    static boolean hasVendor(String root, Settings settings, State s) {
        String own = settings.root() == null ? s.root : settings.root();
        if (own != null) return own.equals(root);
        String mark = ConnectionString.markIn(settings.token());
        return mark == null || root != null && mark.equals(ConnectionString.markOf(root));
    }

    /** The server's rules must decide on a process that names another user, label or token than its job. */
    static boolean hasIdentity(Json identity, Settings settings, State s) {
        if (identity.isEmpty()) return true;
        String user = settings.names().configuredUser();
        String token = tokenHash(settings, s);
        return (user == null || user.equalsIgnoreCase(identity.text("user", null)))
                && (!settings.hasOwnLabel() || identity.is("label", settings.label()))
                && (token == null || identity.list("tokens", String.class).contains(token));
    }

    /** The field "identity" of the seats that this product hands down. */
    static Json identityOf(Settings settings, State s) {
        String token = tokenHash(settings, s);
        return Json.of("user", settings.user(s), "label", settings.label(),
                "tokens", token == null ? List.of() : List.of(token));
    }

    private static String tokenHash(Settings settings, State s) {
        String token = s.jobToken == null ? settings.token() : s.jobToken;
        return token == null ? null : Crypto.hash(("seats:" + token).getBytes(UTF_8));
    }
}
