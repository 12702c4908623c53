//! Issues, replaces and withdraws license files.

use super::supply::{Obstacle, Supply};
use super::{Counts, FileLicense, LicenseFile, held, latest};
use crate::book::{Book, Context};
use crate::refusal::{Refusal, Result, check_text, invalid, refused};
use documents::RefusalReason;
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The files of a subscription are stored with its first order, which each request to its book reads.
const MAX_FILES: usize = 1_000;

/// What a vendor does with the license file of one machine.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileAction {
    Issue(IssueFile),
    /// With the code of the old machine.
    Replace(String, ReplaceFile),
    Withdraw(String),
}

/// A license file for one machine. If that already has one, omitted fields keep their values.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct IssueFile {
    /// The machine code that the product shows.
    pub machine: String,
    /// A name for the machine.
    pub label: Option<String>,
    /// By default, one of each license of the subscription.
    #[serde(default)]
    pub items: Vec<FileItem>,
    /// Allows floating and named licenses. Any number of runs and users can then use them on this machine.
    #[serde(default)]
    pub uncounted: bool,
}

/// The machine that gets the licenses of another one.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReplaceFile {
    /// The code of the new machine.
    pub machine: String,
    /// By default, that of the old machine.
    pub label: Option<String>,
}

/// The count of one license in a file.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FileItem {
    pub tag: String,
    pub quantity: u64,
}

/// The result of a [`FileAction`].
pub struct FileChange {
    /// The index of the issued or withdrawn file among those of its subscription.
    pub index: usize,
    /// One line for the history.
    pub what: String,
    pub warnings: Vec<String>,
    /// What the customer's server loses to the file.
    pub taken_from_server: Vec<FileItem>,
    /// The replacement or withdrawal was already done, so nothing has changed.
    pub is_repeat: bool,
}

/// The files of one subscription while a request changes them.
struct Files<'a> {
    subscription: String,
    supply: Supply<'a>,
    all: Vec<LicenseFile>,
    has_server: bool,
    warnings: Vec<String>,
    taken_from_server: Counts,
}

impl Book {
    /// `first` is the first order of the subscription. The machine codes must be in their usual spelling.
    pub fn change_file(
        &mut self,
        first: usize,
        action: &FileAction,
        has_server: bool,
        context: &Context,
    ) -> Result<FileChange> {
        let delivered = self.for_delivery().into_owned();
        let order = &self.orders()[first];
        let mut files = Files {
            subscription: order.name(),
            supply: Supply::of(&delivered, first, context.now),
            all: order.files.clone(),
            has_server,
            warnings: Vec::new(),
            taken_from_server: Counts::new(),
        };
        let repeated = files.repeat(action);
        let index = match (repeated, action) {
            (Some(index), _) => index,
            (None, FileAction::Issue(request)) => files.issue(request)?,
            (None, FileAction::Replace(old, new)) => files.replace(old, new)?,
            (None, FileAction::Withdraw(machine)) => files.withdraw(machine)?,
        };
        let verb = match action {
            FileAction::Issue(_) => "issues a license file".to_owned(),
            FileAction::Replace(old, _) => format!("replaces the license file of {old} with one"),
            FileAction::Withdraw(_) => "withdraws the license file".to_owned(),
        };
        let file = &files.all[index];
        let uncounted = if file.is_uncounted { ", uncounted" } else { "" };
        let what = format!("{verb} for {} with {}{uncounted}", file.name(), in_words(&file.counts));
        let is_repeat = repeated.is_some();
        if !is_repeat {
            self.set_files(first, files.all, what.clone(), context);
        }
        let taken = files.taken_from_server.into_iter().map(|(tag, quantity)| FileItem { tag, quantity });
        Ok(FileChange { index, what, warnings: files.warnings, taken_from_server: taken.collect(), is_repeat })
    }
}

fn in_words(counts: &Counts) -> String {
    Vec::from_iter(counts.iter().map(|(tag, count)| format!("{count} of {tag}"))).join(", ")
}

fn conflict(field: &'static str, message: String) -> Refusal {
    Refusal { reason: RefusalReason::InUse, message, field }
}

impl LicenseFile {
    /// Its machine code, with its label.
    #[must_use]
    pub fn name(&self) -> String {
        self.label.as_ref().map_or_else(|| self.machine.clone(), |label| format!("{} ({label})", self.machine))
    }

    /// What a vendor must know before it replaces or withdraws the file.
    #[must_use]
    pub fn irrevocable_in_words(&self, now: Millis) -> String {
        let name = self.name();
        let works = match self.last_stop {
            Some(stop) if stop <= now => return format!("The file for {name} has expired on {}.", stop.last_day()),
            Some(stop) => format!("until {}", stop.last_day()),
            None => "for ever".to_owned(),
        };
        format!(
            "The file for {name} cannot be revoked: it works on that machine {works}. Ask the customer to delete it."
        )
    }
}

impl Files<'_> {
    fn position(&self, machine: &str) -> Option<usize> {
        self.all.iter().position(|file| file.is_held() && file.machine == machine)
    }

    fn find(&self, machine: &str) -> Result<usize> {
        self.position(machine).ok_or_else(|| {
            let message = format!(
                "subscription {} has no license file for {machine}, or it was replaced or withdrawn; see `licraft \
                 central license-file list`",
                self.subscription
            );
            refused(RefusalReason::NotFound, message)
        })
    }

    /// If `action` is the last thing that happened to its machine, returns the index of its result, with its warning.
    fn repeat(&mut self, action: &FileAction) -> Option<usize> {
        let (FileAction::Replace(machine, _) | FileAction::Withdraw(machine)) = action else { return None };
        if self.position(machine).is_some() {
            return None;
        }
        let former = self.all.iter().enumerate().filter(|(_, file)| file.machine == *machine);
        let (own_index, retired) = former.max_by_key(|(_, file)| file.retired)?;
        let index = match (action, &retired.replaced_by) {
            (FileAction::Withdraw(_), None) => own_index,
            (FileAction::Replace(_, new), Some(successor)) if *successor == new.machine => {
                self.position(successor).filter(|index| new.label.is_none() || self.all[*index].label == new.label)?
            }
            _ => return None,
        };
        self.warnings.push(retired.irrevocable_in_words(self.supply.now));
        Some(index)
    }

    fn issue(&mut self, request: &IssueFile) -> Result<usize> {
        request.label.iter().try_for_each(|label| check_text("label", label))?;
        let now = self.supply.now;
        if self.supply.offers.values().all(|offer| offer.left(0, now) == 0) {
            let message = format!(
                "subscription {} has no licenses, because it has expired or is cancelled or suspended; renew or resume \
                 it first",
                self.subscription
            );
            return Err(conflict("", message));
        }
        let known = self.position(&request.machine);
        let index = known.unwrap_or(self.all.len());
        let mut file = match known {
            Some(index) => self.all[index].clone(),
            None => self.new_file(&request.machine)?,
        };
        file.is_uncounted |= request.uncounted;
        file.label = request.label.clone().or(file.label);
        let usual = self.supply.default_counts(&self.all, known, file.is_uncounted);
        let counts = if request.items.is_empty() { usual.clone() } else { self.chosen_counts(&request.items)? };
        self.check(&file, &counts)?;
        let mut added = counts.clone();
        added.iter_mut().for_each(|(tag, count)| *count = count.saturating_sub(file.count(tag)));
        added.retain(|_, count| *count > 0);
        if !added.is_empty() {
            file.taken = now;
            file.is_taken_from_server |= self.has_server;
            if self.has_server {
                let lost = in_words(&added);
                self.warnings.push(format!("The customer's server loses {lost} at its next synchronization."));
                self.taken_from_server = added;
            }
        }
        // A form always sends counts, so only others than the default are a choice.
        file.has_chosen_items |= counts != usual;
        file.counts = counts;
        file.licenses = self.supply.licenses(&self.all[..index], &file.counts, file.is_uncounted);
        self.check_covered(&file)?;
        file.issued = now;
        file.last_stop = latest(file.licenses.iter().map(FileLicense::stop).chain([file.last_stop]));
        match known {
            Some(index) => self.all[index] = file,
            None => self.all.push(file),
        }
        Ok(index)
    }

    fn new_file(&self, machine: &str) -> Result<LicenseFile> {
        if self.all.iter().filter(|file| file.is_held()).count() >= MAX_FILES {
            let message = format!("a subscription has at most {MAX_FILES} license files; use another subscription");
            return Err(conflict("", message));
        }
        let now = self.supply.now;
        Ok(LicenseFile {
            machine: machine.to_owned(),
            label: None,
            counts: Counts::new(),
            has_chosen_items: false,
            is_uncounted: false,
            taken: now,
            is_taken_from_server: false,
            issued: now,
            licenses: Vec::new(),
            last_stop: Some(now),
            retired: None,
            replaced_by: None,
        })
    }

    fn chosen_counts(&self, items: &[FileItem]) -> Result<Counts> {
        let mut counts = Counts::new();
        for FileItem { tag, quantity } in items {
            if !self.supply.offers.contains_key(tag) {
                let known = Vec::from_iter(self.supply.offers.keys().map(String::as_str)).join(", ");
                let message = format!("subscription {} has no license {tag:?}; choose from {known}", self.subscription);
                return Err(invalid("items", message));
            }
            if *quantity == 0 || counts.insert(tag.clone(), *quantity).is_some() {
                return Err(invalid("items", format!("name {tag} once, with a count of at least 1")));
            }
        }
        Ok(counts)
    }

    /// Whether `file` may hold `counts` in place of its own.
    fn check(&self, file: &LicenseFile, counts: &Counts) -> Result<()> {
        let subscription = &self.subscription;
        for (tag, offer) in &self.supply.offers {
            let before = file.count(tag);
            let count = counts.get(tag).copied().unwrap_or(0);
            let others = held(&self.all, tag) - before;
            let left = offer.left(others, self.supply.now);
            if count < before.min(left) {
                let message = format!(
                    "the file for {} has {before} of {tag}, and cannot be revoked; keep that count, or withdraw the \
                     file first",
                    file.machine
                );
                return Err(conflict("items", message));
            }
            if count == 0 {
                continue;
            }
            match offer.obstacle(file.is_uncounted) {
                Some(Obstacle::Metered) => {
                    let message = format!(
                        "{tag} is metered, and only a server can report its use; name the other licenses for the file"
                    );
                    return Err(invalid("items", message));
                }
                Some(Obstacle::Counted) => {
                    let message = format!(
                        "{tag} is a floating or named license, and a file cannot count runs or users; to allow any \
                         number of them on this machine, issue the file as uncounted (--uncounted)"
                    );
                    return Err(invalid("uncounted", message));
                }
                None => {}
            }
            if count > before.max(left) {
                let message = format!(
                    "the file needs {count} of {tag}, but subscription {subscription} has {left} left, and other files \
                     hold {others}; sell more, or replace or withdraw one of those files"
                );
                return Err(conflict("items", message));
            }
        }
        Ok(())
    }

    /// A reduction can leave less for a file than it holds.
    fn check_covered(&mut self, file: &LicenseFile) -> Result<()> {
        let Self { subscription, supply, warnings, .. } = self;
        if file.licenses.is_empty() {
            let message = format!(
                "subscription {subscription} no longer has licenses for {}; sell more, or withdraw another file",
                file.name()
            );
            return Err(conflict("", message));
        }
        for (tag, count) in &file.counts {
            let license = file.licenses.iter().find(|license| license.tag == *tag);
            let from = license.and_then(|license| license.terms.first()).map_or(supply.now, |term| term.start);
            let usable = license.map_or(0, |license| license.usable(from.max(supply.now)));
            if usable < *count {
                warnings.push(format!("The subscription has only {usable} of {tag} for this file, not {count}."));
            } else if from > supply.now {
                warnings.push(format!("{tag} works only from {}.", from.day()));
            }
        }
        // Whoever has chosen the licenses of a file knows what it lacks.
        if !file.has_chosen_items {
            let lacking = supply.offers.keys().filter(|tag| file.count(tag) == 0);
            warnings.extend(lacking.map(|tag| format!("The subscription also has {tag}, which this file lacks.")));
        }
        Ok(())
    }

    fn replace(&mut self, old: &str, new: &ReplaceFile) -> Result<usize> {
        let index = self.find(old)?;
        if self.position(&new.machine).is_some() {
            let message = format!("{} already has a file of this subscription; issue that one again", new.machine);
            return Err(Refusal { reason: RefusalReason::Exists, message, field: "machine code" });
        }
        let now = self.supply.now;
        let retired =
            LicenseFile { retired: Some(now), replaced_by: Some(new.machine.clone()), ..self.all[index].clone() };
        self.warnings.push(retired.irrevocable_in_words(now));
        self.all.push(retired);
        // The new machine keeps the rank of the old one.
        self.all[index].machine.clone_from(&new.machine);
        self.all[index].last_stop = Some(now);
        self.issue(&IssueFile { machine: new.machine.clone(), label: new.label.clone(), ..IssueFile::default() })
    }

    fn withdraw(&mut self, machine: &str) -> Result<usize> {
        let index = self.find(machine)?;
        self.all[index].retired = Some(self.supply.now);
        self.warnings.push(self.all[index].irrevocable_in_words(self.supply.now));
        Ok(index)
    }
}
