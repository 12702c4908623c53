package licraft;

import java.util.ArrayList;
import java.util.Comparator;
import licraft.Builder.Settings;

/** Several versions can share a state. Each license is judged by the version of a process that claims it. */
final class Releases {
    private Releases() {}

    /** The field "releases" of a request for these licenses, or null. */
    static Json of(Counts licenses, State s, Settings settings) {
        Json releases = Json.EMPTY;
        for (String tag : licenses.byTag().keySet()) {
            var claimants = new ArrayList<Json>();
            if (s.claim.licenses().has(tag)) claimants.add(settings.release());
            for (Processes.Peer peer : s.peers) {
                Json release = peer.description().object("release");
                if (peer.claim().licenses().has(tag) && !release.isEmpty()) claimants.add(release);
            }
            if (claimants.isEmpty()) continue;
            // One process that may run is enough, because the proof stops the others.
            if (claimants.size() > 1) claimants.sort(allowedAndOldestFirst(s.proofs.get(tag)));
            if (!claimants.get(0).equals(s.release(settings))) releases = releases.with(tag, claimants.get(0));
        }
        return releases.isEmpty() ? null : releases;
    }

    private static Comparator<Json> allowedAndOldestFirst(Proof proof) {
        return Comparator.comparing((Json release) -> isBarred(release, proof))
                .thenComparing(release -> release.text("release_date", ""));
    }

    private static boolean isBarred(Json release, Proof proof) {
        return proof != null && !proof.allows(release.text("software_version"), release.text("release_date", null));
    }
}
