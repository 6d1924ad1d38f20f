# Runs the lints and all tests as parallel jobs, for each pull request and each push to main. The release workflow calls it too.
name: ci

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  CARGO_INCREMENTAL: 0
  STROBE_SKIP_NOTHING: 1

jobs:
  # The database of advisories changes without a commit, so this is not part of `make lint`.
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          command: check advisories

  # As a newcomer runs it: without root, and not on Debian.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      RUSTUP_TOOLCHAIN: "1.95"
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
          # Otherwise the tests of full disks are skipped.
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - uses: Swatinem/rust-cache@v2
        with:
          cache-directories: |
            ~/.cache/strobe
            ~/.npm
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - run: make test

  debian:
    name: ${{ matrix.make }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        make:
          - lint
          - test-rest ARGS="--partition hash:1/2"
          - test-rest ARGS="--partition hash:2/2"
    # As root on Debian, make installs what the tests use. They create networks, mounts, cgroups and containers.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init --cgroupns=host --shm-size=4g --volume /dev:/dev --volume /tmp
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: |
          git config --global --add safe.directory "$PWD"
          rustup component add clippy rustfmt
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.make == 'lint' && 'lint' || 'test' }}
          cache-directories: |
            ~/.cache/strobe
            ~/.npm
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - run: make ${{ matrix.make }}
