# Shortcuts. `verify` never modifies the work tree; `fix` does. CI calls .ci/run directly.

# List the recipes.
default:
    @just --list

# Run everything that CI runs. Needs root.
verify:
    ./.ci/run

# Run the default tests.
test:
    cargo test --workspace

# List the shards, or run some: NAME..., --changed or --feature NAME. Running needs root.
shards *arguments:
    tests/run {{arguments}}

# Apply Clippy's automatic fixes and format the code.
fix:
    cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
    cargo fmt --all

# Check advisories, bans, licences and sources. Needs cargo-deny.
deny:
    cargo deny check

# Run a fleet on loopback. Only kubeadm is simulated.
demo *arguments:
    cargo run --bin muster -- demo {{arguments}}

# Measure committed commands per second on the disk of DIRECTORY (default: the temporary directory).
bench directory="":
    cargo bench -p muster-tests --bench commands -- {{directory}}

# Serve the manual locally. Needs mdBook.
manual:
    mdbook serve docs

# Build the release agent, a static binary that is optimised for size, and check its size.
agent:
    tests/packages/agent-size.sh
