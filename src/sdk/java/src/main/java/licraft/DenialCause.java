package licraft;

import java.util.Optional;

/** Why a product gets too few licenses. It refines the code of a denial. Later versions can add values. */
public enum DenialCause {
    /** The term has ended or was cancelled. */
    EXPIRED,
    /** The vendor has suspended the license. */
    SUSPENDED,
    /** The account never had a term of the license. */
    NOT_PURCHASED,
    /** The license is purchased, but all are in use, reserved, held back or awaited. */
    BUSY,
    /** Any other cause, including those that this agent does not know. */
    OTHER;

    /** Reads the cause that the server has sent with a code. It is null if the code has only one. */
    static Optional<DenialCause> of(String code, String sent) {
        if (code.equals("license-unknown")) return Optional.of(NOT_PURCHASED);
        if (code.equals("queued")) return Optional.of(BUSY);
        return Optional.ofNullable(sent).map(name -> switch (name) {
            case "expired" -> EXPIRED;
            case "suspended" -> SUSPENDED;
            case "not-purchased" -> NOT_PURCHASED;
            case "busy" -> BUSY;
            default -> OTHER;
        });
    }
}
