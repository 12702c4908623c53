# shellcheck shell=bash disable=SC2034
# All tiers share one build. Clippy runs in it, but only the step `clippy` fails for its findings: a newer Rust with new
# lints must not fail the main tests.
options=(--workspace --locked --features system-tests)
with_lints=(env)
if clippy-driver --version &>/dev/null; then
    with_lints+=("RUSTC_WORKSPACE_WRAPPER=$PWD/tests/runner/rustc" CLIPPY_ARGS=--cap-lints=warn__CLIPPY_HACKERY__)
fi
