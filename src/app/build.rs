//! The build script: tells `main.rs` its profile and its level of optimization. The commit comes from the crate `commit`.

use std::env::{VarError, var};
use std::path::Path;

fn main() -> Result<(), VarError> {
    println!("cargo:rerun-if-changed=src/app/build.rs");
    println!("cargo:rustc-env=LICRAFT_BUILD_PROFILE={}", profile(Path::new(&var("OUT_DIR")?)));
    // RUSTFLAGS come after the flags of the profile, and the last one counts.
    let (flags, level) = (var("CARGO_ENCODED_RUSTFLAGS")?, var("OPT_LEVEL")?);
    let forced = flags.rsplit('\x1f').find_map(|flag| match flag {
        "-O" => Some("3"),
        _ => flag.split_once("opt-level=").map(|(_, level)| level),
    });
    println!("cargo:rustc-env=LICRAFT_BUILD_OPT_LEVEL={}", forced.unwrap_or(&level));
    Ok(())
}

/// Cargo's variable `PROFILE` is only ever `debug` or `release`. The real name is in the path: `target/dist/build/…`.
/// The profiles `test` and `bench` have no folders of their own, and count as `dev` and `release`.
fn profile(out: &Path) -> &str {
    let folder = out.ancestors().find(|folder| folder.ends_with("build")).and_then(Path::parent);
    match folder.and_then(Path::file_name).and_then(|name| name.to_str()) {
        Some("debug") => "dev",
        Some(name) => name,
        None => "unknown",
    }
}
