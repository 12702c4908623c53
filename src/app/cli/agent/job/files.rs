//! The licenses that a command takes from license files instead of a server.

use super::super::program::say;
use super::super::{CliError, directory, setup};
use super::{Args, job_product};
use client::license_files::LicenseFiles;
use client::{RootPin, Setup};

impl Args {
    fn setup_for_files(&self) -> Result<Setup, CliError> {
        let setup = setup(&self.connection, Some(job_product()))?;
        setup.check()?;
        Ok(setup)
    }

    /// Leaves only those licenses to the server that no file covers.
    pub(super) fn take_from_files(&mut self) -> Result<LicenseFiles, CliError> {
        let mut files = LicenseFiles::find(&self.setup_for_files()?);
        let (coverage, now) = files.coverage();
        self.licenses.iter().filter_map(|wanted| coverage.notice(wanted, now)).for_each(say);
        self.licenses.retain(|wanted| !coverage.covers(wanted, now));
        self.file_denial = self.licenses.iter().find_map(|wanted| coverage.denial(wanted, now));
        Ok(files)
    }

    /// Fails if the command has no server for the remaining licenses, and a license file explains why it needs one.
    pub(super) fn require_server(&mut self, files: &mut LicenseFiles) -> Result<(), CliError> {
        let is_named = self.connection.connection_string.is_some() || !self.connection.url.is_empty();
        if is_named || self.first_use.is_some() || client::has_state(&directory::resolve(&self.connection.dir)) {
            return Ok(());
        }
        if let Some(denial) = self.file_denial.take() {
            return Err(denial.into());
        }
        let setup = self.setup_for_files()?;
        if setup.settings.root == Some(RootPin::Any) && self.is_in_standard_directory(&setup) {
            return Err(CliError::failed("the license files of this machine are not used")
                .because("vendors can use the same tags, and the command does not name its vendor")
                .hint("add --root with the vendor's root certificate"));
        }
        let (coverage, _) = files.coverage();
        if coverage.sources.is_empty() && coverage.foreign.is_none() {
            return Ok(());
        }
        Err(coverage.no_connection(self.licenses.first().map(|wanted| wanted.tag.as_str())).into())
    }

    fn is_in_standard_directory(&self, setup: &Setup) -> bool {
        let mut files = LicenseFiles::read_for(setup, true);
        let (coverage, now) = files.coverage();
        self.licenses.iter().any(|wanted| coverage.covers(wanted, now))
    }

    /// For a command that does not start.
    pub(super) fn tell_file_denial(&self) {
        self.file_denial.iter().for_each(say);
    }
}
