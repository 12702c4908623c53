//! Labels, with which operators find licenses.

use super::{License, MAX_LABEL, MAX_LABELS};
use crate::basics::{LicenseId, Reason, Refusal, at, inputs, invalid, refuse};
use crate::history::Subject;
use crate::messages::{EventValues, Text};
use crate::state::{Apply, Done, Outcome};
use smallvec::SmallVec;

impl Apply<'_> {
    pub fn label_license(&mut self, id: LicenseId, add: &[String], remove: &[String]) -> Done {
        let license = self.license(id)?;
        add.iter().try_for_each(|label| check_label(label).map_err(at("add")))?;
        let mut labels: Vec<String> =
            license.labels.iter().chain(add).filter(|l| !remove.contains(l)).cloned().collect();
        labels.sort_unstable();
        labels.dedup();
        if labels.len() > MAX_LABELS {
            let message = format!("\"{}\" would have {} labels; at most {MAX_LABELS}.", license.name, labels.len());
            return Err(refuse(Reason::Limit, message));
        }
        if labels != license.labels {
            let account = license.account;
            let values = EventValues::LicenseLabelled {
                license: Text::new(&license.name),
                labels: labels.iter().map(Text::new).collect(),
            };
            self.state.licenses.put(License { labels, ..license.clone() }, self.changes);
            self.inform_about(account, values, SmallVec::from([Subject::License(id)]));
        }
        Ok(Outcome::Done)
    }

    pub fn change_license(&mut self, id: LicenseId, change: impl FnOnce(&mut License)) {
        self.state.licenses.edit(&id, self.changes).map(change);
    }

    pub fn license(&self, id: LicenseId) -> Result<&License, Refusal> {
        self.state.license(id).ok_or_else(|| refuse(Reason::NotFound, format!("There is no license {id}.")))
    }
}

/// Checks a label. It has no commas, because they separate labels on the command line.
fn check_label(label: &str) -> Result<(), Refusal> {
    inputs::name("label", label)?;
    if label.len() > MAX_LABEL || label.contains(',') {
        return Err(invalid(format!("A label has at most {MAX_LABEL} bytes and no comma.")));
    }
    Ok(())
}
