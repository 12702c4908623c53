//! The rules of older data versions. Until an upgrade is finished, a new node must decide exactly as the old nodes do,
//! and a log is replayed with the rules under which it was written. So these functions never change. Each file has the
//! rules that the next version has replaced, and each present rule calls its old one at one gate at its top.

pub(crate) mod sentence_erasure;
pub(crate) mod sentences;
pub(crate) mod upgrades;
pub(crate) mod version_1;
pub(crate) mod version_11;
pub(crate) mod version_3;
pub(crate) mod version_4;
pub(crate) mod version_5;
pub(crate) mod version_6;
pub(crate) mod version_7;
pub(crate) mod version_8;
pub(crate) mod version_9;
pub(crate) mod wrappers;
