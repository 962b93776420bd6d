#!/usr/bin/env bash
# rcgen 0.14.10 and 0.14.12 (Rust) each generate a key with KeyPair::generate(), and a certificate request for it.
#
# Expected: the same curve, because Cargo treats the two versions as compatible.
# Actual:   0.14.10 uses P-256, and 0.14.12 uses P-384. Nothing fails to compile, and there is no warning.
#
# Affects clients of a CA that accepts only one curve, and signers of ES256 tokens: they break after `cargo update`.
#
# Fails if this behaviour changes. Needs cargo, a C compiler and openssl. Builds in a temporary directory.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
mkdir src
cat >src/main.rs <<'R'
fn main() {
    let key = rcgen::KeyPair::generate().unwrap();
    print!("{}", rcgen::CertificateParams::default().serialize_request(&key).unwrap().pem().unwrap());
}
R
for version in 0.14.10 0.14.12; do
    cat >Cargo.toml <<C
[package]
name = "request"
edition = "2024"
[dependencies]
rcgen = "=$version"
[profile.dev]
debug = false
C
    echo "$version: $(CARGO_TARGET_DIR=$folder/target cargo run -q | openssl req -noout -text | grep -o 'P-[0-9]*$')"
done | tee seen
printf '0.14.10: P-256\n0.14.12: P-384\n' | cmp -s - seen || { echo "this has changed"; exit 1; }
