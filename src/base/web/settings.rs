//! The forms for settings.

use crate::cell::{Cell, link, prose};
use crate::fields::{Field, Fields, field, merge};
use crate::form::Form;
use crate::shell::Shell;
use crate::sign_in::sentence;
use crate::table::Verb;
use crate::view::{Badge, Tone};
use axum::response::Response;
use connectors::directory::Tested;
use connectors::settings::{Group, Input, Setting};
use license::{Directory, Settings};
use net::AdminError;

pub const HREF: &str = "/settings";
/// Saves the form of a directory, and tests it.
pub const TEST: &str = "/settings/test";
pub const TEST_NAME: &str = "test-name";

fn field_of(setting: &Setting, group: &[Setting], settings: &Settings) -> Field {
    let (value, about) = (setting.shown(settings), sentence(setting.description));
    let plain = field(setting.key, setting.title).hint(prose(&about));
    match setting.input {
        Input::Text => match group.iter().find(|other| other.input == Input::Secret(setting.key)) {
            Some(secret) => plain.value(value).receives(secret.key),
            None => plain.value(value),
        },
        Input::OneOf(names) => plain.select(names.iter().map(|name| (name, name))).value(value),
        Input::Lines => plain.kind("textarea").value(value),
        Input::Number(unit, least, most) => plain.number(least, most, unit).value(value).required(),
        Input::Secret(_) => plain.kind("password").with(
            "placeholder",
            if value.is_empty() { "Not set" } else { "A value is saved. Leave this empty to keep it." },
        ),
        Input::Certificates => plain.kind("file").hint(
            (!value.is_empty()).then(|| Cell::from("In use:").and(Cell::from(value).class("mono")).class("line")),
        ),
        Input::Elsewhere(path) => {
            field(setting.key, setting.title).kind("fixed").value(value).hint(link("Change it", path))
        }
    }
}

/// An empty field means that such a value stays.
const fn is_hidden(setting: &Setting) -> bool {
    matches!(setting.input, Input::Secret(_) | Input::Certificates)
}

/// `note` gives a further hint for the setting with this key.
pub fn form_of((title, group): Group, settings: &Settings, note: impl Fn(&str) -> Option<Cell>) -> Fields {
    let mut fields: Vec<_> = group.iter().map(|one| field_of(one, group, settings).hint(note(one.key))).collect();
    let stored = group.iter().find(|one| is_hidden(one) && one.key != "vendor-root" && !one.shown(settings).is_empty());
    fields.extend(
        stored.map(|one| field(format!("remove-{}", one.key), format!("Remove: {}", one.title)).kind("checkbox")),
    );
    let tried = field(TEST_NAME, "User name to test").hint("The test shows this user's groups and role.");
    fields.extend((title == "LDAP").then_some(tried));
    let (directory, fixed) =
        (matches!(title, "LDAP" | "OpenID Connect"), matches!(group[0].input, Input::Elsewhere(_)));
    Fields::new(title, HREF, if fixed { "" } else { "Save" }, fields)
        .editing()
        .or(directory.then_some(("Save and test", TEST)))
        .folded(true)
        .summary(Vec::from_iter(group.iter().map(|one| one.title)).join(", "))
}

/// The keys and values of the settings that the user has changed.
///
/// # Errors
/// As [`merge()`].
pub fn changes(groups: &[Group], settings: &Settings, form: &mut Form) -> Result<Vec<(String, String)>, AdminError> {
    let mut fields = Vec::new();
    for &(_, group) in groups {
        if group.iter().any(|one| !form.all(one.key).is_empty()) {
            fields.extend(group.iter().map(|one| field_of(one, group, settings)));
        }
    }
    let untouched = merge(&fields, form)?;
    Ok(posted(groups, form).into_iter().filter(|(key, _)| !untouched.contains(key)).collect())
}

/// The keys and values in a form.
fn posted(groups: &[Group], form: &Form) -> Vec<(String, String)> {
    let all = groups.iter().flat_map(|group| group.1).filter(|one| !matches!(one.input, Input::Elsewhere(_)));
    let sent = |one: &Setting| {
        let kept = is_hidden(one) && form.text(&format!("remove-{}", one.key)).is_empty();
        Some((one.key.to_owned(), form.all(one.key).pop().filter(|value| !(kept && value.is_empty()))?))
    };
    all.filter_map(sent).collect()
}

pub fn directory_of(form: &Form) -> Directory {
    if form.all("ldap-url").is_empty() { Directory::OpenId } else { Directory::Ldap }
}

/// The page knows a setting by its title.
pub fn with_titles(groups: &[Group], mut error: AdminError) -> AdminError {
    for one in groups.iter().flat_map(|group| group.1) {
        for text in [&mut error.message, &mut error.why] {
            *text = text.replace(&format!("`{}`", one.key), &format!("“{}”", one.title));
        }
    }
    error
}

pub fn tested_page(shell: Shell, tested: Tested) -> Response {
    let Tested { name, groups, rule, role, unusable } = tested;
    let lines = |all: Vec<String>| match all.is_empty() {
        true => Cell::from("None"),
        false => Cell::joined(all.into_iter().map(|one| Cell::from(one).class("mono line")), " "),
    };
    let role = match role {
        Ok(role) => Cell::from(role),
        Err(why) => Cell::from(Badge(Tone::Bad, "No access")).below(why),
    };
    let mut facts = vec![
        ("User name", Cell::from(name)),
        ("Role", role),
        ("Matching rule", lines(Vec::from_iter(rule))),
        ("Groups", lines(groups)),
    ];
    if !unusable.is_empty() {
        facts.push(("Rules that never match", lines(unusable).below("A rule needs the full DN of its group.")));
    }
    shell
        .lead("The settings are saved. The user's password was not checked.")
        .verbs([Verb::link("Role mappings", "/settings#directory-roles")])
        .facts(facts)
        .page()
}
