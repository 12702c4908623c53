//! The options `--account`, `--virtual-account` and `--search`, which several commands share.

use proto::admin::VirtualAccountRef;

/// An account and a virtual account.
#[derive(clap::Args, Debug)]
pub struct Place {
    /// Name or id:ID of the account; only needed if several could be meant.
    #[arg(long, value_name = "ACCOUNT")]
    account: Option<String>,
    /// Name or id:ID of the virtual account.
    #[arg(long, value_name = "VIRTUAL_ACCOUNT")]
    virtual_account: Option<String>,
}

impl From<Place> for VirtualAccountRef {
    fn from(place: Place) -> Self {
        Self { account: place.account.unwrap_or_default(), virtual_account: place.virtual_account.unwrap_or_default() }
    }
}

/// The search text for a list.
#[derive(clap::Args, Debug)]
pub struct Search {
    /// Only rows that contain this text (case-insensitive).
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    pub search: String,
}
