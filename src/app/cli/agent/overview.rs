//! `licraft agent status` and `licraft agent machine-code`: what this machine has, without a word to a server.

use super::super::output::{Format, Row, cell, print_json, print_list, print_one, put};
use super::connection::{no_state, registered_with_another_root, root_change};
use super::status::print_status;
use super::{CliError, Connection, FOLDER, directory, open, setup};
use client::inspection::{self, StateDirectory};
use client::license_listing::{ListedFile, ListedLicense, license_files};
use client::{Client, Setup, Status};
use serde::Serialize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The output of `licraft agent status`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Overview {
    /// `None` if there is no product, or several to choose from.
    #[serde(flatten)]
    status: Option<Status>,
    /// Where the status is from.
    directory: Option<String>,
    other_directories: Vec<OtherDirectory>,
    machine_code: Option<String>,
    license_files: Vec<ListedFile>,
}

#[derive(Serialize)]
struct OtherDirectory {
    path: String,
    /// The command that shows it. `None` for the SDKs for Go and Java.
    command: Option<String>,
}

impl OtherDirectory {
    fn of(found: &StateDirectory) -> Self {
        let path = found.path.display().to_string();
        let command = format!("licraft agent status --dir {}", input::shell::word(&path));
        Self { path, command: found.is_readable.then_some(command) }
    }
}

pub(super) fn machine_code(format: Format) -> Result<ExitCode, CliError> {
    let code = client::machine_code()
        .map_err(|error| CliError::failed("this machine has no machine code").because(error.to_string()))?;
    match format {
        Format::Json => print_json(&serde_json::json!({ "machineCode": code })),
        Format::Table | Format::Plain => put(&format!("{code}\n")),
    }
    Ok(ExitCode::SUCCESS)
}

pub(super) fn status(mut connection: Connection, format: Format) -> Result<ExitCode, CliError> {
    // Standard input can be read only once.
    connection.given_string()?;
    let setup = setup(&connection, None)?;
    let is_named = connection.dir.as_os_str() != FOLDER;
    let own = directory::resolve_for_first_use(&connection.dir);
    let mut found = inspection::directories_of(&own);
    if !is_named {
        found.extend(inspection::default_directories()?);
    }
    if is_named && found.is_empty() {
        return Err(no_state(&own));
    }

    let shown = choose(&own, &found);
    found.retain(|other| Some(&other.path) != shown.as_ref());
    let license_files = license_files(&setup);
    let status = match &shown {
        // A product without an SDK relies on this command to store that a license has expired.
        Some(path) if *path == own && !inspection::belongs_to_checkout(path) => Some(open(&connection, None)?.status()),
        Some(path) => Some(inspect(&mut connection, path, setup)?),
        None => None,
    };
    let overview = Overview {
        status,
        directory: shown.map(|path| path.display().to_string()),
        other_directories: found.iter().map(OtherDirectory::of).collect(),
        machine_code: client::machine_code().ok(),
        license_files,
    };
    overview.print(format);
    if overview.status.is_none() && overview.other_directories.is_empty() && overview.license_files.is_empty() {
        // This also reports a registration that only root can read.
        open(&connection, None).map_err(|error| {
            error.hint("register with `licraft agent register`, or send the vendor the machine code, and save the license file as \
                 /etc/licraft-licenses/NAME.lic")
        })?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The command's own directory comes first, so that a product with an SDK does not change what a script sees.
fn choose(own: &Path, found: &[StateDirectory]) -> Option<PathBuf> {
    match found {
        _ if Client::exists(own) => Some(own.into()),
        [only] if only.is_readable => Some(only.path.clone()),
        _ => None,
    }
}

/// Reads the directory of a checkout. The options apply only to this output.
fn inspect(connection: &mut Connection, path: &Path, setup: Setup) -> Result<Status, CliError> {
    connection.dir = path.into();
    if root_change(connection, &setup)?.is_some_and(|change| change.ends_registration) {
        return Err(registered_with_another_root().hint(format!("check --root for {}", path.display())));
    }
    Ok(inspection::status(path, setup)?)
}

impl Overview {
    fn print(&self, format: Format) {
        match (format, &self.status) {
            (Format::Json, _) => print_json(self),
            (Format::Table, _) => self.print_for_people(),
            // A script would take further lines for licenses.
            (Format::Plain, Some(status)) => print_status(status, format),
            (Format::Plain, None) => {
                let directories = self.other_directories.iter().map(|other| &other.path);
                let paths = directories.chain(self.license_files.iter().map(|file| &file.path));
                paths.for_each(|path| put(&format!("{path}\n")));
            }
        }
    }

    fn print_for_people(&self) {
        let mut heading = Row::new().with("machineCode", cell(self.machine_code.clone()));
        if let Some(directory) = &self.directory {
            heading = heading.with("directory", cell(directory.as_str()));
        }
        print_one(Format::Table, &heading);
        if let Some(status) = &self.status {
            put("\n");
            print_status(status, Format::Table);
        }
        self.license_files.iter().for_each(print_file);
        if self.other_directories.is_empty() {
            return;
        }
        put(if self.status.is_some() { "\nOther state directories:\n" } else { "\nState directories:\n" });
        for OtherDirectory { path, command } in &self.other_directories {
            match command {
                Some(command) => put(&format!("  {command}\n")),
                None => put(&format!("  {path} (only its product can show it, because it uses Go or Java)\n")),
            }
        }
    }
}

fn print_file(file: &ListedFile) {
    let mut row = Row::new().with("licenseFile", cell(file.path.as_str()));
    for (name, value) in
        [("customer", &file.customer), ("machine", &file.machine), ("issued", &file.issued), ("problem", &file.problem)]
    {
        if let Some(value) = value {
            row = row.with(name, cell(value.as_str()));
        }
    }
    put("\n");
    print_one(Format::Table, &row);
    if file.licenses.is_empty() {
        return;
    }
    put("\n");
    print_list(Format::Table, "licenses", &Vec::from_iter(file.licenses.iter().map(license_row)));
    for notice in file.licenses.iter().filter_map(|license| license.notice.as_ref()) {
        put(&format!("{notice}\n"));
    }
}

fn license_row(license: &ListedLicense) -> Row {
    Row::new()
        .with("license", cell(license.name.as_str()))
        .with("tag", cell(license.tag.as_str()))
        .with("count", cell(license.count))
        .with("paidUntil", cell(license.paid_until.clone()))
        .with("validUntil", cell(license.valid_until.clone()))
}
