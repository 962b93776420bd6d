# Runs the gate for each change, the stale shards every night, and all shards for a tag. docs/development/testing.md describes the tiers.
name: Tests

on:
  pull_request:
  push:
    branches: [main]
    tags: ["v[0-9]*"]
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  gate:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: &debian
      image: rust:1.100.1-bookworm
      # The lab creates namespaces, cgroups and loop devices.
      options: --privileged --cgroupns host --volume /dev:/dev
    steps:
      - &checkout
        uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - &trust
        name: Trust the checkout
        run: git config --global --add safe.directory "$PWD"
      - &micromamba
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: rustup component add clippy rustfmt && .ci/run

  select:
    if: github.event_name == 'schedule' || github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    outputs:
      shards: ${{ steps.select.outputs.shards }}
    steps:
      - *checkout
      - id: select
        run: |
          if [ "$GITHUB_REF_TYPE" = tag ]; then shards=$(tests/run --json --tier routine --tier tag); else shards=$(tests/run --json --changed); fi
          echo "shards=$shards" >>"$GITHUB_OUTPUT"

  shard:
    needs: select
    if: needs.select.outputs.shards != '[]'
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(needs.select.outputs.shards) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container: *debian
    steps:
      - *checkout
      - *trust
      - *micromamba
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: tests/run "$SHARD"
        env:
          SHARD: ${{ matrix.shard }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.shard }}
          path: |
            target/lab/runs/*/logs
            target/shards
            target/simulation
            tests/failed-seeds.txt
