//! `muster fleet bundle`: creates, uploads and deletes bundles.

pub(crate) mod create;

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use clap::Subcommand;
use muster_model::artifact::{Artifact, ArtifactKind, INDEX};

use crate::artifact::{self, DeleteOptions, Local};
use crate::client::Session;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};

/// The maximum size of a bundle's index, in bytes. Most of it is for the names of images.
const INDEX_BYTES_MAX: u64 = 256 * 1024;

/// Subcommands of `muster fleet bundle`.
#[derive(Debug, Subcommand)]
pub enum BundleCommand {
    /// Download the binaries and images of a Kubernetes version into one file; needs no server
    Create(Box<create::Args>),
    /// Verify a bundle and upload it to the servers; resumes an interrupted upload
    Upload {
        /// File from `muster fleet bundle create`
        file: PathBuf,
        /// Replace a bundle with the same version and architecture but other content
        #[arg(long)]
        replace: bool,
    },
    /// Delete a bundle that no pool or rollout needs
    Delete {
        /// Kubernetes version, e.g. v1.36.3
        #[arg(id = "kubernetes_version", value_name = "VERSION")]
        version: String,
        /// The architecture and the confirmation.
        #[command(flatten)]
        options: DeleteOptions,
    },
}

pub(crate) async fn run(command: BundleCommand, session: &Session, console: &mut Console) -> Result<Exit, Failure> {
    match command {
        BundleCommand::Create(_) => Err(Failure::new(Exit::Failed, "internal error: this command calls no server")),
        BundleCommand::Upload { file, replace } => {
            artifact::upload(&open(&file, console)?, replace, session, console).await
        }
        BundleCommand::Delete { version, options } => {
            let name = format!("v{}", version.trim_start_matches('v'));
            artifact::delete((ArtifactKind::Bundle, name), options, session, console).await
        }
    }
    .map(|()| Exit::Done)
}

/// Reads the whole archive at `path`, and verifies it against its index.
fn open(path: &Path, console: &mut Console) -> Result<Local, Failure> {
    let name = path.display();
    let file = File::open(path).map_err(|error| Failure::new(Exit::Invalid, format!("cannot read {name}: {error}")))?;
    console.info(&format!("verifying {name}"));
    let bar = artifact::progress_bar(0, file.metadata().map_or(0, |it| it.len()), console);
    verify(path, bar.wrap_read(file)).map_err(|error| {
        let problem =
            format!("{name} is damaged or not a bundle: {}; nothing was uploaded", plain(&format!("{error:#}")));
        Failure::new(Exit::Invalid, problem)
            .with_next("copy the file again, or create it with `muster fleet bundle create`")
    })
}

fn verify(path: &Path, content: impl std::io::Read) -> anyhow::Result<Local> {
    let mut archive = tar::Archive::new(content);
    let mut entries = archive.entries()?;
    // The tar crate's error would quote the file's content.
    let index = entries.next().and_then(Result::ok).filter(|entry| *entry.path_bytes() == *INDEX.as_bytes());
    let index = index.with_context(|| format!("it must be an uncompressed tar file that starts with {INDEX}"))?;
    let artifact: Artifact = serde_json::from_reader(index.take(INDEX_BYTES_MAX)).context(INDEX)?;
    ensure!(artifact.kind == ArtifactKind::Bundle, "{INDEX} has the kind {}", artifact.kind);
    if let Some(faults) = artifact::faults(&artifact) {
        bail!("{INDEX}: {faults}");
    }
    let mut locations = Vec::new();
    for file in &artifact.files {
        let name = &file.name;
        let entry = entries.next().and_then(Result::ok).filter(|entry| *entry.path_bytes() == *name.as_bytes());
        let entry =
            entry.filter(|it| it.header().entry_type().is_file()).with_context(|| format!("{name} is missing"))?;
        locations.push((path.to_owned(), entry.raw_file_position()));
        let (sha256, size) = artifact::sha256(entry).with_context(|| format!("reading {name}"))?;
        ensure!(size == file.size, "{name} has {size} bytes instead of {}", file.size);
        ensure!(sha256 == file.sha256, "{name} does not match its SHA-256 in {INDEX}");
    }
    ensure!(entries.next().is_none(), "it has data after the files that {INDEX} lists");
    Ok(Local { artifact, locations })
}
