namespace Licraft;

/// <summary>A failed call of an agent or a checkout. The message is meant for the product's user.</summary>
/// <param name="code">The value of <see cref="Code"/>.</param>
/// <param name="message">What has failed, and what to do.</param>
public class LicraftException(string code, string message) : Exception(message)
{
    /// <summary>The stable error code of the server or the agent, such as <c>unreachable</c>.</summary>
    public string Code { get; } = code;

    /// <summary>
    /// Whether the product has no connection string yet, so that it should ask its user for one. The code is
    /// <c>invalid</c>.
    /// </summary>
    public bool NeedsConnection { get; internal init; }

    internal static LicraftException Create(string code, string message, DenialCause? cause) => code switch
    {
        _ when cause is not null || IsDenial(code) => new LicenseDeniedException(code, message, cause),
        "unreachable" => new ServerUnreachableException(code, message),
        "untrusted" => new UntrustedServerException(code, message),
        "storage" or "locked" => new StateDirectoryException(code, message),
        _ when IsAboutRegistration(code) => new RegistrationException(code, message),
        _ => new LicraftException(code, message),
    };

    private static bool IsDenial(string code) => code
        is "already-borrowed"
        or "denied-by-rule"
        or "export-controlled"
        or "file-expired"
        or "file-insufficient"
        or "file-other-machine"
        or "file-unusable"
        or "license-unknown"
        or "not-a-seat"
        or "not-borrowable"
        or "not-enough-licenses"
        or "not-granted"
        or "queued"
        or "seat-freed"
        or "seat-held-by-copy"
        or "seat-reclaimed"
        or "seats-recovering"
        or "seats-unsupported"
        or "user-capped"
        or "user-missing"
        or "version-not-allowed"
        or "wait-cancelled";

    private static bool IsAboutRegistration(string code) =>
        code.StartsWith("token-", StringComparison.Ordinal)
        || code is "certificate-expired" or "device-registered" or "instance-unknown" or "unregistered" or "wrong-key";
}

/// <summary>A license that a checkout needs is denied.</summary>
/// <param name="code">The code of the denial, such as <c>not-enough-licenses</c>.</param>
/// <param name="message">Which license is denied, and why.</param>
/// <param name="cause">The value of <see cref="Cause"/>.</param>
public sealed class LicenseDeniedException(string code, string message, DenialCause? cause)
    : LicraftException(code, message)
{
    /// <summary>Why too few licenses are available; null if the code says it all.</summary>
    public DenialCause? Cause { get; } = cause;
}

/// <summary>No server has responded in time. The product keeps its licenses, and the call is safe to repeat.</summary>
/// <inheritdoc cref="LicraftException(string, string)" path="/param"/>
public sealed class ServerUnreachableException(string code, string message) : LicraftException(code, message);

/// <summary>The URL, CA, vendor root or proxy password does not match the server. Waiting does not help.</summary>
/// <inheritdoc cref="LicraftException(string, string)" path="/param"/>
public sealed class UntrustedServerException(string code, string message) : LicraftException(code, message);

/// <summary>The product is not registered, or the server rejects its token or registration. Ask the operator.</summary>
/// <inheritdoc cref="LicraftException(string, string)" path="/param"/>
public sealed class RegistrationException(string code, string message) : LicraftException(code, message);

/// <summary>The state directory cannot be read or written, or another process cannot share it.</summary>
/// <inheritdoc cref="LicraftException(string, string)" path="/param"/>
public sealed class StateDirectoryException(string code, string message) : LicraftException(code, message);

/// <summary>Why a product gets too few licenses. Later versions can add values.</summary>
public enum DenialCause
{
    /// <summary>Any other cause, including those that this version does not know.</summary>
    Other,

    /// <summary>The term has ended or was cancelled.</summary>
    Expired,

    /// <summary>The vendor has suspended the license.</summary>
    Suspended,

    /// <summary>The customer never had the license.</summary>
    NotPurchased,

    /// <summary>All licenses are in use, reserved, held back or awaited.</summary>
    Busy,
}
