//! Embeds the manual in the binary.
//!
//! This is a macro and not a build script, so that an edit of the manual recompiles only the crate that calls it.

use proc_macro::TokenStream;
use std::collections::BTreeSet;
use std::error::Error;
use std::path::{Path, PathBuf};

/// The last section of the summary. Its pages are about the source code, so users do not get them.
const CONTRIBUTING: &str = "\n# Contributing";

/// `docs/SUMMARY.md` and every file that can be reached from it by links, as a `&[(&str, &[u8])]` of paths and contents.
/// The paths are relative to the package that is being compiled. The pages for contributors are left out.
#[proc_macro]
pub fn files(_: TokenStream) -> TokenStream {
    expand().unwrap_or_else(|error| panic!("the manual could not be embedded: {error}"))
}

fn expand() -> Result<TokenStream, Box<dyn Error>> {
    let top = Path::new(&std::env::var("CARGO_MANIFEST_DIR")?).canonicalize()?;
    let mut files = BTreeSet::new();
    let summary = top.join("docs/SUMMARY.md");
    let contents = read(&summary)?;
    let (_, last_section) = contents.split_once(CONTRIBUTING).ok_or("docs/SUMMARY.md has no section Contributing")?;
    let left_out = linked_files(&summary, last_section)?;
    let mut pending = vec![summary];
    while let Some(file) = pending.pop() {
        let is_page = file.extension().is_some_and(|extension| extension == "md");
        if left_out.contains(&file) || !files.insert(file.clone()) || !is_page {
            continue;
        }
        pending.extend(linked_files(&file, &read(&file)?)?);
    }
    let mut entries = String::new();
    for file in files {
        let path = file.strip_prefix(&top).map_err(|_| format!("{} is outside the repository", file.display()))?;
        entries += &format!("({path:?}, include_bytes!({file:?}) as &[u8]),");
    }
    Ok(format!("&[{entries}]").parse()?)
}

fn read(page: &Path) -> Result<String, String> {
    std::fs::read_to_string(page).map_err(|error| format!("{}: {error}", page.display()))
}

fn linked_files(page: &Path, text: &str) -> std::io::Result<Vec<PathBuf>> {
    let links = text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
    // This skips URLs. A broken link fails the tests of the manual, and not the build.
    let targets = links.map(|link| page.with_file_name(link)).filter(|target| target.is_file());
    targets.map(|target| target.canonicalize()).collect()
}
