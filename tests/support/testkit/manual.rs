//! Reads the Markdown pages of the manual, in the repository or in a package.

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use std::path::{Path, PathBuf};

/// Where the Debian package has the manual.
pub const IN_PACKAGE: &str = "usr/share/doc/licraft";

/// All pages in `folder` and below it.
pub fn pages(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            found.extend(pages(&path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            found.push(path);
        }
    }
    found.sort();
    found
}

fn events(page: &Path) -> Vec<Event<'static>> {
    Parser::new_ext(&std::fs::read_to_string(page).unwrap(), Options::ENABLE_TABLES).map(Event::into_static).collect()
}

/// Each piece of code in a sentence, and each line of a block of code.
pub fn code_lines(page: &Path) -> Vec<String> {
    let (mut lines, mut in_block) = (Vec::new(), false);
    for event in events(page) {
        match event {
            Event::Start(Tag::CodeBlock(_)) => in_block = true,
            Event::End(TagEnd::CodeBlock) => in_block = false,
            Event::Text(text) if in_block => lines.extend(text.lines().map(String::from)),
            Event::Code(code) => lines.push(code.into_string()),
            _ => {}
        }
    }
    lines
}

/// The anchors that forges make for the headings of a page.
fn anchors(page: &Path) -> Vec<String> {
    let (mut anchors, mut heading) = (Vec::new(), String::new());
    for event in events(page) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(text) | Event::Code(text) => heading += &text,
            Event::End(TagEnd::Heading(_)) => {
                let anchor = heading.to_lowercase().replace(' ', "-");
                anchors.push(anchor.replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', ""));
            }
            _ => {}
        }
    }
    anchors
}

/// The links of `pages` that lead to no file or heading below `top`, each as `PAGE: LINK`. URLs are not followed.
pub fn broken_links(top: &Path, pages: &[PathBuf]) -> Vec<String> {
    assert!(!pages.is_empty(), "{} has no pages", top.display());
    let (inside, mut broken) = (top.canonicalize().unwrap(), Vec::new());
    for page in pages {
        for event in events(page) {
            let Event::Start(Tag::Link { dest_url: link, .. } | Tag::Image { dest_url: link, .. }) = event else {
                continue;
            };
            let (file, anchor) = link.split_once('#').unwrap_or((&link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let works = |target: PathBuf| {
                target.starts_with(&inside) && (anchor.is_empty() || anchors(&target).iter().any(|its| its == anchor))
            };
            if !link.contains("://") && !target.canonicalize().is_ok_and(works) {
                broken.push(format!("{}: {link}", page.strip_prefix(top).unwrap().display()));
            }
        }
    }
    broken
}

/// Checks the manual of a package whose files are in `root`: the unit leads to it, and its links work.
pub fn is_whole_in_package(root: &Path) {
    let unit = include_str!("../../../deploy/debian/licraft.service");
    let first = unit.split_whitespace().find_map(|word| word.strip_prefix("file:///")).unwrap();
    let top = root.join(IN_PACKAGE);
    let pages = pages(&top);
    assert!(pages.contains(&root.join(first)), "the unit names {first}, but the package has {pages:#?}");
    assert_eq!(broken_links(&top, &pages), [""; 0]);
}

/// The target of the Help link in `html`, relative to `docs`. Checks that its page and heading exist.
#[track_caller]
pub fn help_topic(path: &str, html: &str) -> String {
    let Some((_, rest)) = html.split_once(r#"rel="help" href="/help/docs/"#) else {
        panic!("{path} has no Help link: {html}");
    };
    let topic = rest.split('"').next().unwrap();
    let (file, anchor) = topic.split_once('#').unwrap_or((topic, ""));
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs").join(file);
    let exists = page.exists() && (anchor.is_empty() || anchors(&page).iter().any(|its| its == anchor));
    assert!(exists, "{path} links to {topic}, which does not exist");
    topic.to_owned()
}
