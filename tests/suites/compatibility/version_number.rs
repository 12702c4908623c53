//! Each minor version has exactly one set of data formats, so the manual can name a version instead of a build.

use std::fs;
use testkit::pins::{Release, versions};

#[test]
fn the_minor_version_rises_with_each_data_format() {
    let minor = concat!(env!("CARGO_PKG_VERSION_MAJOR"), ".", env!("CARGO_PKG_VERSION_MINOR"));
    let file = format!("tests/data/golden/formats-{minor}.txt");
    let today = format!("data format version {}\ncentral format {}\n", license::DATA_VERSION, central::STORE_FORMAT);
    if std::env::var_os("LICRAFT_WRITE_GOLDEN").is_some() && !fs::exists(&file).unwrap() {
        fs::write(&file, &today).unwrap();
    }
    let pinned = fs::read_to_string(&file)
        .unwrap_or_else(|error| panic!("{file}: {error}. For a new version, run this with LICRAFT_WRITE_GOLDEN=1"));
    assert_eq!(today, pinned, "version {minor} has other formats: raise the minor version in Cargo.toml");
}

/// The major and minor number of each version that has had its own formats.
fn minor_versions() -> Vec<(u64, u64)> {
    let names = fs::read_dir("tests/data/golden").unwrap().map(|entry| entry.unwrap().file_name());
    let numbers = names.filter_map(|name| {
        let (major, minor) = name.to_str()?.strip_circumfix("formats-", ".txt")?.split_once('.')?;
        Some((major.parse().unwrap(), minor.parse().unwrap()))
    });
    numbers.collect()
}

#[test]
fn the_previous_minor_version_is_released_and_pinned() {
    let today: (u64, u64) =
        (env!("CARGO_PKG_VERSION_MAJOR").parse().unwrap(), env!("CARGO_PKG_VERSION_MINOR").parse().unwrap());
    let (major, minor) = minor_versions().into_iter().filter(|version| *version < today).max().unwrap();
    let prefix = format!("{major}.{minor}.");
    let row = versions::table().into_iter().rfind(|row| row.version.starts_with(&prefix));
    let row = row.unwrap_or_else(|| panic!("the table in docs/upgrade.md lacks version {major}.{minor}"));
    let commit = row.commit.unwrap_or_else(|| panic!("docs/upgrade.md must name one commit for {}", row.version));
    assert_eq!(Release::previous().commit, commit, "tests/support/testkit/pins.rs must name {}", row.version);
    let formats = fs::read_to_string(format!("tests/data/golden/formats-{major}.{minor}.txt")).unwrap();
    let listed = format!("data format version {}\n", row.data_version.unwrap());
    assert!(formats.starts_with(&listed), "the table has another data format for {} than {formats}", row.version);
}

#[test]
fn only_the_newest_data_format_of_a_development_build_is_open() {
    let open: Vec<_> = (1..=license::DATA_VERSION).filter(|version| versions::is_open(*version)).collect();
    assert!(versions::last_released() >= 9, "a release has left the table in docs/upgrade.md");
    assert!(open.is_empty() || open == [license::DATA_VERSION], "a release has only one new data format: {open:?}");
    assert!(open.is_empty() || env!("CARGO_PKG_VERSION").contains('-'));
}
