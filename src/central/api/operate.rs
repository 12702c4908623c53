//! What keeps central safe and running: settings, ways to sign in, backups, the restore, and metrics.

use super::Access::Operators;
use super::{AdminReply, AdminRequest, plans};
use crate::access::reset_totp;
use crate::servers::resume_servers;
use crate::settings::{list_settings, set_settings};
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

plans! {
    impl OperateRequest, |snapshot, caller, change| {
        Self::Settings { key } => read(Operators, list_settings(snapshot, key.as_deref()).map(AdminReply::Settings)),
        Self::SetSettings(values) => write(Operators, set_settings(snapshot, values.clone(), change)),
        Self::ResetTotp { name } => write(Operators, reset_totp(snapshot, name, change)),
        Self::Resume => write(Operators, resume_servers(snapshot, change)),
    }
}
