//! Files and values as people bring them: saved by Windows, sent by mail, pasted from a document.

pub mod certificates;
mod commands;
mod groups;
pub mod resave;
mod too_large;
mod whole;
mod worst;
