//! Reads a rule file. Applying it removes what it lacks, so nothing in it may be skipped.

use crate::{LicenseRules, MEMBER_KEYS, RuleFile, Section, quoted};
use license::{MemberKind, Members, NamedTarget, OverUse, RuleKind, RuleValue};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

type Key<'a> = Spanned<DeString<'a>>;
type Value<'a> = Spanned<DeValue<'a>>;

/// A mistake, and its bytes in the file.
struct Fault(Range<usize>, String);

fn fault<T>(at: &Spanned<T>, message: impl Into<String>) -> Fault {
    Fault(at.span(), message.into())
}

impl std::str::FromStr for RuleFile {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = input::text::clean(text);
        if !crate::cost::is_affordable(&text) {
            return Err(format!(
                "it has too many entries: a rule file can have {}; check that it is the right file, or use one file \
                 for each virtual account",
                crate::cost::LIMIT
            ));
        }
        let table = DeTable::parse(&text).map_err(|error| syntax_error(&text, &error))?;
        // A failed export must not remove all rules.
        if table.get_ref().is_empty() {
            return Err("it is empty; to remove all rules, leave the line `account = \"NAME\"` in it".to_owned());
        }
        file(table.get_ref()).map_err(|Fault(span, message)| format!("line {}: {message}", line(&text, span.start).0))
    }
}

/// The number and the text of the line with this byte.
fn line(text: &str, at: usize) -> (usize, &str) {
    let before = text.bytes().take(at).filter(|byte| *byte == b'\n').count();
    (before + 1, text.lines().nth(before).unwrap_or_default())
}

fn syntax_error(text: &str, error: &toml::de::Error) -> String {
    let (number, content) = line(text, error.span().map_or(0, |span| span.start));
    if crate::flexnet::is_option(content) {
        return "it is a FlexNet options file; convert it with `licraft rules import-flexnet`".to_owned();
    }
    let advice = match input::typed::lookalike(content) {
        Some(character) => format!("; the line has {character}, so retype it"),
        None if content.contains('\\') => "; put a name with a backslash into single quotes".to_owned(),
        None => String::new(),
    };
    format!("line {number}: {}{advice}", error.message().trim())
}

fn file(table: &DeTable<'_>) -> Result<RuleFile, Fault> {
    let mut file = RuleFile::default();
    for (key, value) in table {
        match key.get_ref().as_ref() {
            "account" => file.account = Some(string(value)?.to_owned()),
            "virtual-account" => file.virtual_account = Some(string(value)?.to_owned()),
            "overage" => file.overage = Some(map(value, overage)?),
            "groups" => groups(value, &mut file.main)?,
            "licenses" => file.main.licenses = map(value, rules)?,
            "virtual-accounts" if table.contains_key("virtual-account") => {
                return Err(fault(key, "a file for one virtual account has no others; remove `virtual-account`"));
            }
            "virtual-accounts" => file.others = map(value, section)?,
            _ => return Err(unknown(key, "account, virtual-account, overage, groups, licenses, virtual-accounts")),
        }
    }
    Ok(file)
}

fn section(value: &Value<'_>) -> Result<Section, Fault> {
    let mut section = Section::default();
    for (key, value) in table(value)? {
        match key.get_ref().as_ref() {
            "groups" => groups(value, &mut section)?,
            "licenses" => section.licenses = map(value, rules)?,
            _ => return Err(unknown(key, "groups, licenses")),
        }
    }
    Ok(section)
}

fn overage(value: &Value<'_>) -> Result<OverUse, Fault> {
    match string(value)? {
        "vendor" => Ok(OverUse::Allow),
        text => {
            text.parse().map_err(|_| fault(value, "an overage limit is refuse, vendor, or a percentage such as 10%"))
        }
    }
}

fn groups(value: &Value<'_>, section: &mut Section) -> Result<(), Fault> {
    for (name, (members, external)) in map(value, group)? {
        if !external.is_empty() {
            section.external.insert(name.clone(), external);
        }
        section.groups.insert(name, members);
    }
    Ok(())
}

/// The members of a group, and its external kinds.
fn group(value: &Value<'_>) -> Result<(Members, BTreeSet<MemberKind>), Fault> {
    let kind_of = |key: &str| MEMBER_KEYS.into_iter().find(|(name, _)| *name == key).map(|(_, kind)| kind);
    let entries = table(value)?;
    let mut external = BTreeSet::new();
    if let Some(kinds) = entries.get("external") {
        for item in list(kinds)? {
            let name = string(item)?;
            let kind =
                kind_of(name).ok_or_else(|| fault(item, "`external` lists \"users\", \"hosts\" or \"subnets\""))?;
            if entries.contains_key(name) {
                return Err(fault(item, format!("the {name} are both external and listed; remove one of the two")));
            }
            external.insert(kind);
        }
    }
    let mut members = Members::new();
    for (key, items) in entries.iter().filter(|(key, _)| key.get_ref() != "external") {
        let kind = kind_of(key.get_ref()).ok_or_else(|| unknown(key, "users, hosts, subnets, external"))?;
        for item in list(items)? {
            members.insert((kind, kind.canonical(string(item)?).map_err(|message| fault(item, message))?));
        }
    }
    Ok((members, external))
}

fn list<'a, 'text>(value: &'a Value<'text>) -> Result<&'a [Value<'text>], Fault> {
    let items = value.get_ref().as_array().ok_or_else(|| fault(value, "expected a list, such as [\"a\", \"b\"]"))?;
    Ok(items)
}

fn rules(value: &Value<'_>) -> Result<LicenseRules, Fault> {
    let mut rules = LicenseRules::new();
    for (key, value) in table(value)? {
        let names = || Vec::from_iter(RuleKind::all().map(|kind| kind.as_str())).join(", ");
        let kind = RuleKind::all().find(|kind| kind.as_str() == key.get_ref()).ok_or_else(|| unknown(key, &names()))?;
        let is_plain = kind.value() == RuleValue::None;
        match value.get_ref() {
            DeValue::Boolean(is_set) if is_plain && kind.accepts(true) => {
                rules.extend(is_set.then_some(((kind, NamedTarget::Everyone), 0)));
            }
            DeValue::Array(items) if is_plain => {
                for item in items.iter() {
                    rules.insert((kind, target(kind, string(item)?, item)?), 0);
                }
            }
            DeValue::Table(counts) if !is_plain => {
                for (name, value) in counts {
                    if rules.insert((kind, target(kind, name.get_ref(), name)?), count(kind, value)?).is_some() {
                        return Err(fault(name, "this rule is given twice"));
                    }
                }
            }
            _ if !is_plain && kind.accepts(true) => {
                _ = rules.insert((kind, NamedTarget::Everyone), count(kind, value)?)
            }
            _ => return Err(fault(value, example(kind))),
        }
    }
    Ok(rules)
}

fn example(kind: RuleKind) -> String {
    let rest = match (kind.value(), kind.accepts(false)) {
        (RuleValue::None, true) => " = [\"user ann\", \"group design\", \"label night\"]",
        (RuleValue::None, false) => " = true",
        (RuleValue::Seconds, _) => ".\"group design\" = \"12h\"",
        (_, true) => ".\"group design\" = 2",
        (_, false) => " = 2",
    };
    format!("write this rule like `{kind}{rest}`")
}

fn target<T>(kind: RuleKind, text: &str, at: &Spanned<T>) -> Result<NamedTarget, Fault> {
    let (word, name) = text.trim().split_once(char::is_whitespace).unwrap_or((text.trim(), ""));
    let name = input::typed::trim(name).to_owned();
    match (word, name.is_empty()) {
        ("everyone", true) if kind.accepts(true) => Ok(NamedTarget::Everyone),
        ("user", false) if kind.accepts(false) => Ok(NamedTarget::User(name)),
        ("group", false) if kind.accepts(false) => Ok(NamedTarget::Group(name)),
        ("label", false) if kind.accepts(false) => Ok(NamedTarget::Label(name)),
        _ => Err(fault(at, format!("{} is not a target of this rule; {}", quoted(text), example(kind)))),
    }
}

fn count(kind: RuleKind, value: &Value<'_>) -> Result<u64, Fault> {
    if kind.value() == RuleValue::Seconds {
        return input::duration::seconds(value.get_ref().as_str().unwrap_or_default()).map_err(|why| fault(value, why));
    }
    let number =
        value.get_ref().as_integer().and_then(|number| u64::from_str_radix(number.as_str(), number.radix()).ok());
    number.ok_or_else(|| fault(value, format!("expected a number of licenses; {}", example(kind))))
}

fn map<T>(value: &Value<'_>, read: fn(&Value<'_>) -> Result<T, Fault>) -> Result<BTreeMap<String, T>, Fault> {
    table(value)?.iter().map(|(key, value)| Ok((key.get_ref().to_string(), read(value)?))).collect()
}

fn table<'a, 'text>(value: &'a Value<'text>) -> Result<&'a DeTable<'text>, Fault> {
    value.get_ref().as_table().ok_or_else(|| fault(value, "expected a table, such as [groups.NAME] or [licenses.TAG]"))
}

fn string<'a>(value: &'a Value<'_>) -> Result<&'a str, Fault> {
    match value.get_ref().as_str() {
        Some(text) if text.contains(char::is_control) => {
            Err(fault(value, "put a name with a backslash into single quotes"))
        }
        Some(text) if !text.trim().is_empty() => Ok(text),
        _ => Err(fault(value, "expected a text in quotes")),
    }
}

fn unknown(key: &Key<'_>, known: &str) -> Fault {
    fault(
        key,
        format!(
            "{} is not one of {known}; if it is a part of a name with a dot, quote that name",
            quoted(key.get_ref())
        ),
    )
}
