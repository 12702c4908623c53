//! The manual's table of versions, which defines what is released.

const MANUAL: &str = include_str!("../../../../docs/upgrade.md");

/// A row of the table.
pub struct Row {
    pub version: &'static str,
    /// Only if the row names exactly one commit.
    pub commit: Option<&'static str>,
    /// The prototype has none.
    pub data_version: Option<u64>,
}

/// Oldest first.
pub fn table() -> Vec<Row> {
    let (_, table) = MANUAL.split_once("| Version | Commit | Data format |").expect("the table of versions");
    let lines = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    lines.map(row).collect()
}

fn row(line: &'static str) -> Row {
    let cells: Vec<_> = line.split('|').map(str::trim).collect();
    let commit = cells[2].strip_circumfix('`', '`');
    // A cell that is misread must not open a released format.
    let data_version = match cells[3].split(' ').next().unwrap() {
        "none" => None,
        number => Some(number.parse().unwrap_or_else(|error| panic!("{line}: {error}"))),
    };
    Row { version: cells[1], commit, data_version }
}

/// The newest data format version that a release has.
pub fn last_released() -> u64 {
    table().iter().filter_map(|row| row.data_version).max().unwrap()
}

/// Whether a data format version may still change: this is a development build, and no release has the version.
pub fn is_open(data_version: u64) -> bool {
    // The commit of a release cannot name itself in the table, so the table alone would freeze its format too late.
    let is_development = !env!("CARGO_PKG_VERSION_PRE").is_empty();
    is_development && data_version > last_released()
}
