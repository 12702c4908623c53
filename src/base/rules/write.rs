//! Writes a rule file: sorted, and with one line for each rule and member, so that versions compare well.

use crate::{LicenseRules, MEMBER_KEYS, RuleFile, Section};
use license::{NamedTarget, OverUse, RuleKind, RuleValue};
use std::fmt::{Display, Formatter, Result};

impl Display for RuleFile {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        for (name, value) in [("account", &self.account), ("virtual-account", &self.virtual_account)] {
            if let Some(value) = value {
                writeln!(f, "{name} = {}", string(value))?;
            }
        }
        if let Some(limits) = &self.overage {
            writeln!(f, "\n[overage]")?;
            for (tag, limit) in limits {
                match limit {
                    OverUse::Tolerate(percent) => writeln!(f, "{} = \"{percent}%\"", key(tag))?,
                    OverUse::Allow | OverUse::Refuse => writeln!(f, "{} = \"{limit}\"", key(tag))?,
                }
            }
        }
        section(f, "", &self.main)?;
        self.others.iter().try_for_each(|(name, other)| section(f, &format!("virtual-accounts.{}.", key(name)), other))
    }
}

fn section(f: &mut Formatter<'_>, prefix: &str, section: &Section) -> Result {
    for (tag, all) in &section.licenses {
        writeln!(f, "\n[{prefix}licenses.{}]", key(tag))?;
        RuleKind::all().try_for_each(|kind| rules(f, kind, all))?;
    }
    for (name, members) in &section.groups {
        writeln!(f, "\n[{prefix}groups.{}]", key(name))?;
        if let Some(kinds) = section.external.get(name) {
            let keys = MEMBER_KEYS.into_iter().filter(|(_, kind)| kinds.contains(kind));
            list(f, "external", keys.map(|(name, _)| string(name)).collect())?;
        }
        for (name, kind) in MEMBER_KEYS {
            list(f, name, members.iter().filter(|member| member.0 == kind).map(|(_, value)| string(value)).collect())?;
        }
    }
    Ok(())
}

fn rules(f: &mut Formatter<'_>, kind: RuleKind, all: &LicenseRules) -> Result {
    let rules =
        Vec::from_iter(all.iter().filter(|(key, _)| key.0 == kind).map(|((_, target), count)| (target, *count)));
    let value = |count: u64| match kind.value() {
        RuleValue::None => "true".to_owned(),
        RuleValue::Seconds => string(&input::duration::text(count)),
        RuleValue::Licenses => count.to_string(),
    };
    if let [(NamedTarget::Everyone, count)] = rules[..] {
        writeln!(f, "{kind} = {}", value(count))
    } else if kind.value() == RuleValue::None {
        list(f, kind.as_str(), rules.iter().map(|(target, _)| string(&target.to_string())).collect())
    } else {
        rules
            .iter()
            .try_for_each(|(target, count)| writeln!(f, "{kind}.{} = {}", key(&target.to_string()), value(*count)))
    }
}

fn list(f: &mut Formatter<'_>, name: &str, items: Vec<String>) -> Result {
    match &items[..] {
        [] => Ok(()),
        [item] => writeln!(f, "{name} = [{item}]"),
        _ => writeln!(f, "{name} = [\n  {},\n]", items.join(",\n  ")),
    }
}

fn key(name: &str) -> String {
    toml_writer::ToTomlKey::to_toml_key(name)
}

fn string(text: &str) -> String {
    toml_writer::ToTomlValue::to_toml_value(text)
}
