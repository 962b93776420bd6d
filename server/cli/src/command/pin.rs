//! `muster pin`: prints CA pins, replacing the `openssl x509 | pkey | dgst` pipeline.

use std::path::Path;

use muster_kubeadm::pin::pins_of_file;
use serde_json::json;

use crate::args::PinArgs;
use crate::console::Console;
use crate::exit::{Exit, Failure};

/// Maximum file size in bytes. Public CA bundles are about a quarter of this.
const BYTES_MAX: u64 = 1 << 20;

pub(crate) fn run(args: &PinArgs, console: &mut Console) -> Result<Exit, Failure> {
    let content = read_file(&args.file, BYTES_MAX, console)?;
    let pins = pins_of_file(&content)
        .map_err(|error| Failure::new(Exit::Invalid, format!("{}: {error}", args.file.display())))?;
    let pins: Vec<String> = pins.iter().map(ToString::to_string).collect();
    let items: Vec<_> = pins.iter().map(|pin| json!({ "pin": pin })).collect();
    let text = pins.join("\n");
    console.print_result("PinList", &json!({ "items": items }), &text, &text)?;
    Ok(Exit::Done)
}

/// Reads a file of at most `bytes_max` bytes, or standard input if `path` is `-`.
///
/// # Errors
/// Fails if the input cannot be read or exceeds `bytes_max`.
pub(crate) fn read_file(path: &Path, bytes_max: u64, console: &mut Console) -> Result<Vec<u8>, Failure> {
    use std::io::Read as _;
    if path == Path::new("-") {
        return console.read_input(bytes_max);
    }
    let mut content = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(bytes_max + 1).read_to_end(&mut content));
    read.map_err(|error| Failure::new(Exit::Invalid, format!("cannot read {}: {error}", path.display())))?;
    if content.len() as u64 > bytes_max {
        return Err(Failure::new(Exit::Invalid, format!("{} is longer than {bytes_max} bytes", path.display())));
    }
    Ok(content)
}
