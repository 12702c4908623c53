//! The rules that data version 7 has replaced.

use super::version_7;
use crate::state::Overrides;

/// The grace period belongs to the holders, and the pool offers nothing after its terms.
pub const RULES: Overrides = Overrides { graced_after: Some(|| 0), ..version_7::RULES };
