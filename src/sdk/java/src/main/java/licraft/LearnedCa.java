package licraft;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** Follows the server's TLS CA through key rotations. What it learns holds only for this setting. */
record LearnedCa(Tls setting) {
    /** The field tls_ca of a signed response. Both lists are empty until the server has rotated its keys. */
    record Update(List<String> current, List<String> retired) {
        /** It throws IllegalArgumentException if the field is malformed. */
        static Update of(Json response) {
            if (!response.has("tls_ca")) return new Update(List.of(), List.of());
            Json field = response.object("tls_ca");
            return new Update(List.of(Builder.fingerprint(field.text("current"))),
                    field.list("retired", String.class).stream().map(Builder::fingerprint).toList());
        }
    }

    /** The CAs for the next connection. */
    Tls trusted(State s) {
        if (!hasFingerprints() || !isSetting(s.learnedCa.list("setting", String.class))) return setting;
        return new Tls(s.learnedCa.list("trusted", String.class), List.of());
    }

    /** Takes a verified response. This also drops what was learned for another setting. */
    void learn(State s, Json response) {
        Update update = Update.of(response);
        change(s, update.current, update.retired);
    }

    /** Trusts the operator's setting again, because the server may have been restored from an older backup. */
    void restore(State s) {
        change(s, setting.fingerprints(), List.of());
    }

    private void change(State s, List<String> added, List<String> removed) {
        if (!hasFingerprints()) return;
        var trusted = new LinkedHashSet<>(trusted(s).fingerprints());
        trusted.removeAll(removed);
        trusted.addAll(added);
        List<String> result = List.copyOf(trusted);
        s.learnedCa = isSetting(result) ? Json.EMPTY : Json.of("setting", setting.fingerprints(), "trusted", result);
    }

    /** Certificates in PEM are the operator's to replace. */
    private boolean hasFingerprints() {
        return !setting.fingerprints().isEmpty();
    }

    private boolean isSetting(List<String> fingerprints) {
        return Set.copyOf(fingerprints).equals(Set.copyOf(setting.fingerprints()));
    }
}
