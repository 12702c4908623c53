//! The rules of older data versions.

pub(crate) mod version_4;
pub(crate) mod version_6;
