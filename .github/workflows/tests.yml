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
      image: rust:1.100-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # Older releases are built from git.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && rustup component add clippy rustfmt
      - if: startsWith(matrix.tier, '--all')
        run: rustup target add aarch64-unknown-linux-gnu x86_64-pc-windows-gnu
      - if: matrix.tier != ''
        uses: actions/setup-node@v7
        with:
          node-version: 26
      - if: matrix.tier == ''
        name: tests/run and cargo test, without root
        run: |
          useradd --create-home tester && chown -R tester . "$CARGO_HOME"
          setpriv --reuid tester --regid tester --clear-groups env -u MAMBA_ROOT_PREFIX -u CONDARC HOME=/home/tester \
            sh -c 'tests/run && cargo test --workspace --locked'
      - if: matrix.tier != ''
        uses: actions/cache@v6
        with:
          path: ~/.cache/licraft/releases
          key: releases ${{ matrix.tier }} ${{ hashFiles('tests/runner/build-release', 'tests/support/testkit/pins.rs') }}
      - if: matrix.tier != ''
        run: tests/run ${{ matrix.tier }}

  # The jobs below test the DLLs that a release ships, which are cross-compiled.
  windows-files:
    name: zip and wheel for Windows
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          # The version counts the commits.
          fetch-depth: 0
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update && apt-get install --yes --no-install-recommends gcc-mingw-w64-x86-64-posix llvm nasm python3
          rustup target add x86_64-pc-windows-gnu
          deploy/windows/pack target/windows
      - uses: actions/upload-artifact@v7
        with:
          name: windows
          path: |
            target/windows/*.zip
            target/windows/*.whl
          if-no-files-found: error

  # The server and the conformance suite need Linux, so only the tests without them run here.
  sdks:
    name: SDKs on ${{ matrix.os }}
    needs: windows-files
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest]
    defaults:
      run:
        shell: bash
    steps:
      # Scripts and test vectors must keep their line endings.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-python@v7
        with:
          python-version: "3.11"
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          cache: false
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 17
      - uses: actions/setup-dotnet@v6
        with:
          dotnet-version: 8.0.x
      - run: rustup toolchain install 1.100 --profile minimal --no-self-update && rustup default 1.100
      - if: runner.os == 'Windows'
        uses: actions/download-artifact@v8
        with:
          name: windows
          path: target/windows
      - if: runner.os == 'Windows'
        name: Unpack the zip, and install NASM for AWS-LC
        run: |
          python -m zipfile --extract target/windows/*.zip target/unpacked
          mv target/unpacked/licraft-c-* target/native
          mv target/windows/*.whl target/native
          choco install --yes --no-progress nasm
          echo 'C:\Program Files\NASM' >>"$GITHUB_PATH"
      - if: runner.os == 'macOS'
        name: Build the C library and the wheel
        run: src/sdk/python/build target/native
      - name: Build and test each SDK
        run: |
          failed=
          for sdk in c python dotnet go java rust; do
            echo "::group::$sdk"
            tests/suites/agents/portable/run $sdk target/native || failed+=" $sdk"
            echo ::endgroup::
          done
          [ -z "$failed" ] || { echo "::error::These SDKs failed:$failed" && exit 1; }
