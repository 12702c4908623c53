//! What keeps central safe and running: settings, ways to sign in, backups, the restore, and metrics.

use super::{AdminReply, AdminRequest};
use crate::access::reset_totp;
use crate::refusal::Result;
use crate::servers::resume_servers;
use crate::settings::{list_settings, set_settings};
use crate::store::{Change, Snapshot};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OperateRequest {
    Settings {
        key: Option<String>,
    },
    /// Keys and values: all or none.
    SetSettings(Vec<(String, String)>),
    ResetTotp {
        name: String,
    },
    /// After a restore, accepts the servers that have synchronized since the backup.
    Resume,
}

impl From<OperateRequest> for AdminRequest {
    fn from(request: OperateRequest) -> Self {
        Self::Operate(request)
    }
}

pub fn operate(snapshot: &Snapshot, request: OperateRequest, change: &mut Change) -> Result<AdminReply> {
    match request {
        OperateRequest::Settings { key } => list_settings(snapshot, key.as_deref()).map(AdminReply::Settings),
        OperateRequest::SetSettings(asked) => set_settings(snapshot, asked, change).map(AdminReply::Done),
        OperateRequest::ResetTotp { name } => reset_totp(snapshot, &name, change).map(AdminReply::Done),
        OperateRequest::Resume => resume_servers(snapshot, change).map(AdminReply::Done),
    }
}
