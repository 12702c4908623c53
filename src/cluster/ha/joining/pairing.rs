//! Pairing: a new node proves that it has the operator's code, and becomes a member (RFC 9266 channel binding).
//!
//! The new node accepts a TLS server only if its chain ends at the CA whose key hash is in the code. The server issues
//! a certificate only after it has received an HMAC over the TLS exporter, made with the secret of the code. So an
//! eavesdropper or a man in the middle learns nothing and cannot join.

use license::{Digest32, State};
use pki::pairing::PairingCode;
use pki::{PkiError, equal_secrets};
use proto::pairing::Proved;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The ALPN name of the pairing service.
pub const ALPN: &[u8] = b"licraft-pairing/1";
/// The label of the TLS exporter for the proofs.
pub const EXPORTER_LABEL: &[u8] = b"EXPORTER-licraft-pairing";
/// A code is valid for half an hour, or until the allowed number of nodes has joined.
pub const CODE_LIFE: Duration = Duration::from_secs(30 * 60);
/// The highest number of nodes for one code. A cluster with more than seven voters is only slower.
pub const MAX_NODES: u32 = 6;
/// Two data nodes and a witness.
const NORMAL_CLUSTER: usize = 3;

/// The pairing codes of this node. At most one is valid.
#[derive(Default)]
pub struct PairingCodes {
    open: Option<Open>,
}

struct Open {
    code: PairingCode,
    until: Instant,
    /// How many more nodes may join with it.
    places: u32,
    /// The keys with which the code may have been created. When the records no longer contain one of them, an excluded
    /// administrator or node may know the code.
    makers: BTreeSet<Digest32>,
}

impl Open {
    fn is_good(&self, state: &State) -> bool {
        Instant::now() < self.until && self.makers.is_subset(&makers(state))
    }
}

/// The keys of all nodes and admin identities, because each of them may create a code.
fn makers(state: &State) -> BTreeSet<Digest32> {
    let nodes = state.members().filter(|member| !member.is_retired()).map(|member| member.key_hash);
    nodes.chain(state.admin_identities().map(|identity| identity.key_hash)).collect()
}

/// Why a join is refused.
#[derive(Debug, thiserror::Error)]
pub enum PairingError {
    #[error("there is no valid pairing code; run `licraft ha invite` on the active node to create one")]
    Closed,
    #[error("the pairing code is wrong; check it for typing mistakes, and use the newest code")]
    WrongCode,
    #[error(
        "the server is not the cluster that created this code; check the address, and the code for typing mistakes"
    )]
    WrongCluster,
    #[error("{0}")]
    Connection(String),
    #[error(transparent)]
    Pki(#[from] PkiError),
}

impl PairingCodes {
    /// Creates a new code for this many nodes. An older code is no longer valid.
    pub fn open(&mut self, ca_key_hash: &[u8; 32], nodes: u32, state: &State) -> PairingCode {
        let code = PairingCode::generate(ca_key_hash);
        let until = Instant::now() + CODE_LIFE;
        self.open = Some(Open { code: code.clone(), until, places: nodes, makers: makers(state) });
        code
    }

    /// Whether there is a valid code.
    #[must_use]
    pub fn is_open(&self, state: &State) -> bool {
        self.allows_repeats(state) && self.open.as_ref().is_some_and(|open| open.places > 0)
    }

    /// Whether there is a code that is valid, or only used up.
    pub(crate) fn allows_repeats(&self, state: &State) -> bool {
        self.open.as_ref().is_some_and(|open| open.is_good(state))
    }

    /// The valid code, if the new node has proved that it knows it. Wrong proofs do not use up the code: 80 random bits
    /// cannot be guessed, but every client could send wrong proofs.
    ///
    /// # Errors
    /// When there is no valid code, or the proof is wrong.
    pub fn check(&self, request: &Proved, exporter: &[u8], state: &State) -> Result<PairingCode, PairingError> {
        if self.is_open(state) { self.check_repeat(request, exporter, state) } else { Err(PairingError::Closed) }
    }

    /// As [`Self::check`], for a node that already has its place.
    pub(crate) fn check_repeat(
        &self,
        request: &Proved,
        exporter: &[u8],
        state: &State,
    ) -> Result<PairingCode, PairingError> {
        let open = self.open.as_ref().filter(|open| open.is_good(state)).ok_or(PairingError::Closed)?;
        match is_proved(&open.code, JOIN, request, exporter) {
            true => Ok(open.code.clone()),
            false => Err(PairingError::WrongCode),
        }
    }

    /// Records that a node has joined with this code.
    pub fn used(&mut self, code: &PairingCode) {
        let Some(open) = self.open.as_mut().filter(|open| open.code == *code) else { return };
        open.places = open.places.saturating_sub(1);
    }
}

/// How many nodes are missing in a cluster with this many `members`. At least one, because the
/// operator wants to add one.
#[must_use]
pub fn lacking(members: usize) -> u32 {
    u32::try_from(NORMAL_CLUSTER.saturating_sub(members)).unwrap_or(MAX_NODES).max(1)
}

/// The purpose of a message. It is part of the proof, so that no message can be used for another purpose.
pub const JOIN: &str = "join";
pub const ADMIT: &str = "admit";

/// `message` with the proof that this side knows the code. The answer of the cluster also has a proof, because the key
/// that the code names is not enough.
#[must_use]
pub fn prove(code: &PairingCode, purpose: &str, message: &impl prost::Message, exporter: &[u8]) -> Proved {
    let message = message.encode_to_vec();
    let proof = code.proof(purpose, exporter, &message).to_vec();
    Proved { message: message.into(), proof: proof.into() }
}

/// Whether the other side knows the code.
#[must_use]
pub fn is_proved(code: &PairingCode, purpose: &str, proved: &Proved, exporter: &[u8]) -> bool {
    equal_secrets(&code.proof(purpose, exporter, &proved.message), &proved.proof)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::own_certificate::tests::{START, member, records};
    use license::Millis;
    use license::{Command, Role};
    use prost::Message;
    use proto::pairing::JoinRequest;
    use std::assert_matches;

    fn request(code: &PairingCode, exporter: &[u8]) -> Proved {
        prove(code, JOIN, &JoinRequest { name: "secondary-node".into(), ..Default::default() }, exporter)
    }

    #[test]
    fn a_code_works_once_for_each_node_that_it_is_for() {
        for nodes in [1, 2, MAX_NODES] {
            let mut codes = PairingCodes::default();
            let code = codes.open(&[1; 32], nodes, &State::default());
            let join = request(&code, b"channel");
            for _ in 0..nodes {
                // Wrong proofs of others do not block the code. On another connection, the same message proves nothing.
                for _ in 0..20 {
                    assert_matches!(codes.check(&join, b"another", &State::default()), Err(PairingError::WrongCode));
                }
                let proved = codes.check(&join, b"channel", &State::default()).unwrap();
                codes.used(&proved);
            }
            assert_matches!(codes.check(&join, b"channel", &State::default()), Err(PairingError::Closed));
        }
    }

    #[test]
    fn a_code_is_for_the_missing_nodes_of_a_normal_cluster() {
        assert_eq!([1, 2, 3, 5].map(lacking), [2, 1, 1, 1]);
    }

    #[test]
    fn a_relayed_or_changed_request_is_refused() {
        let mut codes = PairingCodes::default();
        let code = codes.open(&[1; 32], 1, &State::default());
        let join = request(&code, b"channel");
        codes.check(&join, b"another channel", &State::default()).unwrap_err();
        let other = JoinRequest { witness: true, ..Default::default() }.encode_to_vec();
        codes.check(&Proved { message: other.into(), ..join.clone() }, b"channel", &State::default()).unwrap_err();
        codes.check(&join, b"channel", &State::default()).unwrap();
    }

    #[test]
    fn a_new_code_closes_the_older_one() {
        let mut codes = PairingCodes::default();
        let old = codes.open(&[1; 32], 1, &State::default());
        let new = codes.open(&[1; 32], 1, &State::default());
        codes.check(&request(&old, b"c"), b"c", &State::default()).unwrap_err();
        codes.check(&request(&new, b"c"), b"c", &State::default()).unwrap();
    }

    #[test]
    fn a_code_ends_when_one_of_its_possible_makers_is_removed() {
        let (name, role, expires) = ("ops".to_owned(), Role::SystemAdministrator, START.plus(Millis::DAY));
        let identity = Command::CreateAdminIdentity { name: name.clone(), role, key_hash: [7; 32], expires };
        let before = [identity, member(2, "secondary-node", [2; 32])];
        let then = |command: Option<Command>| records(before.iter().cloned().chain(command));

        let mut codes = PairingCodes::default();
        let code = codes.open(&[1; 32], 1, &then(None));
        let join = request(&code, b"channel");
        let is_good = |state: &State| codes.check(&join, b"channel", state).is_ok() && codes.is_open(state);
        // An additional member does not end the code.
        assert!(is_good(&then(None)) && is_good(&then(Some(member(3, "witness", [3; 32])))));
        for end in [Command::RevokeAdminIdentity { name }, Command::RetireMember { node_id: 2 }] {
            assert!(!is_good(&then(Some(end.clone()))), "{end:?}");
        }
    }
}
