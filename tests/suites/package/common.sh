# shellcheck shell=bash
# A temporary directory and assertions for the scripts that test a release.
set -euxo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
unset LICRAFT_BUILD_VERSION

# stand_in FILE [FLAGS OF CC...]: a binary of the current commit.
stand_in() {
    local version
    version=$(sed -n 's/^version = //p' Cargo.toml)
    "${CC:-cc}" tests/suites/package/stand-in.c "-DVERSION=$version" "-DCOMMIT=\"$(git rev-parse HEAD)\"" -o "$@"
}

# says TEXT COMMAND...: the command succeeds, and prints the text.
says() {
    "${@:2}" &>"$work/output" && grep -qaF -- "$1" "$work/output" && return
    cat "$work/output" >&2
    return 1
}

# refuses TEXT COMMAND...: the command fails, and prints the text.
refuses() { says "$1" bash -c '! "$@"' - "${@:2}"; }
