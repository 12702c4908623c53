//! Converts a FlexNet options file into a rule file, and lists each line that has no equivalent.

mod lines;

use crate::{MAX_FILE, RuleFile, quoted};
use input::name::look;
use license::{MemberKind, NamedTarget, OverUse, RuleKind, RuleValue};
use lines::{Words, logical_lines, words};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

const NO_MEMBERS: &str = "the rule is for an empty group, because no group of exactly this name and type has members";
const QUOTES: [char; 3] = ['"', '\u{201c}', '\u{201d}'];
/// A file with more lines that cannot be converted is the wrong file, and nobody would read the list.
const MAX_SKIPPED: usize = 10_000;
/// How many wrong members of one line are named.
const NAMED_FAULTS: usize = 10;

/// A converted options file.
#[derive(Debug, Default)]
pub struct Conversion {
    pub file: RuleFile,
    pub skipped: Vec<Skipped>,
    /// The new name of each `GROUP` and `HOST_GROUP`. FlexNet keeps these apart, and also names that differ in case.
    names: BTreeMap<(MemberKind, String), String>,
    /// The groups that stand for a single host or subnet.
    singles: BTreeMap<(MemberKind, String), String>,
    /// All new names, folded, each with the last suffix that was tried for it.
    taken: BTreeMap<String, u64>,
    /// The caps for `ALL_GROUPS`, by tag and type of group.
    general_caps: BTreeMap<(String, MemberKind), u64>,
}

/// A line that the rule file does not express, or only in part.
#[derive(Debug)]
pub struct Skipped {
    pub line: usize,
    pub text: String,
    pub reason: String,
}

impl fmt::Display for Skipped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "Line {}, {}, is not fully converted: {}",
            self.line,
            quoted(&self.text),
            self.reason.replace(char::is_control, "?")
        )
    }
}

/// What a keyword becomes.
#[derive(Clone, Copy)]
enum Meaning {
    Group(MemberKind),
    /// `FEATURE TYPE NAME`, after a count if the rule has one.
    Rule(RuleKind),
    /// `TYPE NAME`.
    GeneralRule(RuleKind),
    /// `FEATURE NUMBER`, with the factor for the number.
    Limit(RuleKind, u64),
    GeneralTimeout,
    Overdraft,
    IgnoreCase,
    Nothing(&'static str),
}

fn meaning(keyword: &str) -> Option<Meaning> {
    use Meaning::*;
    Some(match keyword.to_ascii_uppercase().as_str() {
        "GROUP" | "USER_GROUP" => Group(MemberKind::User),
        "HOST_GROUP" => Group(MemberKind::Host),
        "INCLUDE" => Rule(RuleKind::Allow),
        "EXCLUDE" => Rule(RuleKind::Deny),
        "INCLUDE_BORROW" => Rule(RuleKind::AllowBorrow),
        "EXCLUDE_BORROW" => Rule(RuleKind::DenyBorrow),
        "RESERVE" => Rule(RuleKind::Reserve),
        "MAX" => Rule(RuleKind::Cap),
        "INCLUDEALL" => GeneralRule(RuleKind::Allow),
        "EXCLUDEALL" => GeneralRule(RuleKind::Deny),
        "INCLUDEALL_BORROW" => GeneralRule(RuleKind::AllowBorrow),
        "EXCLUDEALL_BORROW" => GeneralRule(RuleKind::DenyBorrow),
        "BORROW_LOWWATER" => Limit(RuleKind::Keep, 1),
        "MAX_BORROW_HOURS" => Limit(RuleKind::MaxBorrow, 3_600),
        "TIMEOUT" => Limit(RuleKind::IdleTimeout, 1),
        "TIMEOUTALL" => GeneralTimeout,
        "MAX_OVERDRAFT" => Overdraft,
        "GROUPCASEINSENSITIVE" => IgnoreCase,
        "LINGER" => Nothing("a seat is free as soon as it is released"),
        "REPORTLOG" | "DEBUGLOG" | "NOLOG" => Nothing("reports and the event log are always on"),
        "FQDN_MATCHING" => Nothing("hosts always match with or without their domain"),
        "AUTOMATIC_REREAD" | "DAEMON_SELECT_TIMEOUT" | "MAX_CONNECTIONS" => Nothing("licraft needs no such option"),
        "ACTIVATION_LOWWATER"
        | "ACTIVATION_EXPIRY_DAYS"
        | "INCLUDE_ENTITLEMENT"
        | "EXCLUDE_ENTITLEMENT"
        | "INCLUDEALL_ENTITLEMENT"
        | "EXCLUDEALL_ENTITLEMENT" => Nothing("licraft has no activation; limit borrowing instead"),
        _ => return None,
    })
}

/// Whether a line looks like one of an options file.
pub(crate) fn is_option(line: &str) -> bool {
    let first = line.trim().split_once(char::is_whitespace).map(|(first, _)| first);
    first.is_some_and(|word| !word.contains(char::is_lowercase) && meaning(word).is_some())
}

/// Converts a file for one virtual account. Features become the tags of the same name.
///
/// # Errors
/// If no line has a known keyword, or the file is too large to be an options file.
pub fn convert(text: &str, virtual_account: &str) -> Result<Conversion, String> {
    let keyword = |text: &str| meaning(text.split_whitespace().next()?);
    let mut lines = logical_lines(text)?;
    if lines.iter().all(|(_, text)| keyword(text).is_none()) {
        return Err("it has no line of a FlexNet options file, such as INCLUDE or GROUP".to_owned());
    }
    // A group can be defined after its use.
    lines.sort_by_cached_key(|(_, text)| !is_group(text));
    let mut conversion = Conversion::default();
    conversion.file.virtual_account = Some(virtual_account.to_owned());
    let mut failed = Vec::new();
    for (line, text) in lines {
        let meaning = keyword(&text).unwrap_or(Meaning::Nothing("this keyword is not known"));
        match conversion.add_line(meaning, &text) {
            Ok(Added::Whole) => {}
            Ok(Added::ForEmptyGroup) => conversion.skipped.push(Skipped { line, text, reason: NO_MEMBERS.to_owned() }),
            Err(reason) => failed.push((meaning, Skipped { line, text, reason })),
        }
        if failed.len() + conversion.skipped.len() > MAX_SKIPPED {
            return Err(format!("more than {MAX_SKIPPED} lines cannot be converted; check that it is the right file"));
        }
    }
    conversion.cap_all_groups()?;
    // The consequence depends on all other lines.
    for (meaning, mut skipped) in failed {
        if let Some(consequence) = conversion.consequence(meaning, &skipped.text) {
            skipped.reason = format!("{}. {consequence}", skipped.reason.trim_end_matches('.'));
        }
        conversion.skipped.push(skipped);
    }
    conversion.skipped.sort_by_key(|skipped| skipped.line);
    Ok(conversion)
}

fn is_group(line: &str) -> bool {
    matches!(line.split_whitespace().next().and_then(meaning), Some(Meaning::Group(_)))
}

fn number(word: &str) -> Result<u64, String> {
    word.parse::<u32>().map(u64::from).map_err(|_| format!("{} is not a number", quoted(word)))
}

fn tag(feature: &str) -> Result<&str, String> {
    if feature.contains('=') {
        return Err(
            "the whole line is omitted, because a rule cannot cover just one version or order of a license".to_owned()
        );
    }
    Ok(feature)
}

/// FlexNet also takes an IP address for a host.
fn member(kind: MemberKind, name: &str) -> Result<(MemberKind, String), String> {
    let is_address = name.contains('.') && name.chars().all(|c| c.is_ascii_digit() || ".*".contains(c));
    let kind = if kind == MemberKind::Host && (is_address || name.contains(':')) { MemberKind::Subnet } else { kind };
    if kind == MemberKind::User && name.contains('?') {
        return Err(format!("The user {} has a wildcard; name each user.", quoted(name)));
    }
    Ok((kind, kind.canonical(name)?))
}

/// How a line was converted.
enum Added {
    Whole,
    ForEmptyGroup,
}

impl Conversion {
    /// What the loss of a line does to access.
    fn consequence(&self, meaning: Meaning, line: &str) -> Option<&'static str> {
        let (kind, feature) = match meaning {
            Meaning::Rule(kind) => (kind, line.split_whitespace().nth(1).unwrap_or_default()),
            Meaning::GeneralRule(kind) => (kind, "*"),
            _ => return None,
        };
        // Without its quote and a qualifier such as `:VERSION=2.0`.
        let feature = feature.trim_matches(QUOTES).split(':').next().unwrap_or_default();
        let restricts = |tag: &str| {
            let first =
                self.file.main.licenses.get(tag).and_then(|rules| rules.range((kind, NamedTarget::Everyone)..).next());
            first.is_some_and(|((other, _), _)| *other == kind)
        };
        Some(match kind {
            RuleKind::Allow | RuleKind::AllowBorrow if restricts(feature) || restricts("*") => {
                "Without it, only those whom other lines include are allowed."
            }
            RuleKind::Allow | RuleKind::AllowBorrow if feature == "*" => {
                "Without it, everyone is allowed, unless a license has its own allow rule."
            }
            RuleKind::Allow | RuleKind::AllowBorrow => "Without it, everyone who is not denied is allowed.",
            RuleKind::Deny | RuleKind::DenyBorrow => "Without it, those whom it names are not denied.",
            RuleKind::Reserve => "Without it, others can take these licenses.",
            RuleKind::Cap => "Without it, those whom it names can take more.",
            _ => return None,
        })
    }

    fn add_line(&mut self, meaning: Meaning, line: &str) -> Result<Added, String> {
        let Words { certain, doubtful } = words(line)?;
        let added = self.add(meaning, certain.get(1..).unwrap_or_default());
        let Some(word) = doubtful else { return added };
        let omission = format!(
            "{} and the rest of the line are omitted; put a space before a comment, or a name with # into quotes",
            quoted(word)
        );
        Err(match added {
            Ok(_) => omission,
            Err(faults) => format!("{faults} {omission}"),
        })
    }

    fn add(&mut self, meaning: Meaning, words: &[&str]) -> Result<Added, String> {
        use Meaning::*;
        match (meaning, words) {
            (Group(kind), [name, members @ ..]) => self.define(kind, name, members),
            (Rule(kind), [feature, class, name]) if kind.value() == RuleValue::None => {
                self.rule(tag(feature)?, kind, [class, name], 0)
            }
            (Rule(kind), [count, feature, class, name]) if kind.value() == RuleValue::Licenses => {
                self.rule(tag(feature)?, kind, [class, name], number(count)?)
            }
            (GeneralRule(kind), [class, name]) => self.rule("*", kind, [class, name], 0),
            (Limit(kind, factor), [feature, count]) => self.limit(tag(feature)?, kind, number(count)? * factor),
            (GeneralTimeout, [seconds]) => self.limit("*", RuleKind::IdleTimeout, number(seconds)?),
            (Overdraft, [feature, "0"]) => {
                self.file.overage.get_or_insert_default().insert(tag(feature)?.to_owned(), OverUse::Refuse);
                Ok(Added::Whole)
            }
            (Overdraft, [_, _]) => Err("write the limit as a percentage under [overage]".to_owned()),
            (IgnoreCase, [switch]) if switch.eq_ignore_ascii_case("ON") => Ok(Added::Whole),
            (IgnoreCase, _) => Err("names always ignore case".to_owned()),
            (Nothing(reason), _) => Err(reason.to_owned()),
            _ => Err("it has too many or too few words; a rule names one feature, and one user or group".to_owned()),
        }
    }

    fn define(&mut self, kind: MemberKind, name: &str, members: &[&str]) -> Result<Added, String> {
        let group = self.group(kind, name);
        let known = self.file.main.groups.entry(group).or_default();
        let mut faults = Vec::new();
        for name in members.iter().flat_map(|word| word.split(',')).filter(|name| !name.is_empty()) {
            match member(kind, name) {
                Ok(member) => _ = known.insert(member),
                Err(fault) if faults.len() < NAMED_FAULTS => faults.push(fault),
                Err(_) if faults.len() == NAMED_FAULTS => faults.push("Further members are wrong too.".to_owned()),
                Err(_) => {}
            }
        }
        if faults.is_empty() {
            Ok(Added::Whole)
        } else {
            Err(format!("{} The other members were kept.", faults.join(" ")))
        }
    }

    fn group(&mut self, kind: MemberKind, name: &str) -> String {
        let key = (kind, name.to_owned());
        let group = self.names.get(&key).cloned().unwrap_or_else(|| self.new_group(name));
        self.names.insert(key, group.clone());
        group
    }

    fn new_group(&mut self, wanted: &str) -> String {
        let wanted = wanted.replace('/', "-");
        let mut name = wanted.clone();
        while self.taken.contains_key(&look(&name)) {
            let suffix = self.taken.entry(look(&wanted)).or_insert(1);
            *suffix += 1;
            name = format!("{wanted}-{suffix}");
        }
        self.taken.insert(look(&name), 1);
        self.file.main.groups.entry(name.clone()).or_default();
        name
    }

    fn single(&mut self, kind: MemberKind, name: &str) -> Result<NamedTarget, String> {
        let member = member(kind, name)?;
        let known = self.singles.get(&member).cloned();
        let group = known.unwrap_or_else(|| self.new_group(&format!("{}-{}", member.0, member.1)));
        self.singles.insert(member.clone(), group.clone());
        self.file.main.groups.insert(group.clone(), [member].into());
        Ok(NamedTarget::Group(group))
    }

    fn rule(&mut self, tag: &str, kind: RuleKind, [class, name]: [&str; 2], count: u64) -> Result<Added, String> {
        let is_cap = kind == RuleKind::Cap;
        let target = match (class.to_ascii_uppercase().as_str(), name) {
            ("USER", "ALL_USERS") if is_cap => NamedTarget::User("*".to_owned()),
            ("GROUP" | "USER_GROUP", "ALL_GROUPS") if is_cap => return self.general_cap(tag, MemberKind::User, count),
            ("HOST_GROUP", "ALL_GROUPS") if is_cap => return self.general_cap(tag, MemberKind::Host, count),
            (_, "ALL_USERS" | "ALL_GROUPS" | "ALL_HOSTS") => return Err("write one rule for each of them".to_owned()),
            ("USER", _) if name.contains(',') => return Err("a rule names one user; use a group".to_owned()),
            ("USER", _) => NamedTarget::User(member(MemberKind::User, name)?.1),
            ("PROJECT", _) => NamedTarget::Label(name.to_owned()),
            ("HOST", _) => self.single(MemberKind::Host, name)?,
            ("INTERNET", _) => self.single(MemberKind::Subnet, name)?,
            ("GROUP" | "USER_GROUP", _) => return Ok(self.group_rule(tag, kind, (MemberKind::User, name), count)),
            ("HOST_GROUP", _) => return Ok(self.group_rule(tag, kind, (MemberKind::Host, name), count)),
            _ => return Err(format!("licraft has no rules for the type {}", quoted(class))),
        };
        self.put(tag, kind, target, count);
        Ok(Added::Whole)
    }

    fn general_cap(&mut self, tag: &str, class: MemberKind, count: u64) -> Result<Added, String> {
        let first = self.names.range((class, String::new())..).next();
        if first.is_none_or(|((other, _), _)| *other != class) {
            return Err("the file has no group of this type".to_owned());
        }
        let lowest = self.general_caps.entry((tag.to_owned(), class)).or_insert(count);
        *lowest = count.min(*lowest);
        Ok(Added::Whole)
    }

    /// Gives the cap for `ALL_GROUPS` to each group that has none of its own.
    fn cap_all_groups(&mut self) -> Result<(), String> {
        let mut written = 0;
        for ((tag, class), count) in &self.general_caps {
            let rules = self.file.main.licenses.entry(tag.clone()).or_default();
            let groups = self.names.range((*class, String::new())..).take_while(|((other, _), _)| other == class);
            for (_, group) in groups {
                rules.entry((RuleKind::Cap, NamedTarget::Group(group.clone()))).or_insert(*count);
                written += "cap.'group ' = 1\n".len() + group.len();
                if written > MAX_FILE {
                    return Err("its caps for ALL_GROUPS do not fit into a rule file; name the groups".to_owned());
                }
            }
        }
        Ok(())
    }

    /// A rule for an undefined group stays, because a license without its allow rule would be open to everyone.
    fn group_rule(&mut self, tag: &str, kind: RuleKind, (class, name): (MemberKind, &str), count: u64) -> Added {
        let group = self.group(class, name);
        let is_empty = self.file.main.groups.get(&group).is_none_or(BTreeSet::is_empty);
        self.put(tag, kind, NamedTarget::Group(group), count);
        if is_empty { Added::ForEmptyGroup } else { Added::Whole }
    }

    fn limit(&mut self, tag: &str, kind: RuleKind, count: u64) -> Result<Added, String> {
        if count == 0 && kind.value() == RuleValue::Seconds {
            return Err("a duration cannot be 0".to_owned());
        }
        self.put(tag, kind, NamedTarget::Everyone, count);
        Ok(Added::Whole)
    }

    /// Reservations add up, and the lowest cap stays. Of other repeated lines, the last one counts.
    fn put(&mut self, tag: &str, kind: RuleKind, target: NamedTarget, count: u64) {
        let merge = |known: &mut u64| match kind {
            RuleKind::Reserve => *known += count,
            RuleKind::Cap => *known = count.min(*known),
            _ => *known = count,
        };
        self.file
            .main
            .licenses
            .entry(tag.to_owned())
            .or_default()
            .entry((kind, target))
            .and_modify(merge)
            .or_insert(count);
    }
}
