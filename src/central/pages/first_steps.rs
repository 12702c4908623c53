//! The steps from an empty central to its first customer, which the Overview shows until that has its licenses.

use super::{new_license, orders, subscription_state};
use crate::license_files::has_issued_files;
use crate::refusal::Result;
use crate::sales::load_catalog;
use crate::store::{Index, Snapshot, Window};
use ::orders::OrderRecord;
use askama::Template;
use askama::filters::HtmlSafe;

/// A list of steps or choices, each with the link that takes it.
#[derive(Template)]
#[template(path = "central_steps.html")]
pub struct Steps {
    pub steps: Vec<Step>,
    /// The index of the first step that is not done. `None`: these are choices, and each can be taken.
    pub current: Option<usize>,
}

impl HtmlSafe for Steps {}

pub struct Step {
    pub title: &'static str,
    pub says: &'static str,
    pub button: &'static str,
    pub href: String,
}

/// `None` once a server has connected, or a license file was issued.
pub fn first_steps(snapshot: &Snapshot) -> Result<Option<Steps>> {
    if snapshot.count(Index::ServerRows)? > 0 || has_issued_files(snapshot)? {
        return Ok(None);
    }
    let newest = snapshot.page::<OrderRecord>(Index::Orders, &[], Window { offset: 0, limit: 1 })?.rows.pop();
    let current = match &newest {
        Some(_) => 2,
        None => usize::from(load_catalog(snapshot)?.licenses().next().is_some()),
    };
    let invite = newest.map(|order| orders::invitation_page(snapshot, &order)).transpose()?;
    let steps = vec![
        Step {
            title: "Add a license",
            says: "A license is what your product requests, such as a floating seat.",
            button: "New license",
            href: new_license::PATH.into(),
        },
        Step {
            title: "Sell it",
            says: "Enter the customer, the quantity, and the day until which it is paid.",
            button: "New subscription",
            href: subscription_state::PATH.into(),
        },
        Step {
            title: "Invite the customer",
            says: "The customer connects their server with an invitation, and receives the licenses. For a single \
                   machine, issue a license file on the page of the subscription instead.",
            button: "Get the invitation",
            href: invite.unwrap_or_default(),
        },
    ];
    Ok(Some(Steps { steps, current: Some(current) }))
}
