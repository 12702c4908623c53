//! What the last release does differently. Until an upgrade is finished, a new node must decide and store exactly as the
//! old nodes do, so this never changes. The first commit after a release moves it to [`crate::former`], or deletes it.
//! Only `sentence_erasure` stays, because converted data keeps its sentences.

pub(crate) mod options;
pub(crate) mod sentence_erasure;
pub(crate) mod version_11;
