//! Builds of different commits have different versions, and the later one is an upgrade. The steps are in `versions`.

use super::{command, said};
use std::process::Command;
use testkit::tools::conda;

fn steps(function: &str) -> Command {
    let mut script = command("tests/suites/package/versions");
    script.arg(function);
    script
}

#[test]
fn the_version_rises_with_each_commit_and_siblings_differ() {
    said(&mut steps("formats"));
}

#[test]
fn archives_and_shallow_clones_build_or_say_what_to_do() {
    said(&mut steps("without_history"));
}

#[test]
fn pip_upgrades_to_the_next_commit() {
    said(&mut steps("with_pip"));
}

#[test]
fn go_upgrades_to_the_next_commit() {
    testkit::need_program("go", "golang-go");
    said(&mut steps("with_go"));
}

#[test]
fn dpkg_upgrades_to_the_next_commit() {
    testkit::need_program("dpkg-gencontrol", "dpkg-dev");
    said(&mut steps("with_dpkg"));
}

#[test]
fn the_chart_and_the_compose_file_name_the_image_of_each_commit() {
    testkit::need_program("podman", "podman");
    let helm = conda("kubernetes-helm=4.2.0").join("bin/helm");
    let compose = conda("docker-compose=5.5.1").join("bin/docker-compose");
    said(steps("with_helm").env("HELM", helm).env("COMPOSE", compose));
}
