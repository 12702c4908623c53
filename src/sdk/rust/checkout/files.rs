//! The licenses that a checkout takes from license files.

use crate::license_files::LicenseFiles;
use agent::{AgentError, LicenseCount, Setup, Status};
use parking_lot::Mutex;

pub(super) struct FromFiles {
    files: Mutex<LicenseFiles>,
    taken: Vec<LicenseCount>,
    /// What the checkout needs from a server.
    rest: Vec<LicenseCount>,
}

impl FromFiles {
    /// Takes those of `licenses` that the files cover, and returns the others too.
    pub fn take(setup: &Setup, licenses: Vec<LicenseCount>) -> (Self, Vec<LicenseCount>) {
        let mut files = LicenseFiles::find(setup);
        let (coverage, now) = files.coverage();
        let (taken, mut rest): (Vec<_>, Vec<_>) =
            licenses.into_iter().partition(|wanted| wanted.count > 0 && coverage.covers(wanted, now));
        // A count of 0 is no reason to need a server.
        if !taken.is_empty() {
            rest.retain(|wanted| wanted.count > 0);
        }
        (Self { files: files.into(), taken, rest: rest.clone() }, rest)
    }

    /// Whether the checkout needs no server.
    pub const fn has_all(&self) -> bool {
        !self.taken.is_empty() && self.rest.is_empty()
    }

    /// Why one of `licenses` is not covered.
    fn denial_of(&self, licenses: &[LicenseCount]) -> Option<AgentError> {
        if licenses.is_empty() {
            return None;
        }
        let mut files = self.files.lock();
        let (coverage, now) = files.coverage();
        licenses.iter().filter(|wanted| wanted.count > 0).find_map(|wanted| coverage.denial(wanted, now))
    }

    pub fn is_held(&self) -> bool {
        self.denial_of(&self.taken).is_none()
    }

    /// Fails if a license has lapsed, and no new file renews it.
    pub fn ensure(&self) -> Result<(), AgentError> {
        if !self.is_held() {
            self.files.lock().read();
        }
        self.denial_of(&self.taken).map_or(Ok(()), Err)
    }

    /// Why the files have left a license to the server.
    pub fn denial_of_rest(&self) -> Option<AgentError> {
        self.denial_of(&self.rest)
    }

    /// The error of a checkout that has no server for the rest.
    pub fn no_connection(&self) -> AgentError {
        self.files.lock().coverage().0.no_connection(self.rest.first().map(|wanted| wanted.tag.as_str()))
    }

    pub fn notices(&self) -> Vec<String> {
        if self.taken.is_empty() {
            return Vec::new();
        }
        let mut files = self.files.lock();
        let (coverage, now) = files.coverage();
        let lapse = |wanted| Some(coverage.denial(wanted, now)?.to_string());
        self.taken.iter().filter_map(|wanted| coverage.notice(wanted, now).or_else(|| lapse(wanted))).collect()
    }

    pub fn add_to(&self, status: &mut Status) {
        if !self.taken.is_empty() {
            let mut files = self.files.lock();
            let (coverage, now) = files.coverage();
            coverage.add_to(status, &self.taken, now);
        }
    }
}
