//! The deletion of an account as one operation. Each step can be repeated. So a deletion that was interrupted, or waits
//! for a response file from central, continues at the right step.

use crate::service::{Call, Service};
use license::{AccountStatus, Action, Command, Finding, Hindrance, Place, RecordKey};
use net::{AdminError, Kind};
use proto::admin::DeleteAccountRequest;

const REASON: &str = "the account will be deleted";

impl Service {
    /// Deactivates the account, informs central that it is closed, and deletes it.
    pub(super) async fn delete_account(&self, mut call: Call, asked: DeleteAccountRequest) -> Result<u64, AdminError> {
        let state = self.state();
        if let Some(answer) = call.answered(&state) {
            return answer;
        }
        let view = call.view(&state);
        let account = view.account(&asked.account)?;
        let (id, name, status) = (account.id, account.name.clone(), account.status);
        let permit = view.permit(Action::ManageAccounts, Place::Account(id))?;
        let hinders = |f: &Finding| f.in_the_way && !(asked.without_central && f.kind == Hindrance::Outstanding);
        let findings: Vec<Finding> = state.before_deletion(id).into_iter().filter(hinders).collect();
        if !findings.is_empty() {
            return Err(in_the_way(&name, &findings));
        }
        let active = status == AccountStatus::Active;
        let known = active || status == AccountStatus::Inactive;
        let closes = known && !asked.without_central;
        let reason = if asked.reason.is_empty() { REASON.to_owned() } else { asked.reason };
        // The first step of an earlier request has met the condition, and has changed the account.
        if status == AccountStatus::Inactive && account.status_reason == reason {
            call.drop_condition();
        }
        if active || closes {
            let deactivate = active.then_some(Command::DeactivateAccount { account: id, reason });
            self.first_step(&mut call, &permit, &RecordKey::Account(id), deactivate).await?;
        }
        if closes {
            self.sync(&permit).close(id, &call.caller.actor).await?;
        }
        let last = match known && asked.without_central {
            true => Command::AbandonAccount { account: id },
            false => Command::DeleteAccount { account: id },
        };
        self.change(&call, |_| Ok((permit, last))).await
    }
}

fn in_the_way(name: &str, findings: &[Finding]) -> AdminError {
    let joined = |part: fn(&Finding) -> &str, between| findings.iter().map(part).collect::<Vec<_>>().join(between);
    let kind = match findings.iter().any(|f| f.kind == Hindrance::Instances) {
        true => Kind::NotEmpty,
        false => Kind::State,
    };
    AdminError::new(kind, format!("account {name:?} cannot be deleted yet"))
        .because(joined(|f| &f.what, "; "))
        .hint(joined(|f| &f.next, "; "))
}
