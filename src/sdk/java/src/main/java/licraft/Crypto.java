package licraft;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.ByteArrayInputStream;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPairGenerator;
import java.security.MessageDigest;
import java.security.Signature;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Arrays;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import java.util.function.UnaryOperator;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** Keys, hashes and encodings. A key of the product is Ed25519, kept as {private: PKCS#8, public: SPKI}. */
final class Crypto {
    private Crypto() {}

    private interface Operation<T> {
        T run() throws GeneralSecurityException;
    }

    private static <T> T use(String algorithm, Operation<T> operation) {
        try {
            return operation.run();
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(
                    algorithm + " has failed: " + e + ". Use a Java runtime with the module jdk.crypto.ec.", e);
        }
    }

    static String encode(byte[] bytes) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
    }

    static byte[] decode(String base64url) {
        return Base64.getUrlDecoder().decode(base64url);
    }

    static String base64(byte[] bytes) {
        return Base64.getEncoder().encodeToString(bytes);
    }

    /** SHA-256 in base64url. Fingerprints have this form inside the agent, too. */
    static String hash(byte[] bytes) {
        return encode(sha256(bytes));
    }

    static byte[] sha256(byte[] bytes) {
        return use("SHA-256", () -> MessageDigest.getInstance("SHA-256").digest(bytes));
    }

    static String fingerprint(X509Certificate certificate) {
        return hash(use("X.509", certificate::getEncoded));
    }

    static String base64(X509Certificate certificate) {
        return base64(use("X.509", certificate::getEncoded));
    }

    static X509Certificate certificate(String base64) {
        try {
            // Only this method of the factory reuses its results, and a certificate remembers its verified signature.
            // That saves most of the work for a chain that comes again.
            var der = new ByteArrayInputStream(Base64.getDecoder().decode(base64));
            return (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(der);
        } catch (CertificateException e) {
            throw new IllegalArgumentException("a certificate is not valid X.509: " + e.getMessage(), e);
        }
    }

    static List<X509Certificate> certificates(byte[] pemOrDer) {
        try {
            var all = CertificateFactory.getInstance("X.509").generateCertificates(new ByteArrayInputStream(pemOrDer));
            if (all.isEmpty()) throw new CertificateException("it is empty");
            return List.of(all.toArray(new X509Certificate[0]));
        } catch (CertificateException e) {
            throw new IllegalArgumentException("a certificate is not valid X.509: " + e.getMessage(), e);
        }
    }

    static Json newKey() {
        var pair = use("Ed25519", () -> KeyPairGenerator.getInstance("Ed25519").generateKeyPair());
        return Json.of("private", encode(pair.getPrivate().getEncoded()),
                "public", encode(pair.getPublic().getEncoded()));
    }

    static Json jwk(Json key) {
        byte[] point = Arrays.copyOfRange(decode(key.text("public")), 12, 44);
        return Json.of("kty", "OKP", "crv", "Ed25519", "x", encode(point));
    }

    /** Shows that the owner of this key wants the CSR of another one. */
    static Json proofOfKey(Json key, byte[] csr) {
        return Json.of("jwk", jwk(key), "signature", encode(sign(key, csr)));
    }

    static byte[] sign(Json key, byte[] data) {
        return use("Ed25519", () -> {
            var signature = Signature.getInstance("Ed25519");
            var encoded = new PKCS8EncodedKeySpec(decode(key.text("private")));
            signature.initSign(KeyFactory.getInstance("Ed25519").generatePrivate(encoded));
            signature.update(data);
            return signature.sign();
        });
    }

    /** PKCS#10 with an empty subject and no attributes. With Ed25519, all lengths in the DER are fixed. */
    static byte[] csr(Json key) {
        var hex = HexFormat.of();
        byte[] info = hex.parseHex("30330201003000" + hex.formatHex(decode(key.text("public"))) + "a000");
        return ByteBuffer.allocate(129).put(hex.parseHex("307f")).put(info)
                .put(hex.parseHex("300506032b6570034100")).put(sign(key, info)).array();
    }

    static byte[] mac(String key, byte[] data) {
        return use("HMAC", () -> {
            var mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(decode(key), "HmacSHA256"));
            return mac.doFinal(data);
        });
    }

    /** A JWS in the flattened JSON serialisation. */
    record Jws(Json json) {
        static Jws sign(Json header, Json payload, UnaryOperator<byte[]> signer) {
            var open = new Jws(Json.of("protected", encode(header.bytes()), "payload", encode(payload.bytes())));
            return new Jws(open.json.with("signature", encode(signer.apply(open.signedBytes()))));
        }

        static Jws ofCompact(String compact) {
            String[] parts = compact.split("\\.", 3);
            if (parts.length != 3) throw new IllegalArgumentException("it is no compact JWS");
            return new Jws(Json.of("protected", parts[0], "payload", parts[1], "signature", parts[2]));
        }

        byte[] signedBytes() {
            return (json.text("protected") + "." + json.text("payload")).getBytes(US_ASCII);
        }

        byte[] signature() {
            return decode(json.text("signature"));
        }

        boolean signedBy(X509Certificate signer) throws GeneralSecurityException {
            String alg = header().text("alg");
            if (!alg.equals("ES256") && !alg.equals("EdDSA")) return false;
            var verifier = Signature.getInstance(alg.equals("ES256") ? "SHA256withECDSAinP1363Format" : "Ed25519");
            verifier.initVerify(signer);
            verifier.update(signedBytes());
            return signature().length == 64 && verifier.verify(signature());
        }

        Json header() {
            return Json.parse(decode(json.text("protected")));
        }

        Json payload() {
            return Json.parse(decode(json.text("payload")));
        }

        String payloadHash() {
            return hash(decode(json.text("payload")));
        }
    }
}
