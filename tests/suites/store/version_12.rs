//! The pinned requests of data version 12: those of version 11, then the upgrade. While the version is open, add a request
//! for each new effect here.

use super::results::{Requests, pinned};
use super::version_6::Server;
use license::Command;

pub fn requests() -> Vec<Requests> {
    let mut server = Server::after(pinned(11).pop().unwrap());
    server.run(Command::UseDataVersion { version: 12 });
    assert_eq!(server.state.data_version(), 12);
    vec![server.requests]
}
