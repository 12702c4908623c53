//! How a request names one virtual account of a customer.

use crate::caller::Caller;
use crate::refusal::{Refusal, Result, invalid};
use crate::store::{SmartAccount, Snapshot, VirtualAccount};
use documents::RefusalReason;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A virtual account of a customer, named as in a subscription.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Site {
    /// The customer's external ID or name.
    pub customer: Option<String>,
    /// Without `customer`: the customer's name.
    pub customer_name: Option<String>,
    /// Needed only if the customer has several.
    pub virtual_account: Option<String>,
}

impl Site {
    #[must_use]
    pub const fn named(customer_name: String, virtual_account: Option<String>) -> Self {
        Self { customer: None, customer_name: Some(customer_name), virtual_account }
    }

    fn find_customer(&self, snapshot: &Snapshot) -> Result<SmartAccount> {
        match (&self.customer, &self.customer_name) {
            (Some(id), _) => snapshot.smart_account_by_id_or_name(id)?.ok_or_else(|| {
                let message = format!("no customer has the external ID or the name {id:?}; set its subscription first");
                Refusal { reason: RefusalReason::NotFound, message, field: "customer" }.into()
            }),
            (None, Some(name)) => snapshot.smart_account(&snapshot.customer_name(&Caller::on_prem(), name)?),
            (None, None) => Err(invalid("customer", "give the customer's external ID, or the customer's name")),
        }
    }

    pub(crate) fn find(&self, snapshot: &Snapshot) -> Result<VirtualAccount> {
        let customer = self.find_customer(snapshot)?.name;
        let known = snapshot.names(&["virtual-account", &customer])?;
        let name = match (&self.virtual_account, &known[..]) {
            (Some(name), _) | (None, [name]) => name.as_str(),
            (None, []) => VirtualAccount::DEFAULT,
            (None, [first, ..]) => {
                let message = format!("{customer} has {} virtual accounts; name one, such as {first}", known.len());
                return Err(invalid("virtual account", message));
            }
        };
        snapshot.virtual_account(&customer, name)
    }
}
