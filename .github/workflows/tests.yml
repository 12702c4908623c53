# The tiers of tests/run; see docs/testing.md.
name: tests

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    name: tests/run ${{ matrix.tier }}
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        tier: >-
          ${{ fromJSON(contains(fromJSON('["push", "pull_request"]'), github.event_name) && '["", "--system"]' ||
          '["--all checks local", "--all upgrades", "--all toolchains", "--all agents", "--all browser", "--all network",
          "--all faults", "--all containers", "--all release", "--all package"]') }}
    env:
      CARGO_INCREMENTAL: 0
    # Debian, for its packages. Privileged, for network namespaces and FUSE.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # Older releases are built from git.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && rustup component add clippy rustfmt
      - if: matrix.tier == ''
        name: tests/run and cargo test, without root
        run: |
          useradd --create-home tester && chown -R tester . "$CARGO_HOME"
          setpriv --reuid tester --regid tester --clear-groups env -u MAMBA_ROOT_PREFIX -u CONDARC HOME=/home/tester \
            sh -c 'tests/run && cargo test --workspace --locked'
      - if: matrix.tier != ''
        uses: actions/cache@v4
        with:
          path: ~/.cache/licraft/releases
          key: releases ${{ matrix.tier }} ${{ hashFiles('tests/runner/build-release', 'tests/support/testkit/pins.rs') }}
      - if: matrix.tier != ''
        run: tests/run ${{ matrix.tier }}
