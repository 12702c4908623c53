//! Changes of several selected rows of a list: a page that shows beforehand what will happen to each of them,
//! and one with the results.

use super::act::Answer;
use super::view::{Shell, Viewer, page};
use askama::Template;
use axum::response::Response;
use http::{StatusCode, Uri};
use license::{Action, Place, Refusal, State, VirtualAccount, VirtualAccountId};
use net::{AdminError, Kind};
use std::collections::BTreeSet;
use url::form_urlencoded;

/// A selected row, and its change.
pub struct Item {
    /// The value in the form.
    pub key: String,
    pub name: String,
    /// The virtual account or account to which it belongs.
    pub place: String,
    pub what: String,
    /// The highest number that can be entered. `None` if the change needs no number.
    pub most: Option<u64>,
    /// Why the change is not possible.
    pub refused: Option<AdminError>,
}

impl Item {
    /// An item that does not exist, or that this user may not see.
    pub fn missing(key: String, error: AdminError) -> Self {
        let (name, place, what) = (String::from("?"), String::new(), String::new());
        Self { key, name, place, what, most: None, refused: Some(error) }
    }

    fn why(&self) -> Option<String> {
        self.refused.as_ref().map(sentence)
    }
}

/// Asks for confirmation of the changes.
#[derive(Template)]
#[template(path = "several.html")]
pub struct Plan {
    pub shell: Shell,
    /// The consequences, one sentence each.
    pub says: Vec<&'static str>,
    pub items: Vec<Item>,
    /// The name of the form field for the items.
    pub named: &'static str,
    /// The hidden fields of the form.
    pub fields: Vec<(&'static str, String)>,
    pub button: &'static str,
    pub back: &'static str,
}

impl Plan {
    /// Adds the results of a test run to the allowed items, in their order.
    pub fn rehearsed(items: &mut [Item], refusals: Vec<Option<Refusal>>) {
        let open = items.iter_mut().filter(|item| item.refused.is_none());
        for (item, refusal) in open.zip(refusals) {
            item.refused = refusal.map(AdminError::from);
        }
    }

    pub fn page(self) -> Answer {
        Ok(page(StatusCode::OK, &self))
    }

    fn possible(&self) -> usize {
        self.items.iter().filter(|item| item.refused.is_none()).count()
    }

    fn numbers(&self) -> bool {
        self.items.iter().any(|item| item.most.is_some())
    }
}

/// The result for one item.
pub struct ItemResult {
    pub name: String,
    pub what: String,
    pub error: Option<AdminError>,
}

impl ItemResult {
    fn why(&self) -> Option<String> {
        self.error.as_ref().map(sentence)
    }
}

#[derive(Template)]
#[template(path = "several_done.html")]
struct DonePage {
    shell: Shell,
    results: Vec<ItemResult>,
    back: &'static str,
}

impl DonePage {
    fn done(&self) -> usize {
        self.results.iter().filter(|result| result.error.is_none()).count()
    }
}

/// Shows the result for each item.
pub fn report(shell: Shell, results: Vec<ItemResult>, back: &'static str) -> Response {
    page(StatusCode::OK, &DonePage { shell, results, back })
}

/// The selected items, without duplicates.
///
/// # Errors
/// When nothing was selected.
pub fn selected(uri: &Uri, name: &str) -> Result<Vec<String>, AdminError> {
    let mut seen = BTreeSet::new();
    let pairs = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
    let selected: Vec<String> = pairs
        .filter(|(known, value)| known == name && seen.insert(value.to_string()))
        .map(|(_, value)| value.into_owned())
        .collect();
    if selected.is_empty() {
        return Err(AdminError::new(Kind::Invalid, "nothing was selected").hint("go back and select at least one"));
    }
    Ok(selected)
}

/// The selected virtual account for a transfer. The user must be allowed to do `action` there.
pub fn target<'a>(
    state: &'a State,
    viewer: &Viewer,
    id: &str,
    action: Action,
) -> Result<&'a VirtualAccount, AdminError> {
    let va = id.parse().ok().and_then(|id| state.virtual_account(VirtualAccountId(id)));
    let va = va.filter(|va| viewer.may(Action::Look, Place::VirtualAccount(va.id), state)).ok_or_else(|| {
        AdminError::new(Kind::Invalid, "no virtual account was selected")
            .hint("go back and select the new virtual account")
    })?;
    viewer.require(action, Place::VirtualAccount(va.id), state).map(|_| va)
}

/// The text of an error, with its cause and hint.
fn sentence(error: &AdminError) -> String {
    let parts = [&error.message, &error.why, &error.hint].map(|part| part.trim_end_matches('.'));
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_shown_with_cause_and_hint() {
        let error = AdminError::new(Kind::Denied, "you may not.").because("your role").hint("ask");
        assert_eq!(sentence(&error), "you may not; your role; ask");
        assert_eq!(sentence(&AdminError::new(Kind::Invalid, "no")), "no");
    }
}
