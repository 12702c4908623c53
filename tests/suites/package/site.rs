//! The manual as a static site.

use super::{command, refusal, said, top};

#[test]
fn each_page_of_the_manual_is_in_the_site_and_its_search() {
    let directory = tempfile::tempdir().unwrap();
    let site = directory.path().join("site");
    let mut build = command("deploy/site");
    build.arg(&site);
    said(&mut build);
    assert!(refusal(&mut build).contains("exists"));

    let mut files = site.read_dir().unwrap().map(Result::unwrap);
    let index = files.find(|file| file.file_name().to_string_lossy().starts_with("searchindex")).unwrap();
    let index = std::fs::read_to_string(index.path()).unwrap();
    let pages = ["docs", "src/sdk"].into_iter().flat_map(|name| testkit::manual::pages(&top().join(name)));
    for page in pages.filter(|page| !page.ends_with("SUMMARY.md")) {
        let html = page.strip_prefix(top()).unwrap().with_extension("html");
        assert!(site.join(&html).exists(), "docs/SUMMARY.md lacks {}", page.display());
        assert!(index.contains(html.to_str().unwrap()), "the search lacks {}", html.display());
    }
}
