//! The rules of older data versions.

pub(crate) mod upgrades;
pub(crate) mod version_1;
pub(crate) mod version_3;
pub(crate) mod version_4;
pub(crate) mod version_5;
pub(crate) mod version_6;
pub(crate) mod version_7;
pub(crate) mod version_8;
