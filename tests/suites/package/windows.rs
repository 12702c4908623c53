//! The files of a release for Windows. The steps of a vendor are in `windows`.

use super::{WINDOWS, command, cross, need_windows_tools, refusal, release_lock, said};
use std::path::Path;

fn pack(out: &Path) {
    said(cross(WINDOWS, "deploy/linux/toolchain").args(["x86_64", "deploy/windows/pack"]).arg(out));
}

#[test]
#[ignore = "long: compiles the C library for Windows, and needs Wine"]
fn the_zip_and_the_wheel_get_licenses_under_wine() {
    testkit::need_root();
    need_windows_tools();
    for (program, package) in [("wine", "wine"), ("cmake", "cmake"), ("clang", "clang"), ("lld-link", "lld")] {
        testkit::need_program(program, package);
    }
    let _lock = release_lock();
    let python = testkit::tools::conda_for_windows("python=3.11").join("python.exe");
    let release = tempfile::tempdir().unwrap();
    pack(release.path());
    let mut vendor = command("tests/suites/agents/with-wine");
    said(vendor.arg("tests/suites/package/windows").arg(release.path()).arg(testkit::program()).arg(python));
}

/// Cargo links both DLLs again, because they take turns at one path.
#[test]
#[ignore = "long: compiles the C library for Windows"]
fn a_second_build_gives_the_same_zip_and_wheel() {
    need_windows_tools();
    let _lock = release_lock();
    let [first, second] = [(); 2].map(|()| {
        let release = tempfile::tempdir().unwrap();
        pack(release.path());
        said(command("sh").args(["-ec", "sha256sum *.zip *.whl"]).current_dir(&release))
    });
    assert_eq!(first, second);
}

#[test]
#[ignore = "long: needs MinGW"]
fn imports_that_windows_10_lacks_are_found() {
    need_windows_tools();
    let folder = tempfile::tempdir().unwrap();
    let source = folder.path().join("new.c");
    let library = folder.path().join("new.dll");
    let calls = "void pthread_self(void), CreatePseudoConsole(void), Sleep(void);
        void call(void) { pthread_self(); CreatePseudoConsole(); Sleep(); }";
    std::fs::write(&source, calls).unwrap();
    let flags = ["-shared", "-l:libwinpthread.dll.a", "-o"];
    said(command("x86_64-w64-mingw32-gcc").arg(source).args(flags).arg(&library));
    let found = refusal(command("deploy/windows/check-imports").arg(library));
    assert!(found.contains("libwinpthread-1.dll") && found.contains("CreatePseudoConsole"), "{found}");
    assert!(!found.contains("Sleep"), "{found}");
}

#[test]
fn missing_tools_are_named_before_the_build() {
    let empty = tempfile::tempdir().unwrap();
    let found = refusal(command("/bin/bash").arg("deploy/windows/need-cross").env("PATH", empty.path()));
    assert!(found.contains("apt-get install gcc-mingw-w64-x86-64-posix nasm llvm"), "{found}");
}
