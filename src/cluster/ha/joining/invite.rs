//! Opens the cluster for new nodes: `ha invite`.

use super::pairing::{CODE_LIFE, MAX_NODES, PairingCodes, lacking};
use crate::commands::{commit, internal};
use crate::keys::sealing::settle_keys;
use crate::member::LocalMember;
use crate::observation::facts::whole_ms;
use license::{Access, Command};
use net::{AdminError, Kind};
use operations::Progress;
use parking_lot::Mutex;
use pki::ca;
use proto::admin::PairingCode;

/// Creates a code for this many nodes, or for the missing ones of a normal cluster.
pub async fn open_pairing(
    local: &LocalMember,
    codes: &Mutex<PairingCodes>,
    nodes: Option<u32>,
    actor: &str,
    progress: &Progress,
) -> Result<PairingCode, AdminError> {
    settle_keys(local).await;
    let Some(ca) = local.identity.authority() else {
        return Err(AdminError::new(Kind::State, "a witness cannot create a pairing code")
            .hint("run this command on the active node"));
    };
    local.need_active()?;
    let members = local.state().members().filter(|member| !member.is_retired()).count();
    let nodes = nodes.unwrap_or_else(|| lacking(members)).clamp(1, MAX_NODES);
    progress.step("Opening pairing...");
    let hash = ca::certificate_key(ca.cert_der()).map_err(internal)?.hash();
    commit(&*local.ledger(), actor, Command::NoteAccess { access: Access::PairingOpened { nodes } }).await?;
    let code = codes.lock().open(&hash, nodes, &local.state());
    Ok(PairingCode {
        code: code.to_string(),
        expires_ms: (local.clock)().plus(whole_ms(CODE_LIFE)).0,
        join_address: match local.config.admin.listen {
            own if own.ip() == local.config.address || own.ip().is_unspecified() => {
                config::with_port(local.config.public_address(), own.port())
            }
            other => other.to_string(),
        },
        nodes,
    })
}
