package licraft;

import java.net.Socket;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateException;
import java.security.cert.PKIXBuilderParameters;
import java.security.cert.TrustAnchor;
import java.security.cert.X509Certificate;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Date;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.CertPathTrustManagerParameters;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;
import javax.security.auth.x500.X500Principal;

/** The TLS authorities. The JDK checks the chain and the name. The dates are checked at the time of the agent. */
record Tls(List<String> fingerprints, List<X509Certificate> certificates) {
    private static final int DNS_NAME = 2;
    private static final int IP_ADDRESS = 7;

    /** Whether the alternative names of a certificate, which can be null, have this host letter for letter. */
    static boolean listsExactly(Collection<List<?>> names, String host) {
        boolean isAddress = host.contains(":") || host.matches("[0-9.]+");
        return names != null && names.contains(List.of(isAddress ? IP_ADDRESS : DNS_NAME, host));
    }

    /**
     * The JDK loads all public CAs for its check of the name, which slows down the first checkout. So it gets only the
     * cases that need its rules, such as wildcards and mismatches.
     */
    private static void skipNameCheckIfListed(X509Certificate leaf, SSLSocket socket) throws CertificateException {
        if (!listsExactly(leaf.getSubjectAlternativeNames(), socket.getHandshakeSession().getPeerHost())) return;
        var parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("");
        socket.setSSLParameters(parameters);
    }

    /**
     * The paths from the leaf to a trusted certificate, shortest first. A chain can lead to several CAs. The search of
     * the JDK does not fit: it needs one date for all paths, and by default it ends after five CAs.
     */
    private List<List<X509Certificate>> paths(X509Certificate[] chain) {
        // Each certificate extends only one path, which limits the work that a server can cause.
        var unused = new ArrayList<>(certificates);
        unused.addAll(List.of(chain).subList(1, chain.length));
        var incomplete = new ArrayDeque<List<X509Certificate>>();
        incomplete.add(List.of(chain[0]));
        var complete = new ArrayList<List<X509Certificate>>();
        while (!incomplete.isEmpty()) {
            List<X509Certificate> path = incomplete.remove();
            X509Certificate last = path.get(path.size() - 1);
            if (certificates.contains(last) || fingerprints.contains(Crypto.fingerprint(last))) {
                complete.add(path);
                continue;
            }
            for (var issuer : List.copyOf(unused)) {
                if (!hasIssued(issuer, last)) continue;
                unused.remove(issuer);
                var longer = new ArrayList<>(path);
                longer.add(issuer);
                incomplete.add(longer);
            }
        }
        return complete;
    }

    private static boolean hasIssued(X509Certificate issuer, X509Certificate certificate) {
        if (!issuer.getSubjectX500Principal().equals(certificate.getIssuerX500Principal())) return false;
        try {
            certificate.verify(issuer.getPublicKey());
            return true;
        } catch (GeneralSecurityException e) {
            return false; // Another CA has the same name.
        }
    }

    /** The check of the JDK, for a path that ends with its anchor. */
    private static void validate(List<X509Certificate> path, long at, String type, SSLSocket socket)
            throws GeneralSecurityException {
        var parameters = new PKIXBuilderParameters(Set.of(new TrustAnchor(path.get(path.size() - 1), null)), null);
        parameters.setRevocationEnabled(false);
        parameters.setDate(new Date(at));
        var factory = TrustManagerFactory.getInstance("PKIX");
        factory.init(new CertPathTrustManagerParameters(parameters));
        skipNameCheckIfListed(path.get(0), socket);
        var manager = (X509ExtendedTrustManager) factory.getTrustManagers()[0];
        manager.checkServerTrusted(path.toArray(new X509Certificate[0]), type, socket);
    }

    /** The issuer tells the user what is in the way. */
    private static Failure foreign(X509Certificate leaf, SSLSocket socket) {
        return new Failure(Failure.Kind.FOREIGN_CERTIFICATE, "its certificate was issued by \""
                + shortName(leaf.getIssuerX500Principal()) + "\", and not by the CA in the connection string. Log in if"
                + " this network has a portal. If it inspects TLS, ask the network team to exempt "
                + socket.getHandshakeSession().getPeerHost()
                + ". If the server was replaced, ask for its connection string", null);
    }

    /** The common name, or else the organization. A stranger has chosen it, so it is cut to one short line. */
    static String shortName(X500Principal issuer) {
        for (String type : List.of("CN", "O")) {
            // In the form of RFC 2253, a backslash escapes a separator.
            String field = "(?:^|(?<!\\\\)[,+])" + type + "=((?:[^,+\\\\]|\\\\.){1," + Limits.MAX_TEXT + "})";
            Matcher part = Pattern.compile(field).matcher(issuer.getName());
            if (part.find()) return part.group(1).replaceAll("\\\\(.)", "$1").replaceAll("\\p{Cc}", "");
        }
        return "";
    }

    /** The check of one connection. */
    final class Check extends X509ExtendedTrustManager {
        private final long time;
        private final boolean forTime;
        // The period in which the path is valid. It is empty until the path has passed all other checks.
        private volatile long validFrom = Long.MAX_VALUE;
        private volatile long validTo = Long.MIN_VALUE;

        Check(long time, boolean forTime) {
            this.time = time;
            this.forTime = forTime;
        }

        /** Each connection needs its own factory. A resumed handshake would skip the check. */
        SSLSocketFactory factory() {
            try {
                var context = SSLContext.getInstance("TLS");
                context.init(new KeyManager[0], new TrustManager[] {this}, null);
                return context.getSocketFactory();
            } catch (GeneralSecurityException e) {
                throw new IllegalStateException(
                        "Cannot set up TLS: " + e + ". Check the security providers of Java.", e);
            }
        }

        /** Whether a new connection with the same chain would pass at this time. Only its dates depend on the time. */
        boolean passesAt(long at) {
            return validFrom <= at && at <= validTo;
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket)
                throws CertificateException {
            List<List<X509Certificate>> paths = paths(chain);
            if (paths.isEmpty()) throw new CertificateException(foreign(chain[0], (SSLSocket) socket));
            GeneralSecurityException refusal = null;
            Failure wrongDates = null;
            for (var path : paths) {
                long from = Long.MIN_VALUE;
                long to = Long.MAX_VALUE;
                for (var certificate : chain) {
                    if (!path.contains(certificate)) continue;
                    from = Math.max(from, certificate.getNotBefore().getTime());
                    to = Math.min(to, certificate.getNotAfter().getTime());
                }
                try {
                    // First all but the dates: asking for the time cannot repair a wrong name or issuer.
                    validate(path, Math.min(from, to), type, (SSLSocket) socket);
                } catch (GeneralSecurityException e) {
                    refusal = e;
                    continue;
                }
                validFrom = from;
                validTo = to;
                long at = forTime ? Math.max(from, time) : time;
                if (passesAt(at)) return;
                wrongDates = new Failure(Failure.Kind.TLS_DATES, "the TLS certificate is valid from "
                        + new Date(from) + " to " + new Date(to) + ", but the time is " + new Date(at), null);
            }
            if (wrongDates != null) throw new CertificateException(wrongDates);
            throw new CertificateException(new Failure(Failure.Kind.UNTRUSTED,
                    "the TLS certificate is refused: " + refusal.getMessage(), refusal));
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
            throw new CertificateException("this trust manager is only for the socket of a client");
        }

        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine e) throws CertificateException {
            checkServerTrusted(chain, type);
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
            checkServerTrusted(chain, type);
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type, Socket s) throws CertificateException {
            checkServerTrusted(chain, type);
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine e) throws CertificateException {
            checkServerTrusted(chain, type);
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return new X509Certificate[0];
        }
    }
}
