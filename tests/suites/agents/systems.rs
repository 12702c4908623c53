//! Windows and macOS, as far as Linux can show them. The table in `src/sdk/README.md` rests on these tests.

use super::sh;
use testkit::{program, tools};

#[test]
#[ignore = "long: compiles the standard library for each system"]
fn go_compiles_for_windows_and_macos() {
    for system in ["windows GOARCH=amd64", "windows GOARCH=386", "darwin GOARCH=arm64"] {
        sh(&format!("cd src/sdk/go; export GOOS={system}; go build ./...; go vet ./..."));
    }
}

#[test]
#[ignore = "long: needs Wine"]
fn go_conforms_under_wine() {
    testkit::need_root();
    testkit::need_program("wine", "wine");
    // Programs of a Go after 1.21.4 need a library that Wine 8 lacks.
    let (go, out) = (tools::conda("go-nocgo=1.19"), tempfile::tempdir().unwrap());
    let (go, out, licraft) = (go.display(), out.path().display(), program());
    let said = sh(&format!(
        "cd src/sdk/go; unset GOROOT; export GOOS=windows PATH='{go}/bin':$PATH
        go build -o {out} ./driver
        ../../../tests/suites/agents/with-wine sh -ec 'go test -exec wine .; {licraft} agent conformance --skip inherit.ancestor -- wine {out}/driver.exe'"
    ));
    // Only `inherit.ancestor`, which needs `/proc`.
    assert!(said.contains("Skipped: 1."), "{said}");
}

#[test]
#[ignore = "long: downloads a toolchain, and checks all dependencies for each system"]
fn rust_and_c_pass_the_check_for_windows_and_macos() {
    let rust = tools::conda("rust=1.96");
    for target in ["x86_64-pc-windows-msvc", "aarch64-apple-darwin"] {
        let std = tools::conda(&format!("rust-std-{target}=1.96"));
        let (rust, std) = (rust.display(), std.display());
        sh(&format!(
            "PATH='{rust}/bin':$PATH CARGO_TARGET_DIR='{rust}/target' tests/suites/agents/check-target {target} '{std}'"
        ));
    }
}
