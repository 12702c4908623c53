//! The links of the manual, in the repository and among the files that the Debian package has.

use super::top;
use std::path::Path;
use testkit::manual;

#[test]
fn links_work_in_the_repository() {
    let mut pages = vec![top().join("README.md")];
    pages.extend(
        ["benches", "deploy", "docs", "proto", "src"].iter().flat_map(|folder| manual::pages(&top().join(folder))),
    );
    assert_eq!(manual::broken_links(top(), &pages), [""; 0]);
}

/// Copies the assets as `cargo deb` does. The suite `package` checks the real package, which takes much longer.
#[test]
fn links_work_in_the_layout_of_the_package() {
    let manifest: toml::Value = toml::from_str(include_str!("../../Cargo.toml")).unwrap();
    let root = tempfile::tempdir().unwrap();
    for asset in manifest["package"]["metadata"]["deb"]["assets"].as_array().unwrap() {
        let (from, to) = (asset[0].as_str().unwrap(), asset[1].as_str().unwrap());
        if !to.starts_with(manual::IN_PACKAGE) {
            continue;
        }
        // A file keeps its path from the first part of the pattern that has a star, if its name has one, too.
        let has_star = |path: &Path| path.to_str().unwrap().contains('*');
        assert_eq!(has_star(from.as_ref()), has_star(Path::new(from).file_name().unwrap().as_ref()), "{from}");
        let fixed = Path::new(from).ancestors().skip(1).find(|folder| !has_star(folder)).unwrap();
        for file in glob::glob(top().join(from).to_str().unwrap()).unwrap().map(Result::unwrap) {
            let copy = root.path().join(to).join(file.strip_prefix(top().join(fixed)).unwrap());
            std::fs::create_dir_all(copy.parent().unwrap()).unwrap();
            std::fs::copy(file, copy).unwrap();
        }
    }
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
