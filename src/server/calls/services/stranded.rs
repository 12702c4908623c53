//! The products that know too few of this server's addresses.

use super::long_lists::MOST_ROWS;
use super::page_of;
use crate::service::{Call, Service};
use license::{Action, Command, InstanceId, State, StrandedParty};
use net::{AdminError, Kind};
use proto::admin::{DismissStrandedRequest, ListStrandedReply, ListStrandedRequest, StrandedProduct};
use proto::time;
use std::collections::BTreeSet;

impl Service {
    pub(super) async fn stranded(
        &self,
        call: &Call,
        mut asked: ListStrandedRequest,
    ) -> Result<ListStrandedReply, AdminError> {
        let state = self.state();
        call.permit(Action::Look, &state)?;
        if !(1..=MOST_ROWS).contains(&asked.limit) {
            asked.limit = MOST_ROWS;
        }
        let name = product::name_target(&state).await;
        // This reads every instance.
        let listed = tokio::task::spawn_blocking(move || {
            let mut found = Vec::new();
            state.each_stranded(&name, |product| found.push(product));
            page_of(found, |product| message(&state, product), &asked)
        });
        let (products, total) = listed.await.map_err(|error| AdminError::new(Kind::Internal, error.to_string()))??;
        Ok(ListStrandedReply { products, total })
    }

    pub(super) async fn dismiss(&self, call: &Call, asked: DismissStrandedRequest) -> Result<(), AdminError> {
        let state = self.state();
        call.permit(Action::ManageInstances, &state)?;
        let name = product::name_target(&state).await;
        let instances: BTreeSet<InstanceId> = asked.ids.into_iter().map(InstanceId).collect();
        let mut others = instances.clone();
        let checked = tokio::task::spawn_blocking(move || {
            state.each_stranded(&name, |product| _ = others.remove(&product.id));
            others.pop_first()
        });
        // A mistyped ID must not hide a product that is stranded later.
        let command = match checked.await.map_err(|error| AdminError::new(Kind::Internal, error.to_string()))? {
            Some(id) => Err(AdminError::new(Kind::NotFound, format!("there is no stranded product with the ID {id}"))
                .because("it may have been dismissed already, or have learned more addresses")
                .run("instance stranded")),
            None => Ok(Command::DismissStranded { instances: Vec::from_iter(instances) }),
        };
        self.change_server(call, Action::ManageInstances, |_| command).await
    }
}

fn message(state: &State, product: license::StrandedProduct<'_>) -> StrandedProduct {
    let (name, host, user) = match product.party {
        StrandedParty::Instance(instance) => (instance.name(), instance.host().unwrap_or_default(), instance.user()),
        StrandedParty::Jobs(jobs) => {
            (format!("Jobs of token {}", jobs.origin.token), jobs.origin.host.as_str(), jobs.origin.user.as_str())
        }
    };
    let borrowed_until = match product.party {
        StrandedParty::Instance(instance) if instance.away_until > state.now() => time(instance.away_until),
        StrandedParty::Instance(_) | StrandedParty::Jobs(_) => None,
    };
    StrandedProduct {
        id: product.id.0,
        name,
        host: host.to_owned(),
        user: user.to_owned(),
        last_contact: time(product.last_contact()),
        addresses: product.hosts.to_vec(),
        cut_off: product.is_cut_off,
        borrowed_until,
    }
}
