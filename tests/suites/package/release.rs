//! What a release is made of: the systems that run it, the SBOM, signatures, and `deploy/release` itself.

use super::{ARM, WINDOWS, command, cross, need_cross_tools, need_windows_tools, refusal, release_lock, said, top};
use serde_json::Value;
use std::path::Path;

fn script(name: &str) -> std::process::Command {
    command(top().join("deploy").join(name))
}

/// Asks the library of the CycloneDX project.
fn is_valid(sbom: &Path) -> bool {
    let check = "import sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
print(JsonStrictValidator(SchemaVersion.V1_5).validate_str(open(sys.argv[1]).read()))";
    let python = testkit::tools::python("cyclonedx-python-lib[json-validation]==11.14.0").join("bin/python");
    let problem = said(command(python).args(["-c", check]).arg(sbom));
    println!("{}: {problem:.500}", sbom.display());
    problem.trim() == "None"
}

#[test]
fn the_program_needs_no_more_than_rhel_9_has() {
    said(script("linux/check-symbols").args(["--glibc", "2.34", testkit::program()]));
}

#[test]
fn newer_symbols_and_other_libraries_are_found() {
    let folder = tempfile::tempdir().unwrap();
    let (source, program) = (folder.path().join("new.c"), folder.path().join("new"));
    std::fs::write(&source, "#include <stdlib.h>\nint main(void) { return arc4random(); }").unwrap();
    let flags = ["-Wl,-z,pack-relative-relocs,--no-as-needed,-rpath,/opt/build", "-lresolv", "-o"];
    said(command("cc").arg(source).args(flags).arg(&program));
    let found = refusal(script("linux/check-symbols").arg(program));
    for need in ["GLIBC_2.34", "GLIBC_2.36", "for arc4random", "GLIBC_ABI_DT_RELR", "libresolv.so", "/opt/build"] {
        assert!(found.contains(need), "{found}");
    }
}

#[test]
fn a_missing_rust_target_is_named_with_the_command_that_adds_it() {
    let directory = tempfile::tempdir().unwrap();
    let mut build = command("src/sdk/c/build");
    let found = refusal(build.arg(directory.path()).env("CARGO_BUILD_TARGET", "sparcv9-sun-solaris"));
    assert!(found.contains("Run: rustup target add sparcv9-sun-solaris"), "{found}");
}

#[test]
#[ignore = "long: installs the validator"]
fn the_sbom_is_valid_and_lists_what_is_linked() {
    let text = said(script("sbom").arg("licraft"));
    let sbom: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(sbom["metadata"]["component"]["version"], env!("CARGO_PKG_VERSION"));
    let parts = sbom["components"].as_array().unwrap();
    let part = |name: &str| parts.iter().find(|part| part["name"] == name);
    assert_eq!(part("sled").unwrap()["purl"], "pkg:cargo/sled@0.34.7");
    assert!(part("aws-lc-sys").unwrap()["hashes"].is_array() && part("Inter").is_some());
    assert_eq!(["proptest", "prost-build", "windows-sys"].map(part), [None; 3]);
    assert_eq!(parts.iter().find(|part| part["licenses"].is_null()), None);

    let file = tempfile::NamedTempFile::new().unwrap();
    for (text, valid) in [(text.replace("SHA-256", "SHA-255"), false), (text, true)] {
        std::fs::write(&file, text).unwrap();
        assert_eq!(is_valid(file.path()), valid);
    }
}

#[test]
#[ignore = "long: builds a release"]
fn one_command_builds_a_release() {
    need_windows_tools();
    let _lock = release_lock();
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("release");
    let mut release = cross(WINDOWS, "deploy/release");
    said(release.args(["--program", testkit::program(), "--out"]).arg(&out));
    assert!(refusal(&mut release).contains("exists"));
    assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 1);

    let checked = said(command("sha256sum").args(["--check", "--strict", "SHA256SUMS"]).current_dir(&out));
    let files: Vec<_> = checked.lines().map(|line| line.strip_suffix(": OK").unwrap()).collect();
    assert_eq!(files.len() + 1, std::fs::read_dir(&out).unwrap().count());
    let count = |end| files.iter().filter(|file| file.ends_with(end)).count();
    assert_eq!([".deb", ".rpm", ".tar", ".whl", ".jar", ".cdx.json", ".tar.gz"].map(count), [1, 1, 1, 2, 1, 2, 6]);
    assert_eq!(["-windows-x86_64.zip", "-win_amd64.whl", ".nupkg"].map(count), [1, 1, 1]);
    assert!(files.iter().filter(|file| file.ends_with(".cdx.json")).all(|file| is_valid(&out.join(file))));

    let using = "for archive in release/*.tar.gz; do tar -xf $archive; done
        licraft-[0-9]*/licraft version
        image=$(tar -xOf release/licraft-image-*.tar manifest.json | grep -o 'localhost/[a-z0-9:.-]*')
        grep -F $image} licraft-containers-*/compose.yaml
        grep -x appVersion:.${image#*:} licraft-containers-*/helm/Chart.yaml
        ls release/licraft_agent-$(licraft-source-*/deploy/version --strict numeric)-*-manylinux_2_28_*.whl
        (cd licraft-c-* && cc examples/product.c -I. -L. -llicraft && ./install ../prefix)
        ls licraft-repositories-*/goproxy/*/agent/@v/*.zip licraft-repositories-*/maven/licraft/*/*/*.pom
        (cd licraft-go-* && go vet ./example)
        javac -cp release/*.jar licraft-source-*/src/sdk/java/examples/Example.java
        grep -F pkg:cargo/windows-sys release/licraft-c-*.cdx.json
        python3 -m zipfile --extract release/*.zip windows
        python3 -m zipfile --extract release/*.nupkg nuget
        cmp windows/*/licraft.dll nuget/runtimes/win-x64/native/licraft.dll
        cmp licraft-c-*/liblicraft.so nuget/runtimes/linux-x64/native/liblicraft.so
        python3 -m venv venv
        venv/bin/pip install --no-index --find-links release licraft-agent
        venv/bin/python -c 'import licraft'";
    said(command("sh").args(["-exc", using]).current_dir(&folder));
}

#[test]
#[ignore = "long: builds a release for both architectures"]
fn gpg_rpm_and_debsig_verify_a_signed_release() {
    need_cross_tools();
    need_windows_tools();
    testkit::need_program("gpg-agent", "gnupg");
    testkit::need_program("debsig-verify", "debsig-verify");
    let _lock = release_lock();
    said(cross(ARM, "tests/runner/cross").args([WINDOWS, "tests/suites/package/signing"]));
}

#[test]
#[ignore = "long: generates keys, and needs rpm and debsig-verify"]
fn subkeys_and_old_keys_sign_verifiably_or_are_refused() {
    testkit::need_program("rpmsign", "rpm");
    testkit::need_program("gpg-agent", "gnupg");
    testkit::need_program("debsig-verify", "debsig-verify");
    said(&mut command("tests/suites/package/keys"));
}
