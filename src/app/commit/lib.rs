//! The commit from which the program is built.
//!
//! This is a macro, because a build script that watches git rebuilds all of its package after each commit: the library,
//! the tests and the benchmarks. The macro rebuilds only the file that uses it. It reads the files of git itself,
//! because `cargo install --git` needs no `git`, and `git` refuses the repository of another user.

use proc_macro::{Literal, TokenStream, TokenTree};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The hash of the commit of the package that is being compiled, or `"unknown"`.
#[proc_macro]
pub fn hash(_: TokenStream) -> TokenStream {
    let mut watched = Watched::default();
    let hash = std::env::var_os("CARGO_MANIFEST_DIR").and_then(|top| head(Path::new(&top), &mut watched));
    let hash = hash.filter(|hash| hash.len() >= 40 && hash.bytes().all(|digit| digit.is_ascii_hexdigit()));
    // Cargo compiles again when an included file changes. The program does not contain these files.
    let include = |file| format!("const _: &[u8] = include_bytes!({file:?});");
    let includes: String = watched.0.iter().filter_map(|file| file.to_str()).map(include).collect();
    let hash = Literal::string(hash.as_deref().unwrap_or("unknown"));
    format!("{{ {includes} {hash} }}").parse().unwrap_or_else(|_| TokenTree::from(hash).into())
}

/// The files of which one changes when the commit does.
#[derive(Default)]
struct Watched(Vec<PathBuf>);

impl Watched {
    /// Returns whether the file exists. Only then can it be watched.
    fn add(&mut self, file: PathBuf) -> bool {
        let exists = file.is_file();
        self.0.extend(exists.then_some(file));
        exists
    }

    fn read(&mut self, file: PathBuf) -> Option<String> {
        let text = read(&file)?;
        self.0.push(file);
        Some(text)
    }
}

fn read(file: &Path) -> Option<String> {
    Some(std::fs::read_to_string(file).ok()?.trim().to_owned())
}

/// Looks only in `top`. A repository further up is that of someone who has unpacked a source archive there.
fn head(top: &Path, watched: &mut Watched) -> Option<String> {
    // In a worktree, `.git` names the folder with its own HEAD, which names the folder with the branches.
    let own = read(&top.join(".git"));
    let own = top.join(own.as_deref().and_then(|link| link.strip_prefix("gitdir: ")).unwrap_or(".git"));
    let common = read(&own.join("commondir")).map_or_else(|| own.clone(), |common| own.join(common));
    let head = watched.read(own.join("HEAD"))?;
    let Some(branch) = head.strip_prefix("ref: ") else { return Some(head) };
    if watched.add(common.join("reftable/tables.list")) {
        // Only git reads this binary format.
        watched.add(own.join("reftable/tables.list"));
        let asked = Command::new("git").arg("--git-dir").arg(&own).args(["rev-parse", "HEAD"]).output().ok()?;
        return Some(String::from_utf8_lossy(&asked.stdout).trim().to_owned());
    }
    if let Some(hash) = watched.read(common.join(branch)) {
        return Some(hash);
    }
    // The next commit will create the file of the branch. It also changes these.
    if !watched.add(own.join("logs/HEAD")) {
        watched.add(own.join("index"));
    }
    let packed = watched.read(common.join("packed-refs"))?;
    packed.lines().find_map(|line| Some(line.strip_suffix(branch)?.strip_suffix(' ')?.to_owned()))
}
