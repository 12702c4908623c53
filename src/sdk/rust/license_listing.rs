//! Describes the license files of this machine for `licraft agent status`. Unlike a checkout, it writes no clock record.

use crate::license_files::{files_at, places, stored_clock};
use crate::{machine_code, now, system};
use agent::license_file::{self, Block, Coverage, MAX_FILE, Source};
use agent::{LicenseCount, Now, RootPin, Setup};
use serde::Serialize;
use std::path::Path;

/// One block of a license file, or a file that has no usable block.
#[derive(Debug, Default, Serialize)]
#[non_exhaustive]
pub struct ListedFile {
    pub path: String,
    pub customer: Option<String>,
    pub machine: Option<String>,
    pub issued: Option<String>,
    /// Why it gives a product on this machine nothing, whatever its terms.
    pub problem: Option<String>,
    pub licenses: Vec<ListedLicense>,
}

/// A license in a file.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ListedLicense {
    pub tag: String,
    pub name: String,
    /// What the file gives its own machine now.
    pub count: u64,
    pub paid_until: Option<String>,
    pub valid_until: Option<String>,
    /// What a product would tell its user, such as a trial or an expiry.
    pub notice: Option<String>,
}

impl ListedFile {
    fn unusable(path: &Path, problem: String) -> Self {
        Self { path: path.display().to_string(), problem: Some(problem), ..Self::default() }
    }

    fn unreadable(path: &Path, why: &dyn std::fmt::Display) -> Self {
        Self::unusable(path, format!("It cannot be read ({why}). Check its path, and let every user read it."))
    }

    fn damaged(path: &Path) -> Self {
        Self::unusable(path, "It has been changed, or is incomplete. Save it again from the vendor's message.".into())
    }

    fn of(path: &Path, block: &Block, setup: &Setup) -> Self {
        let path = path.display().to_string();
        let now = now();
        let mut clock = stored_clock(block, now);
        clock.advance(block, now);
        // The terms of a file for another machine are of interest too.
        let mut coverage = Coverage::new(setup, Some(block.machine.clone()));
        coverage.sources.push(Source { path: path.clone(), block: block.clone(), clock });
        Self {
            path,
            customer: Some(block.customer.clone()),
            machine: Some(block.machine.clone()),
            issued: Some(agent::date(block.issued)),
            problem: problem(block, setup),
            licenses: block.tags().filter_map(|tag| ListedLicense::of(tag, &coverage, setup, now)).collect(),
        }
    }
}

impl ListedLicense {
    fn of(tag: &str, coverage: &Coverage, setup: &Setup, now: Now) -> Option<Self> {
        let one = LicenseCount { tag: tag.into(), count: 1 };
        let line = coverage.line(&one, now)?;
        let owned = coverage.available(now).into_iter().find(|license| license.tag == tag);
        let notice = match coverage.denial(&one, now) {
            None => coverage.notice(&one, now),
            // Only the product knows its version.
            Some(denial) if denial.code() == "version-not-allowed" && setup.software_version.is_none() => {
                Some(format!("{tag} is limited to some versions. To check one, add --software-version."))
            }
            Some(denial) => Some(denial.to_string()),
        };
        Some(Self {
            tag: line.tag,
            name: line.name,
            count: owned.map_or(0, |license| license.owned),
            paid_until: line.paid_until,
            valid_until: line.valid_until,
            notice,
        })
    }
}

fn problem(block: &Block, setup: &Setup) -> Option<String> {
    let root = setup.settings.root.as_ref().and_then(RootPin::fingerprint);
    if root.is_some_and(|root| root != block.root) {
        return Some("It is from another vendor.".into());
    }
    let code = machine_code();
    if block.is_for(code.as_deref().ok()) {
        return None;
    }
    Some(match code {
        Ok(code) => format!("It is for another machine. Ask the vendor for a file for the machine code {code}."),
        Err(error) => format!("It is for another machine ({error})."),
    })
}

/// The files in `LICRAFT_LICENSE` and in the standard directory.
#[must_use]
pub fn license_files(setup: &Setup) -> Vec<ListedFile> {
    let standard = system::license_directory();
    let mut listed = Vec::new();
    for place in places(true) {
        match files_at(&place) {
            // Only a path that the user has named must exist.
            Ok(_) if Some(&place) == standard.as_ref() && !place.exists() => {}
            Ok(paths) => listed.extend(paths.iter().flat_map(|path| blocks(path, setup))),
            Err(error) => listed.push(ListedFile::unreadable(&place, &error)),
        }
    }
    listed
}

fn blocks(path: &Path, setup: &Setup) -> Vec<ListedFile> {
    let content = match input::file::bytes(path, MAX_FILE) {
        Ok(content) => content,
        Err(error) => return vec![ListedFile::unreadable(path, &error)],
    };
    let describe = |block: Result<Block, String>| match block {
        Ok(block) => ListedFile::of(path, &block, setup),
        Err(_) => ListedFile::damaged(path),
    };
    license_file::read(&content).into_iter().map(describe).collect()
}
