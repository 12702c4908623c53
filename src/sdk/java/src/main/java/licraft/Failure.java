package licraft;

import java.net.SocketTimeoutException;
import java.net.URI;
import java.util.Objects;

/** One attempt has brought no usable answer. The kind decides how the round goes on. */
final class Failure extends Exception {
    private static final long serialVersionUID = 1;

    /** BUSY and SERVER_ERROR come from the active node. */
    enum Kind { NO_ANSWER, TIMEOUT, STALE_CONNECTION, TLS_DATES, UNTRUSTED, FOREIGN_CERTIFICATE, BUSY, SERVER_ERROR }

    final Kind kind;

    Failure(Kind kind, String message, Throwable cause) {
        super(message, cause);
        this.kind = kind;
    }

    /** Words an error of the network, or finds the failure that a check of TLS has wrapped in it. */
    static Failure of(Throwable error) {
        for (Throwable cause = error; cause != null; cause = cause.getCause()) {
            if (cause instanceof Failure failure) return failure;
            if (cause instanceof SocketTimeoutException) return timeout(error);
        }
        return new Failure(Kind.NO_ANSWER, Objects.requireNonNullElse(error.getMessage(), error.toString()), error);
    }

    static Failure timeout(Throwable cause) {
        return new Failure(Kind.TIMEOUT, "no answer in time", cause);
    }

    /** Whether the settings do not fit this address, so that waiting does not help. */
    boolean isMismatch(boolean hasReachedServer) {
        // If the settings have worked before, a hotel's portal is more likely than a wrong CA, and that passes.
        return kind == Kind.UNTRUSTED || kind == Kind.FOREIGN_CERTIFICATE && !hasReachedServer;
    }

    Failure through(URI proxy) {
        return new Failure(kind,
                "through the proxy " + proxy.getHost() + ":" + ProxyChoice.port(proxy) + ": " + getMessage(), this);
    }

    static void require(boolean condition, String otherwise) throws Failure {
        if (!condition) throw new Failure(Kind.NO_ANSWER, otherwise, null);
    }
}
