//! Each minor version has exactly one set of data formats, so the manual can name a version instead of a build.

use std::fs;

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
