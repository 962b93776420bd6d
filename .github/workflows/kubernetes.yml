# Runs the lifecycle test on the latest official release of each supported Kubernetes version, with an upgrade from the version before it.
# docs/development/kubernetes-versions.md says how to add one.
name: Kubernetes versions

on:
  push:
    tags: ["v[0-9]*"]
  schedule:
    - cron: "43 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  lifecycle:
    name: Kubernetes 1.${{ matrix.minor }}
    strategy:
      fail-fast: false
      matrix:
        minor: [36, 37, 38]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: rust:1.100.1-bookworm
      # The lab creates namespaces, cgroups and loop devices.
      options: --privileged --cgroupns host --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Trust the checkout
        run: git config --global --add safe.directory "$PWD"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: cargo build --locked --workspace --bins
      - name: Run the lifecycle
        env:
          MINOR: ${{ matrix.minor }}
        run: |
          from=$(curl -fsSL --retry 3 "https://dl.k8s.io/release/stable-1.$((MINOR - 1)).txt")
          to=$(curl -fsSL --retry 3 "https://dl.k8s.io/release/stable-1.$MINOR.txt")
          tests/lab/features/lifecycle/lifecycle.sh "${from#v}" "${to#v}"
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: kubernetes-1.${{ matrix.minor }}
          path: target/lab/runs/*/logs
