//! The errors that products receive: a stable code, an HTTP status, and a sentence that says what to do.

use license::Reason;
use net::ProblemType;

/// Every error of the protocol. [`Code::as_str`] is stable, the sentences are not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Code {
    MalformedRequest,
    UnsupportedProtocol,
    NotUnderstood,
    RenewalRefused,
    BodyTooLarge,
    WrongPath,
    WrongMethod,
    BadSignature,
    WrongKey,
    ClockSkew,
    TooManyRequests,
    Standby,
    Unavailable,
    OutcomeUnknown,
    AccountNotReady,
    Internal,
    /// The license store refused a command.
    Refused(Reason),
}

impl Code {
    /// The stable name that programs use.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        self.row().0
    }

    #[must_use]
    pub const fn status(self) -> u16 {
        self.row().1
    }

    const fn row(self) -> ProblemType<'static> {
        match self {
            Self::MalformedRequest => ("malformed-request", 400, "The request is malformed"),
            Self::UnsupportedProtocol => ("unsupported-protocol", 400, "The protocol version is not supported"),
            Self::NotUnderstood => ("not-understood", 400, "The request needs a newer server"),
            Self::RenewalRefused => ("renewal-refused", 409, "The seats were not renewed"),
            Self::BodyTooLarge => ("body-too-large", 413, "The request body is too large"),
            Self::WrongPath => ("wrong-path", 404, "Nothing is served at this path"),
            Self::WrongMethod => ("wrong-method", 405, "This path takes POST only"),
            Self::BadSignature => ("bad-signature", 403, "The signature does not match the request"),
            Self::WrongKey => ("wrong-key", 403, "The key is not the instance's key"),
            Self::ClockSkew => ("clock-skew", 403, "The product's clock is off"),
            Self::TooManyRequests => ("too-many-requests", 429, "Too many requests"),
            Self::Standby => ("standby", 503, "This node is Standby"),
            Self::Unavailable => ("unavailable", 503, "This node does not serve licenses"),
            Self::OutcomeUnknown => ("outcome-unknown", 503, "The outcome is unknown"),
            Self::AccountNotReady => ("account-not-ready", 503, "The account cannot answer yet"),
            Self::Internal => ("internal", 500, "The server failed"),
            Self::Refused(reason) => Self::reason_row(reason),
        }
    }

    const fn reason_row(reason: Reason) -> ProblemType<'static> {
        match reason {
            Reason::Invalid => ("invalid", 400, "A value is not allowed"),
            Reason::NotFound => ("not-found", 404, "Not found"),
            Reason::Exists => ("exists", 409, "It exists already"),
            Reason::State => ("state", 409, "The state does not allow it"),
            Reason::NotEmpty => ("not-empty", 409, "It is still in use"),
            Reason::Limit => ("limit", 422, "A limit is reached"),
            Reason::TokenUnknown => ("token-unknown", 403, "The registration token is unknown"),
            Reason::TokenExpired => ("token-expired", 403, "The registration token has expired"),
            Reason::TokenExhausted => ("token-exhausted", 403, "The registration token is used up"),
            Reason::DeviceRegistered => ("device-registered", 403, "The device is registered with another key"),
            Reason::TokenRevoked => ("token-revoked", 403, "The registration token is revoked"),
            Reason::AccountInactive => ("account-inactive", 403, "The account is not active"),
            Reason::LicenseUnknown => ("license-unknown", 422, "A license is unknown"),
            Reason::ExportControlled => ("export-controlled", 403, "Export-controlled functionality is not allowed"),
            Reason::InstanceUnknown => ("instance-unknown", 404, "The product instance is unknown"),
            Reason::StaleRequest { .. } => ("stale-request", 409, "The request number is stale"),
            Reason::RequestMismatch { .. } => {
                ("request-mismatch", 409, "The request number was used for another request")
            }
            Reason::CertificateExpired => ("certificate-expired", 403, "The ID certificate has expired"),
            Reason::NotInitialized => ("not-initialized", 503, "The server is not initialised"),
            Reason::RequestIdReused => ("idempotency-key-reused", 422, "The request id was used for another request"),
            Reason::Changed => ("changed", 412, "It was changed in the meantime"),
        }
    }
}

impl From<Code> for ProblemType<'_> {
    fn from(code: Code) -> Self {
        code.row()
    }
}
