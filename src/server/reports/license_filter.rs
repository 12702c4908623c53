//! The filter `license` of a report. Unlike a search, it chooses one license: `SOLVER` does not match `SOLVER_PRO`.

use super::{BadFilter, Scope, links};
use license::License;
use std::collections::BTreeMap;
use web::list::Asked;
use web::table::Table;

/// The license that a reader has chosen for a report.
#[derive(Clone, Copy)]
pub(crate) enum LicenseFilter<'a> {
    All,
    Tag(&'a str),
    Name(&'a str),
}

impl<'a> LicenseFilter<'a> {
    /// A tag takes precedence, because the name of one license can be the tag of another.
    pub fn of(scope: &Scope<'_>, asked: &'a Asked) -> Self {
        match asked.filter("license") {
            "" => Self::All,
            tag if known(scope).any(|(own, _)| own == tag) => Self::Tag(tag),
            name if known(scope).any(|(_, own)| own == name) => Self::Name(name),
            // Products can request a tag that the server does not know.
            tag => Self::Tag(tag),
        }
    }

    pub fn matches(self, tag: &str, name: &str) -> bool {
        match self {
            Self::All => true,
            Self::Tag(wanted) => tag == wanted,
            Self::Name(wanted) => name == wanted,
        }
    }

    pub fn has(self, license: &License) -> bool {
        self.matches(&license.tag, &license.name)
    }
}

/// The tag and the name of each license that the reader sees here, and then of those in the history.
fn known<'a>(scope: &Scope<'a>) -> impl Iterator<Item = (&'a str, &'a str)> {
    let state = scope.state;
    let accounts = scope.vas.chunk_by(|a, b| a.0.id == b.0.id).map(|own| own[0].0.id);
    let present = accounts.flat_map(move |account| state.licenses(account));
    let seen = present.filter(move |license| scope.rights.sees_license(license, state));
    let former = std::iter::once_with(move || scope.with_history()).flatten();
    seen.map(|license| (license.tag.as_str(), license.name.as_str())).chain(former.map(|held| (held.tag, held.name)))
}

/// A mistyped license must not look like one that nobody has used.
pub(crate) fn check(scope: &Scope<'_>, asked: &Asked) -> Result<(), BadFilter> {
    let wanted = asked.filter("license");
    if wanted.is_empty() || known(scope).any(|(tag, name)| tag == wanted || name == wanted) {
        return Ok(());
    }
    Err(BadFilter::new(format!("there is no license `{wanted}` here"), "use the whole tag or name of a license"))
}

/// Adds the filter to a table.
pub(crate) fn offered(table: Table, scope: &Scope<'_>) -> Table {
    let choices = BTreeMap::from_iter(scope.holdings().map(|one| (&one.license.tag, links::license_name(one.license))));
    table.choice("license", "All licenses", choices)
}
