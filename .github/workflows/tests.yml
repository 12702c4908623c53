# The three tiers of tests/run; see docs/testing.md.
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
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        tier: ${{ fromJSON(contains(fromJSON('["push", "pull_request"]'), github.event_name) && '["--fast", ""]' || '["--all"]') }}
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
      - run: tests/run ${{ matrix.tier }}
