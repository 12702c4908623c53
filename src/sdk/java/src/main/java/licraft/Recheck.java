package licraft;

import static licraft.Failure.require;

import java.security.GeneralSecurityException;
import java.util.List;
import java.util.Map;
import licraft.Builder.Settings;
import licraft.Crypto.Jws;

/** Checks the stored authorization when it is read, because anybody who can write the file could have changed it. */
final class Recheck {
    private Recheck() {}

    static void run(State s, Settings settings, long now, long wall) {
        boolean ask = s.returned && !s.claim.isReturned();
        try {
            String root = settings.root() == null ? s.root : settings.root();
            require(s.root == null || s.root.equals(root), "it is from another vendor root");
            if (!s.signed.isEmpty()) s.proofs = verify(s, root);
            s.ends = Verdict.nextEnd(s.verdicts(settings, now, wall), 0) != State.NEVER;
        } catch (Failure | GeneralSecurityException | IllegalArgumentException e) {
            Agent.warn("The stored authorization does not count: " + e.getMessage()
                    + ". The next answer of the server replaces it.");
            s.forgetAuthorization();
            s.registration = s.registration.with("export_controlled", null);
            ask = true;
        }
        s.askAgain |= ask && s.instance() != null;
    }

    /** Whether a process that starts must ask at once. After each read, processes would set each other off. */
    static boolean needsRequest(State s, Settings settings, long now, long wall) {
        boolean lacksProof = s.verdicts(settings, now, wall).stream().anyMatch(v -> v.stopped == Status.Reason.NOT_PROVEN);
        return s.instance() != null && (lacksProof || !s.told.equals(s.release(settings)));
    }

    private static Map<String, Proof> verify(State s, String root) throws Failure, GeneralSecurityException {
        // Without the newest time: an answer outlives the certificate of its signer.
        var known = new State(Json.of("chain", s.signed.list("chain", String.class)));
        Answer answer = Answer.authenticate(new Jws(s.signed.object("answer")), known, root);
        Json body = answer.body();
        String instance = s.signed.text("came_back_as", body.text("instance"));
        require(body.is("type", "authorized") && instance.equals(s.instance()) && answer.account().equals(s.account),
                "it is not for this instance");
        List<Json> granted = body.objects("licenses");
        require(s.authorization.with("licenses", null).equals(body.with("licenses", null, "seat_key", null))
                && s.licenses().stream().allMatch(kept -> granted.stream().anyMatch(signed -> within(kept, signed))),
                "it is not what the server has signed");
        return answer.proofs();
    }

    /** A count can be lower, because the product has given licenses back. */
    private static boolean within(Json kept, Json signed) {
        return kept.equals(signed.with("count", Math.min(kept.number("count"), signed.number("count"))));
    }
}
