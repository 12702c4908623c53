//! The agents of a release get licenses with glibc 2.28, on x86-64 and on emulated Arm. The steps are in `targets`.

use super::{ARM, command, need, need_cross_tools, release_lock, said};
use testkit::pins::{FIRST_DAY, Site};

fn with_server(steps: &str, arch: &str) {
    let _lock = release_lock();
    let mut site = Site::new(testkit::program().as_ref());
    site.play(FIRST_DAY);
    site.play("jobs = token create --account TEST --virtual-account Default --ephemeral");
    let server = site.fill("URL=$token.url CA=$token.ca TOKEN=$token.token JOB_TOKEN=$jobs.token");
    let script =
        format!("{server} tests/runner/cross {arch}-unknown-linux-gnu tests/suites/package/targets {steps} {arch}");
    said(command("sh").args(["-c", &script]));
}

#[test]
#[ignore = "long: compiles the C library"]
fn the_x86_64_library_gets_a_license_with_glibc_2_28() {
    with_server("library", "x86_64");
}

#[test]
#[ignore = "long: compiles the C library for Arm"]
fn the_aarch64_library_gets_a_license_under_emulation() {
    need_cross_tools();
    with_server("library", "aarch64");
}

#[test]
#[ignore = "long: compiles the binary and the C library for Arm"]
fn the_aarch64_release_gets_licenses_under_emulation() {
    need_cross_tools();
    // The older Rust of tests/runner/cross cannot compile the binary.
    need(command("deploy/need-target").arg(ARM));
    with_server("release", "aarch64");
}
