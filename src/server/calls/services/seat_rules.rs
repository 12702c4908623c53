//! Reservations for labels, and caps for users.

use super::page;
use crate::service::{Call, Service};
use crate::view::View;
use license::{Action, Command, Place, SeatRule as Rule};
use net::{AdminError, Kind};
use proto::admin::*;
use std::mem::take;
use tonic::Request;

impl proto::calls::SeatRules for Service {
    async fn list(&self, request: Request<ListSeatRulesRequest>) -> Result<ListSeatRulesReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        let (state, mut rows) = (self.state(), Vec::new());
        let place =
            VirtualAccountRef { account: take(&mut asked.account), virtual_account: take(&mut asked.virtual_account) };
        for (account, va) in call.view(&state).virtual_accounts(Some(&place))? {
            for (rules, license) in
                state.seat_rules(va.id).filter_map(|rules| Some((rules, state.license(rules.license)?)))
            {
                rows.extend(rules.counts.iter().map(|((rule, name), count)| SeatRule {
                    account: account.name.clone(),
                    virtual_account: va.name.clone(),
                    license: license.name.clone(),
                    license_id: license.id.0,
                    kind: if *rule == Rule::Cap { SeatRuleKind::Cap } else { SeatRuleKind::Reservation }.into(),
                    name: name.clone(),
                    count: *count,
                    in_use: state.held(va.id, license.id, *rule, name),
                }));
            }
        }
        let (rules, total) = page(rows.into_iter(), &asked)?;
        Ok(ListSeatRulesReply { rules, total })
    }

    async fn set(&self, request: Request<SetSeatRuleRequest>) -> Result<(), AdminError> {
        let (call, asked) = Call::split(request)?;
        let command = |view: View<'_>| {
            let account = view.account(&asked.account)?;
            let va = view.virtual_account_of(account, &asked.virtual_account)?.id;
            let permit = view.permit(Action::ManageInstances, Place::VirtualAccount(va))?;
            let rule = match asked.kind() {
                SeatRuleKind::Reservation => Rule::Reservation,
                SeatRuleKind::Cap => Rule::Cap,
                SeatRuleKind::Unspecified => {
                    return Err(AdminError::new(Kind::Invalid, "a rule is a reservation or a cap"));
                }
            };
            let license = view.license(account, &asked.license)?.id;
            Ok((
                permit,
                Command::SetSeatRule { va, license, rule, name: asked.name.trim().to_owned(), count: asked.count },
            ))
        };
        self.change(&call, command).await?;
        Ok(())
    }
}
