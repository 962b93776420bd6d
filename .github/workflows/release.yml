# Builds and signs the release of a tag, and keeps it as an artifact. docs/development/releasing.md describes the settings.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    environment: release
    container:
      image: rust:1.94.0-bookworm
      # mmdebstrap mounts /proc and /dev in the OS image, and the aarch64 test creates namespaces.
      options: --privileged
    defaults:
      run:
        shell: bash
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
      - name: Build and sign
        env:
          MUSTER_RELEASE_KEYS: ${{ vars.MUSTER_RELEASE_KEYS }}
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
          deploy/package.sh --release
      - name: Check the release
        run: |
          tests/packages/release.sh target/packages
          tests/packages/aarch64.sh target/packages
      - uses: actions/upload-artifact@v4
        with:
          name: muster-${{ github.ref_name }}
          path: target/packages
          compression-level: 0
          if-no-files-found: error
