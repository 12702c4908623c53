package licraft;

/** One attempt has brought no usable answer. The kind decides how the round goes on. */
final class Failure extends Exception {
    private static final long serialVersionUID = 1;

    /** BUSY and SERVER_ERROR come from the active node. */
    enum Kind { NO_ANSWER, TIMEOUT, STALE_CONNECTION, TLS_DATES, UNTRUSTED, BUSY, SERVER_ERROR }

    final Kind kind;

    Failure(Kind kind, String message, Throwable cause) {
        super(message, cause);
        this.kind = kind;
    }

    static void require(boolean condition, String otherwise) throws Failure {
        if (!condition) throw new Failure(Kind.NO_ANSWER, otherwise, null);
    }
}
