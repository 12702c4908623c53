//! The agents for Go, Java and Python with the oldest toolchain that their READMEs promise, and with the newest one.

use super::{HOST_NAME_RULES, JAVA, need_sdks, sh};
use testkit::{program, tools};

/// Builds into `$OUT` with a package of conda-forge, and gives `driver` to the conformance run.
fn conforms_with(package: &str, build: &str, driver: &str) {
    let (tool, out) = (tools::conda(package), tempfile::tempdir().unwrap());
    let (tool, out) = (tool.display(), out.path().display());
    let with = |script: &str| sh(&format!("unset GOROOT; TOOL='{tool}' OUT='{out}'; PATH=$TOOL/bin:$PATH; {script}"));
    with(build);
    // These depend most on the standard library.
    let some = "--only basics,answers,tls,proofs,proxy,calls,license-file.places";
    let only = if testkit::all() { format!("--skip {HOST_NAME_RULES}") } else { some.into() };
    let said = with(&format!("'{}' agent conformance {only} -- {driver}", program()));
    assert!(said.contains(if testkit::all() { "Skipped: 2." } else { "ok     proofs." }), "{said}");
}

fn go(version: &str) {
    let build = "cd src/sdk/go; $TOOL/bin/go build -o $OUT ./driver";
    let tests = if testkit::all() { "; go test ." } else { "" };
    conforms_with(&format!("go-nocgo={version}"), &format!("{build}{tests}"), "$OUT/driver");
}

#[test]
#[ignore = "long: downloads a toolchain; `go_conforms` checks all rules with the Go of this machine"]
fn newest_go() {
    go("1.26");
}

#[test]
#[ignore = "long: downloads a toolchain"]
fn oldest_go() {
    go("1.19");
}

#[test]
#[ignore = "long: downloads two toolchains"]
fn oldest_and_newest_java() {
    let driver = format!("$TOOL/bin/{}", JAVA.replace("target/sdk", "$OUT"));
    for package in ["openjdk=17.0.3", "openjdk=25"] {
        conforms_with(package, "src/sdk/java/build $OUT; src/sdk/java/test $OUT", &driver);
    }
}

#[test]
#[ignore = "long: downloads two toolchains"]
fn oldest_and_newest_python() {
    need_sdks();
    for package in ["python=3.11", "python=3.15"] {
        let build = "$TOOL/bin/python -m venv $OUT; $OUT/bin/pip install --quiet target/sdk/*.whl";
        conforms_with(package, build, "$OUT/bin/python src/sdk/python/examples/driver.py");
    }
}
