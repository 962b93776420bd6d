//! `muster fleet os-image`: uploads and deletes OS images.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use muster_model::artifact::{ArtifactKind, KERNEL, parse_architecture};

use crate::artifact::{self, ArtifactFiles, DeleteOptions, Local};
use crate::client::Session;
use crate::console::Console;
use crate::exit::{Exit, Failure};

/// The architecture, byte offset and magic number of the kernel formats. See Linux's
/// `Documentation/arch/x86/boot.rst` and `Documentation/arch/arm64/booting.rst`.
const KERNEL_MAGICS: [(&str, u64, &[u8; 4]); 2] = [("x86_64", 0x202, b"HdrS"), ("aarch64", 0x38, b"ARM\x64")];

/// Subcommands of `muster fleet os-image`.
#[derive(Debug, Subcommand)]
pub enum OsImageCommand {
    /// Upload an OS image to the servers; resumes an interrupted upload
    Upload {
        /// Name for `install.osImage` and /boot/ipxe/NAME, e.g. debian
        name: String,
        /// Directory with vmlinuz, initrd.img and disk.raw.zst
        #[arg(value_name = "DIR")]
        directory: PathBuf,
        /// CPU architecture: x86_64 or aarch64 [default: the kernel's]
        #[arg(long, value_parser = parse_architecture)]
        arch: Option<String>,
        /// Replace an image with the same name and architecture but other content
        #[arg(long)]
        replace: bool,
    },
    /// Delete an OS image that no pool needs
    Delete {
        /// Name of the image
        name: String,
        /// The architecture and the confirmation.
        #[command(flatten)]
        options: DeleteOptions,
    },
}

pub(crate) async fn run(command: OsImageCommand, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    match command {
        OsImageCommand::Upload { name, directory, arch, replace } => {
            artifact::upload(&open(name, &directory, arch, console)?, replace, session, console).await
        }
        OsImageCommand::Delete { name, options } => {
            artifact::delete((ArtifactKind::OsImage, name), options, session, console).await
        }
    }
    .map(|()| Exit::Done)
}

/// Computes the digests of the image's files in `directory`.
fn open(name: String, directory: &Path, arch: Option<String>, console: &Console) -> Result<Local, Failure> {
    let _spinner = console.spinner("computing digests");
    let files = ArtifactFiles::read(ArtifactKind::OsImage, |name| directory.join(name));
    let files =
        files.map_err(|failure| failure.with_next("get an image as docs/provisioning/empty-rack.md describes"))?;
    let invalid = |problem: String| Failure::new(Exit::Invalid, problem);
    let architecture = match (arch, kernel_architecture(&directory.join(KERNEL)).map_err(Failure::invalid)?) {
        (Some(given), Some(found)) if given != found => Err(format!("{KERNEL} is a kernel for {found}, not {given}")),
        (Some(given), _) => Ok(given),
        (None, Some(found)) => Ok(found.to_owned()),
        (None, None) => Err(format!("cannot determine the architecture of {KERNEL}: pass --arch")),
    };
    files.named(name, architecture.map_err(invalid)?)
}

/// Returns the architecture in the header of the kernel at `path`, or `None` for an unknown format.
fn kernel_architecture(path: &Path) -> io::Result<Option<&'static str>> {
    let (kernel, mut found) = (File::open(path)?, [0; 4]);
    let mut formats = KERNEL_MAGICS.into_iter();
    Ok(formats.find(|(_, at, magic)| kernel.read_exact_at(&mut found, *at).is_ok() && found == **magic).map(|it| it.0))
}
