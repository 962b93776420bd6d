//! `muster cluster ca-pin`: prints CA pins, replacing the `openssl x509 | pkey | dgst` pipeline.

use std::path::Path;

use muster_kubeadm::pin::pins_of_file;
use serde_json::json;

use crate::console::{Console, read_file};
use crate::exit::{Exit, Failure};

/// Maximum file size in bytes. Public CA bundles are about a quarter of this.
const BYTES_MAX: u64 = 1 << 20;

pub(crate) fn run(file: &Path, console: &mut Console) -> Result<Exit, Failure> {
    let content = read_file(file, BYTES_MAX, console)?;
    let pins =
        pins_of_file(&content).map_err(|error| Failure::new(Exit::Invalid, format!("{}: {error}", file.display())))?;
    let pins: Vec<String> = pins.iter().map(ToString::to_string).collect();
    let items: Vec<_> = pins.iter().map(|pin| json!({ "pin": pin })).collect();
    let text = pins.join("\n");
    console.print_result("PinList", &json!({ "items": items }), &text, &text)?;
    Ok(Exit::Done)
}
