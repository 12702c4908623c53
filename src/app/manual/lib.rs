//! Embeds the manual in the binary.
//!
//! This is a macro and not a build script, so that an edit of the manual recompiles only the crate that calls it.

use proc_macro::TokenStream;
use std::collections::BTreeSet;
use std::error::Error;
use std::path::Path;

/// `docs/SUMMARY.md` and every file that can be reached from it by links, as a `&[(&str, &[u8])]` of paths and contents.
/// The paths are relative to the package that is being compiled.
#[proc_macro]
pub fn files(_: TokenStream) -> TokenStream {
    expand().unwrap_or_else(|error| panic!("the manual could not be embedded: {error}"))
}

fn expand() -> Result<TokenStream, Box<dyn Error>> {
    let top = Path::new(&std::env::var("CARGO_MANIFEST_DIR")?).canonicalize()?;
    let mut files = BTreeSet::new();
    let mut pending = vec![top.join("docs/SUMMARY.md")];
    while let Some(file) = pending.pop() {
        let is_page = file.extension().is_some_and(|extension| extension == "md");
        if !files.insert(file.clone()) || !is_page {
            continue;
        }
        let text = std::fs::read_to_string(&file).map_err(|error| format!("{}: {error}", file.display()))?;
        let links = text.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
        // This skips URLs. A broken link fails the tests of the manual, and not the build.
        for target in links.map(|link| file.with_file_name(link)).filter(|target| target.is_file()) {
            pending.push(target.canonicalize()?);
        }
    }
    let mut entries = String::new();
    for file in files {
        let path = file.strip_prefix(&top).map_err(|_| format!("{} is outside the repository", file.display()))?;
        entries += &format!("({path:?}, include_bytes!({file:?}) as &[u8]),");
    }
    Ok(format!("&[{entries}]").parse()?)
}
