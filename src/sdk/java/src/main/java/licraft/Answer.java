package licraft;

import static licraft.Failure.require;

import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.cert.X509Certificate;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import licraft.Crypto.Jws;

/** A verified answer, or an unsigned error. Only the word of an answer signer has more than a body. */
record Answer(Json body, List<String> chain, String account, Jws jws, Map<String, Proof> proofs) {
    static final List<String> CAN = List.of("addresses", "borrow", "chain", "proof", "reports", "seats");
    private static final Map<String, String> EXPECTED = Map.of("register", "registered", "authorize", "authorized",
            "renew-authorization", "authorized", "renew-id", "id-renewed", "deregister", "deregistered",
            "report", "reported", "time", "time");
    private static final String COMMON_MEMBERS =
            "type protocol request time can must_understand ignored tls_ca addresses generation cluster";
    private static final Map<String, String> MEMBERS = Map.of(
            "registered", "instance number repeated account virtual_account export_controlled certificate",
            "authorized", "instance number account virtual_account export_controlled status licenses refused "
                    + "authorized next_contact expires enforce_from link seat_key place by_run",
            "id-renewed", "instance number certificate",
            "deregistered", "instance number",
            "reported", "account virtual_account acknowledged waiting next_report meters",
            "refused", "code title status detail number",
            "time", "");

    private Answer(Json body) {
        this(body, List.of(), null, null, Map.of());
    }

    /** What must be known about a request to take its answer. For a file, it is stored. */
    static Json stub(Jws request) {
        Json body = request.payload();
        List<Json> records = body.objects("records");
        return Json.of("hash", request.payloadHash(), "type", body.text("type"),
                "with_token", body.has("token") || body.has("token_hash"),
                "carries", body.has("authorize") ? true : null,
                "last", records.isEmpty() ? 0 : records.get(records.size() - 1).number("sequence"));
    }

    static Answer problem(Json problem) {
        Json body = Json.of("type", "refused", "code", problem.text("code"), "detail", problem.text("detail", null));
        return new Answer(body);
    }

    static Answer verifyRenewal(Jws jws, Json stub, String key) throws Failure {
        require(jws.header().is("typ", "licraft-renewed+jws") && jws.header().is("alg", "HS256"),
                "the renewal has a wrong header");
        require(MessageDigest.isEqual(jws.signature(), Crypto.mac(key, jws.signedBytes())),
                "the renewal has a wrong MAC");
        Json body = jws.payload();
        require(body.is("request", stub.text("hash")) && body.is("type", "seats-renewed"),
                "the renewal is for another request");
        require(body.number("place", 0) >= 0 && body.number("pause_ms", 0) >= 0, "the renewal has a wrong place");
        require(Idleness.reclaims(body, 0).stream().allMatch(one -> one.idleSince() <= 0), "an idle time is negative");
        return new Answer(body);
    }

    /** The steps of "Verifying a response". The root is null before the first use. */
    static Answer verify(Jws jws, Json stub, State s, String root) throws Failure, GeneralSecurityException {
        Answer answer = authenticate(jws, s, root);
        Json body = answer.body;
        require(s.account == null || s.account.equals(answer.account) || stub.is("with_token", true),
                "the answer comes from another account");
        require(body.is("request", stub.text("hash")), "the answer is for another request");
        require(body.is("type", "refused") || body.is("type", EXPECTED.get(stub.text("type"))),
                "the type of the answer does not fit the request");
        checkContent(body, s);
        return answer;
    }

    /** Checks who has signed an answer and its proofs. */
    static Answer authenticate(Jws jws, State s, String root) throws Failure, GeneralSecurityException {
        Json header = jws.header();
        require(header.is("typ", "licraft-answer+jws"), "the answer has a wrong typ");
        Json body = jws.payload();
        Json envelope = jws.json().with("proofs", null);
        if (body.is("type", "registered")) envelope = envelope.with("authorized", null);
        require(envelope.size() == 3 && header.size() == (header.has("x5c") ? 4 : 3),
                "the envelope of the answer has wrong members");
        List<String> chain = header.has("x5c") ? header.list("x5c", String.class) : s.chain;
        require(chain.size() >= 2 && chain.size() <= 5, "the answer has no usable chain of certificates");
        List<X509Certificate> path = chain.stream().map(Crypto::certificate).toList();
        require(header.is("kid", Crypto.fingerprint(path.get(0))), "the kid of the answer is not that of its signer");
        if (root != null && !root.equals(rootOf(chain))) {
            var kind = root.equals(s.root) ? Failure.Kind.NO_ANSWER : Failure.Kind.UNTRUSTED;
            throw new Failure(kind, "the answer leads to another vendor root", null);
        }
        Chain.check(path, new Date(Math.max(body.number("time"), s.newest)));
        String account = Chain.account(path.get(1));
        require(jws.signedBy(path.get(0)), "the answer has a wrong signature or alg");
        X509Certificate anchor = path.get(path.size() - 1);
        var proofs = Proof.verifyAll(jws.json().object("proofs"), body.objects("licenses"), anchor, account);
        return new Answer(body, chain, account, jws, proofs);
    }

    static String rootOf(List<String> chain) {
        return Crypto.fingerprint(Crypto.certificate(chain.get(chain.size() - 1)));
    }

    /** Reads each member that is used later. So an answer that would throw is never stored. */
    private static void checkContent(Json body, State s) throws Failure {
        String type = body.text("type");
        var known = List.of((COMMON_MEMBERS + " " + MEMBERS.get(type)).split(" "));
        for (String part : body.list("must_understand", String.class)) {
            require(CAN.contains(part) || known.contains(part), "the answer needs a newer product that knows " + part);
        }
        require(body.is("protocol", 1L), "the answer has another version of the protocol");
        for (String name : known) {
            switch (name) {
                case "instance", "account", "virtual_account", "code" -> body.text(name);
                case "link", "detail", "cluster" -> body.text(name, null);
                case "next_contact", "expires", "next_report" -> body.number(name);
                case "number", "enforce_from", "place", "generation" -> body.number(name, 0);
                case "ignored", "addresses", "by_run" -> body.list(name, String.class);
                case "tls_ca" -> LearnedCa.Update.of(body);
                case "acknowledged" -> body.list(name, Long.class);
                case "licenses" -> body.objects(name).forEach(Verdict::checkMembers);
                case "refused" -> body.objects(name).forEach(Status.Refusal::of);
                case "meters" -> body.objects(name).forEach(Status.Meter::of);
                case "seat_key" -> require(!body.has(name) || Crypto.decode(body.text(name)).length == 32,
                        "the seat key has a wrong length");
                case "certificate" -> require(s.nextKey().is("public",
                        Crypto.encode(Crypto.certificate(body.text(name)).getPublicKey().getEncoded())),
                        "the ID certificate is for another key");
                default -> {}
            }
        }
    }

    boolean signed() {
        return account != null;
    }

    boolean refused() {
        return body.is("type", "refused");
    }

    boolean refused(String code) {
        return refused() && body.is("code", code);
    }

    boolean wrongNumber() {
        return refused("stale-request") || refused("request-mismatch");
    }

    /** An error in the words of the outage message. */
    String summary() {
        return body.text("code") + ": " + body.text("detail", "try later");
    }

    LicenseException exception() {
        String code = body.text("code");
        String advice = switch (code) {
            case "wrong-key", "instance-unknown", "certificate-expired" -> " Register again with a token.";
            case "stale-request", "request-mismatch" -> " Make the request again.";
            default -> "";
        };
        String detail = body.text("detail", code);
        String message = "The server has refused the request: " + detail + (detail.endsWith(".") ? "" : ".") + advice;
        return LicenseException.denied(code, message, signed() ? DenialCause.of(code, null) : Optional.empty());
    }
}
