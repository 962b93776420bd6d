#!/usr/bin/env bash
# opentelemetry_sdk 0.33.1 (Rust) and opentelemetry-sdk 1.46.2 (Python) read the same OTEL_RESOURCE_ATTRIBUTES.
#
# Expected: both decode %2C to a comma, as the specification requires.
# Actual:   Python has "edge, west". Rust has "edge%2C%20west" and sends that to the collector. It has no other way to escape a comma.
#
# Affects services that share resource attributes: those written in Rust get different values, so queries miss them.
#
# Fails if this behaviour changes. Needs cargo, python3 and pip. Installs and builds in a temporary directory.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m pip install -q --disable-pip-version-check --root-user-action ignore --target lib opentelemetry-sdk==1.46.2
mkdir src
cat >Cargo.toml <<'C'
[package]
name = "attributes"
edition = "2024"
[dependencies]
opentelemetry = { version = "=0.33.1", default-features = false }
opentelemetry_sdk = { version = "=0.33.1", default-features = false }
[profile.dev]
debug = false
C
cat >src/main.rs <<'R'
fn main() {
    let resource = opentelemetry_sdk::Resource::builder().build();
    println!("Rust:   {}", resource.get(&opentelemetry::Key::new("owner")).unwrap());
}
R
CARGO_TARGET_DIR=$folder/target cargo build -q

export OTEL_RESOURCE_ATTRIBUTES="owner=edge%2C%20west,site=b7"
{
    PYTHONPATH=lib python3 -c '
from opentelemetry.sdk.resources import Resource
print("Python:", Resource.create().attributes["owner"])'
    target/debug/attributes
} | tee seen
printf 'Python: edge, west\nRust:   edge%%2C%%20west\n' | cmp -s - seen || { echo "this has changed"; exit 1; }
