# Builds and signs the release of a tag, and keeps it as an artifact. docs/development/releasing.md describes the settings.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  # This job runs the build scripts of all dependencies, so it gets no secret.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: rust:1.100.1-bookworm
      # mmdebstrap mounts /proc and /dev in the OS image.
      options: --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Install the tools
        run: |
          git config --global --add safe.directory "$PWD"
          rustup target add aarch64-unknown-linux-gnu
          tests/prepare.sh release-tools
      - name: Build
        env:
          MUSTER_RELEASE_KEYS: ${{ vars.MUSTER_RELEASE_KEYS }}
        run: deploy/package.sh --release --out target/unsigned
      - uses: actions/upload-artifact@v4
        with:
          name: unsigned
          path: target/unsigned
          compression-level: 0
          if-no-files-found: error

  # This job has the keys, so it executes nothing that was built.
  sign:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    container:
      image: debian:bookworm
    steps:
      - name: Install the tools
        run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates createrepo-c git gpg gpg-agent minisign reprepro rpm
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: unsigned
          path: target/unsigned
      - name: Sign
        env:
          MUSTER_OPENPGP_KEY: ${{ vars.MUSTER_OPENPGP_KEY }}
          MINISIGN_SECRET_KEY: ${{ secrets.MINISIGN_SECRET_KEY }}
          OPENPGP_SECRET_KEY: ${{ secrets.OPENPGP_SECRET_KEY }}
        run: |
          GNUPGHOME=$(mktemp -d)
          export GNUPGHOME MUSTER_MINISIGN_KEY=$GNUPGHOME/minisign.key
          trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT
          printenv MINISIGN_SECRET_KEY >"$MUSTER_MINISIGN_KEY"
          printenv OPENPGP_SECRET_KEY | gpg --batch --import
          unset MINISIGN_SECRET_KEY OPENPGP_SECRET_KEY
          deploy/sign.sh target/unsigned target/packages
      - uses: actions/upload-artifact@v4
        with:
          name: muster-${{ github.ref_name }}
          path: target/packages
          compression-level: 0
          if-no-files-found: error

  check:
    needs: sign
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: rust:1.100.1-bookworm
      # The aarch64 test creates namespaces.
      options: --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install the tools
        run: |
          git config --global --add safe.directory "$PWD"
          tests/prepare.sh release-tools
      - uses: actions/download-artifact@v4
        with:
          name: muster-${{ github.ref_name }}
          path: target/packages
      - name: Check the release
        run: |
          tests/packages/release.sh target/packages
          tests/packages/aarch64.sh target/packages
