# Shortcuts. `verify` never writes to the work tree; `fix` does. CI needs none of this: it calls .ci/run.

# Lists what there is.
default:
    @just --list

# Run everything that CI runs. Needs root.
verify:
    ./.ci/run

# Run the default tier.
test:
    cargo test --workspace

# Run the end-to-end tier. Needs root.
e2e:
    tests/run e2e

# Run or resume the long tier, or the given parts of it. Needs root.
long *parts:
    tests/run long {{parts}}

# Makes the work tree as `verify` wants it, where a machine can.
fix:
    cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
    cargo fmt --all

# Advisories, bans, licences and sources (needs cargo-deny).
deny:
    cargo deny check

# A whole fleet on loopback: the real agent, TLS, gRPC, Raft and disk; only the kubeadm call is simulated.
demo *arguments:
    cargo run --bin muster -- demo {{arguments}}

# Durable commands per second on the disk of DIRECTORY (default: the temporary one).
bench directory="":
    cargo bench -p muster-tests --bench commands -- {{directory}}

# Serve the manual locally. Needs mdBook.
manual:
    mdbook serve docs

# The agent as it is shipped: one static file, size first.
agent:
    RUSTFLAGS="-C target-feature=+crt-static" cargo build --profile agent --bin muster-agent --target x86_64-unknown-linux-gnu
