//! Old licenses that central converts to entitlements. Synchronizations carry the questions and the answers.

use crate::basics::{AccountId, Digest32, MAX_NAME, Millis};
use crate::state::State;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conversion {
    pub account: AccountId,
    /// SHA-256 of the old license.
    pub old: Digest32,
    /// The serial number, or the name of the file.
    pub name: String,
    pub changed: Millis,
    pub verdict: Verdict,
}

/// What central says about an old license. It uses these names in JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub status: ConversionStatus,
    /// What it becomes, or why not.
    pub detail: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConversionStatus {
    /// Central has not said yet what it becomes.
    #[default]
    Checking,
    Ready,
    /// An administrator has confirmed it, and central has not answered yet.
    Converting,
    Converted,
    AlreadyConverted,
    Refused,
}

impl ConversionStatus {
    /// If it waits for central: whether central must convert it, or only check it.
    #[must_use]
    pub const fn question(self) -> Option<bool> {
        match self {
            Self::Checking => Some(false),
            Self::Converting => Some(true),
            _ => None,
        }
    }
}

/// The name of an old license that is this text, which can have many lines.
#[must_use]
pub fn short_name(text: &str) -> String {
    let line = text.trim().replace(char::is_control, " ");
    line[..line.floor_char_boundary(MAX_NAME)].trim().to_owned()
}

impl State {
    pub fn conversions(&self, account: AccountId) -> impl Iterator<Item = &Conversion> {
        self.conversions.range((account, [0; 32])..=(account, [u8::MAX; 32])).map(|(_, conversion)| &**conversion)
    }

    #[must_use]
    pub fn conversion(&self, account: AccountId, old: &Digest32) -> Option<&Conversion> {
        self.conversions.row(&(account, *old))
    }
}
