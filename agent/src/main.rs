//! The entry point of the `muster-agent` binary. The implementation is in the library crate.

use std::process::ExitCode;

fn main() -> ExitCode {
    muster_agent::cli::main()
}
