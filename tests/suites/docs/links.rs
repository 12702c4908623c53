//! The links of the manual, in the repository and among the files that the Debian package has.

use super::top;
use std::process::Command;
use testkit::manual;

#[test]
fn links_work_in_the_repository() {
    let mut pages = vec![top().join("README.md")];
    pages.extend(
        ["benches", "deploy", "docs", "proto", "src"].iter().flat_map(|folder| manual::pages(&top().join(folder))),
    );
    assert_eq!(manual::broken_links(top(), &pages), [""; 0]);
}

/// The suite `package` checks the real package, which takes much longer.
#[test]
fn links_work_in_the_layout_of_the_package() {
    let root = tempfile::tempdir().unwrap();
    let copied = Command::new(top().join("deploy/linux/manual")).arg(root.path().join(manual::IN_PACKAGE)).status();
    assert!(copied.unwrap().success());
    manual::is_whole_in_package(root.path());
}

#[test]
fn missing_files_and_headings_are_found() {
    let outside = tempfile::tempdir().unwrap();
    let top = outside.path().join("manual");
    std::fs::create_dir(&top).unwrap();
    let page = "# The `user's` page\n[a](#the-users-page) [b](a.md#other) ![c](c.png) [d](..) [e](https://example.com)";
    std::fs::write(top.join("a.md"), page).unwrap();
    assert_eq!(manual::broken_links(&top, &manual::pages(&top)), ["a.md: a.md#other", "a.md: c.png", "a.md: .."]);
}
