package licraft;

/** A call has failed. The message is for the operator, and {@link #code()} is for the program. */
public final class LicenseException extends Exception {
    private static final long serialVersionUID = 1;

    private final String code;

    LicenseException(String code, String message) {
        this(code, message, null);
    }

    LicenseException(String code, String message, Throwable cause) {
        super(message, cause);
        this.code = code;
    }

    static LicenseException closed() {
        return new LicenseException("closed", "The agent is closed. Open a new one.");
    }

    static LicenseException unregistered() {
        return new LicenseException("unregistered", "The product is not registered. Register it with a token.");
    }

    /** A stored failure, with the stack of the caller. */
    LicenseException again() {
        return new LicenseException(code, getMessage(), getCause());
    }

    /** Whether the same call can succeed later, without a change by anybody. */
    public boolean isTemporary() {
        return code.equals("unreachable");
    }

    /** A stable name: one of the server, such as {@code token-expired}, or one of the agent (see the README). */
    public String code() {
        return code;
    }

    /** The code that the agents for all languages have. {@link #code()} tells three kinds of {@code invalid} apart. */
    public String commonCode() {
        return switch (code) {
            case "open-request", "closed", "identity-changed" -> "invalid";
            default -> code;
        };
    }
}
