//! The statuses of servers and invitations. Rows have them as texts.

/// Whether central accepts a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServerStatus {
    Active,
    /// It has not synchronized for too long, and is refused.
    Silent,
    /// Another copy of it was refused, so an operator must choose.
    Contested,
    Revoked,
}

impl ServerStatus {
    pub const ALL: [Self; 4] = [Self::Active, Self::Silent, Self::Contested, Self::Revoked];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Silent => "silent",
            Self::Contested => "contested",
            Self::Revoked => "revoked",
        }
    }
}

/// Whether a server can still register with an invitation, or waits for approval without one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegistrationStatus {
    Waiting,
    Open,
    Used,
    Expired,
}

impl RegistrationStatus {
    pub const ALL: [Self; 4] = [Self::Waiting, Self::Open, Self::Used, Self::Expired];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Waiting => "waits",
            Self::Open => "open",
            Self::Used => "used",
            Self::Expired => "over",
        }
    }
}
