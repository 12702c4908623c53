package licraft;

import java.util.Optional;

/** A call has failed. The message is for the operator, and {@link #code()} is for the program. */
public final class LicenseException extends Exception {
    static final String ASK_FOR_CONNECTION = "Ask your license administrator for one, and enter it in the product or"
            + " set " + ConnectionString.VARIABLE + ".";
    private static final long serialVersionUID = 1;

    private final String code;
    private final DenialCause denialCause; // null unless a license is denied
    private final boolean needsConnection;
    private final boolean isRefusal;

    LicenseException(String code, String message) {
        this(code, message, null);
    }

    LicenseException(String code, String message, Throwable cause) {
        this(code, message, cause, null, false, false);
    }

    private LicenseException(String code, String message, Throwable cause, DenialCause denialCause,
            boolean needsConnection, boolean isRefusal) {
        super(message, cause);
        this.code = code;
        this.denialCause = denialCause;
        this.needsConnection = needsConnection;
        this.isRefusal = isRefusal;
    }

    static LicenseException denied(String code, String message, Optional<DenialCause> cause) {
        return new LicenseException(code, message, null, cause.orElse(null), false, true);
    }

    /** A checkout's denial. It is for the product's user, who can neither buy nor configure licenses. */
    static LicenseException deniedToUser(String code, String tag, String detail, Optional<DenialCause> cause) {
        String message = switch (cause.orElse(DenialCause.OTHER)) {
            case EXPIRED -> "The license for " + tag + " has expired. Ask your license administrator to renew it.";
            case SUSPENDED -> "The vendor has suspended the license for " + tag + ". Ask your license administrator.";
            case NOT_PURCHASED -> "Your organization has no license for " + tag + ". Ask your license administrator.";
            case BUSY -> "Too few licenses for " + tag
                    + " are free. Try again later, or ask your license administrator.";
            // These details name the license, and what to do.
            case OTHER -> detail;
        };
        return denied(code, message, cause);
    }

    static LicenseException noConnection(String message) {
        return new LicenseException("invalid", message, null, null, true, false);
    }

    /** Waiting does not help with these failures of the server's addresses. */
    static LicenseException mismatch(String failures, Failure last) {
        return new LicenseException("untrusted", "The settings do not fit the server: " + failures + ".", last);
    }

    static LicenseException closed() {
        return new LicenseException("closed", "The agent is closed. Open a new one.");
    }

    static LicenseException unregistered() {
        return new LicenseException("unregistered", "The product is not registered. Register it with a token.");
    }

    /** A stored failure, with the stack of the caller. */
    LicenseException again() {
        return new LicenseException(code, getMessage(), getCause(), denialCause, needsConnection, isRefusal);
    }

    /** Whether the server has refused the request, or a license is denied. Some codes are also the agent's own. */
    boolean isRefusal() {
        return isRefusal;
    }

    /** Whether the same call can succeed later, without a change by anybody. */
    public boolean isTemporary() {
        return code.equals("unreachable");
    }

    /** Whether the product has no connection string yet, and should ask its user for one. The code is "invalid". */
    public boolean needsConnection() {
        return needsConnection;
    }

    /** A stable name: one of the server, such as {@code token-expired}, or one of the agent (see the README). */
    public String code() {
        return code;
    }

    /** Why a license is denied. Empty for other failures, and as {@link Status.Refusal#cause()}. */
    public Optional<DenialCause> denialCause() {
        return Optional.ofNullable(denialCause);
    }

    /** The code that the agents for all languages have. {@link #code()} tells three kinds of {@code invalid} apart. */
    public String commonCode() {
        return switch (code) {
            case "open-request", "closed", "identity-changed" -> "invalid";
            default -> code;
        };
    }
}
