//! The entry point of the `muster-agent` binary. The implementation is in the library crate.

use std::process::ExitCode;

use muster_agent::settings::Build;

fn main() -> ExitCode {
    let release_keys = option_env!("MUSTER_RELEASE_KEYS").unwrap_or_default().to_owned();
    muster_agent::cli::main(Build { release_keys, ..Build::default() })
}
