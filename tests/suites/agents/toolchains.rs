//! Each agent with the oldest toolchain that its README promises, and with the newest one.

use super::{JAVA, need_sdks, sh};
use testkit::{program, tools};

/// Builds into `$OUT` with a package of conda-forge, and gives `drivers` to the conformance run.
fn conforms_with(package: &str, build: &str, drivers: &[&str]) {
    let (tool, out) = (tools::conda(package), tempfile::tempdir().unwrap());
    let (tool, out) = (tool.display(), out.path().display());
    let with = |script: &str| sh(&format!("unset GOROOT; TOOL='{tool}' OUT='{out}'; PATH=$TOOL/bin:$PATH; {script}"));
    with(build);
    // These depend most on the standard library.
    let only = if testkit::all() { "" } else { "--only basics,answers,tls,proofs,proxy,calls" };
    for driver in drivers {
        let said = with(&format!("'{}' agent conformance {only} -- {driver}", program()));
        assert!(said.contains(if only.is_empty() { "Skipped: 0." } else { "ok     proofs." }), "{said}");
    }
}

fn go(version: &str) {
    let build = "cd src/sdk/go; $TOOL/bin/go build -o $OUT ./driver";
    let tests = if testkit::all() { "; go test ." } else { "" };
    conforms_with(&format!("go-nocgo={version}"), &format!("{build}{tests}"), &["$OUT/driver"]);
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
        conforms_with(package, "src/sdk/java/build $OUT; src/sdk/java/test $OUT", &[&driver]);
    }
}

#[test]
#[ignore = "long: downloads two toolchains"]
fn oldest_and_newest_python() {
    need_sdks();
    for package in ["python=3.11", "python=3.15"] {
        let build = "$TOOL/bin/python -m venv $OUT; $OUT/bin/pip install --quiet target/sdk/*.whl";
        conforms_with(package, build, &["$OUT/bin/python src/sdk/python/examples/driver.py"]);
    }
}

#[test]
#[ignore = "long: downloads two toolchains, and builds all dependencies with each"]
fn oldest_and_newest_rust_and_c() {
    let build = "unset RUSTC_WORKSPACE_WRAPPER; export CARGO_TARGET_DIR=$TOOL/target
        cargo() { $TOOL/bin/cargo $@ --locked; }
        cargo build -p licraft-client --example driver
        cargo rustc -p licraft-c --crate-type staticlib
        cc src/sdk/c/examples/driver.c -Isrc/sdk/c $TOOL/target/debug/liblicraft_c.a -lm -o $OUT/driver";
    for package in [concat!("rust=", env!("CARGO_PKG_RUST_VERSION")), "rust=1.96"] {
        conforms_with(package, build, &["$TOOL/target/debug/examples/driver", "$OUT/driver"]);
    }
}
