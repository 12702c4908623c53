//! The vendor's rules for the use of a license. Central stores and sends them as JSON, with the names that they have here.

use super::*;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Policy {
    pub over_use: OverUse,
    /// The license is a floating seat, which is free again when its holder was silent this long. 0: it is not.
    pub lease_seconds: u64,
    pub copies: Copies,
    /// Data for products, which they receive in the signed answer: for example, the edition.
    pub attributes: BTreeMap<String, String>,
}

/// What happens when products ask for more licenses than there are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OverUse {
    /// They receive them, and are Out of Compliance.
    #[default]
    Allow,
    /// The same, up to this percentage of the purchased quantity.
    Tolerate(u64),
    /// They receive nothing more, and keep what they have.
    Refuse,
}

/// What happens when two copies of one product instance run. There is always an alert.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Copies {
    #[default]
    Warn,
    /// The license is counted twice.
    CountBoth,
    /// The instance is removed.
    RegisterAgain,
}

impl Policy {
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The rules that differ from the default, as text.
    #[must_use]
    pub fn in_words(&self) -> Vec<String> {
        let Self { over_use, lease_seconds, copies, attributes } = self;
        let rules = [
            (*over_use != OverUse::Allow).then(|| format!("over-use: {over_use}")),
            (*lease_seconds > 0).then(|| format!("lease: {lease_seconds} s")),
            (*copies != Copies::Warn).then(|| format!("copies: {copies}")),
        ];
        rules.into_iter().flatten().chain(attributes.iter().map(|(name, value)| format!("{name}={value}"))).collect()
    }
}

impl fmt::Display for OverUse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Allow => f.pad("allow"),
            Self::Tolerate(percent) => write!(f, "tolerate {percent} %"),
            Self::Refuse => f.pad("refuse"),
        }
    }
}

impl std::str::FromStr for OverUse {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let percent = |text: &str| text.trim_start_matches("tolerate").strip_suffix('%')?.trim().parse().ok();
        match text.trim() {
            "allow" => Ok(Self::Allow),
            "refuse" => Ok(Self::Refuse),
            text => percent(text).map(Self::Tolerate).ok_or("over-use is allow, refuse, or a percentage such as 10%"),
        }
    }
}

impl Copies {
    pub const ALL: [Self; 3] = [Self::Warn, Self::CountBoth, Self::RegisterAgain];
}

impl std::str::FromStr for Copies {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.into_iter().find(|rule| rule.as_str() == text);
        found.ok_or("the rule for copies is warn, count-both or register-again")
    }
}
