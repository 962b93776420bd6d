//! Uploads, lists and deletes artifacts, for `muster fleet bundle` and `muster fleet os-image`.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use aws_lc_rs::digest;
use clap::Args;
use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use jiff::Timestamp;
use muster_model::artifact::{Artifact, ArtifactFile, ArtifactKind, parse_architecture};
use muster_proto::admin::v1::{
    self, AddArtifactRequest, DeleteArtifactRequest, ListArtifactsRequest, UploadArtifactFileRequest, artifact::Kind,
};

use crate::client::{Session, request_id};
use crate::console::{CellColour, Console, Table, age, plain};
use crate::exit::{Exit, Failure};
use crate::show::listing::Item;

/// The size of one upload request, in bytes. Servers accept messages of 4 MiB.
const CHUNK_BYTES: u64 = 2 << 20;
/// The number of times that an upload starts over because the server lacks a file or has discarded a
/// damaged one. This happens after a failover, or after a power cut on the server.
const RESTARTS_MAX: usize = 2;

/// Options of `muster fleet bundle delete` and `muster fleet os-image delete`.
#[derive(Debug, Args)]
pub struct DeleteOptions {
    /// Delete only this architecture: x86_64 or aarch64 [default: all]
    #[arg(long, value_parser = parse_architecture)]
    pub arch: Option<String>,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
}

/// A verified artifact on this machine.
pub(crate) struct Local {
    pub(crate) artifact: Artifact,
    /// The path and the byte offset at which each of the artifact's files starts, in the same order.
    pub(crate) locations: Vec<(PathBuf, u64)>,
}

/// The files of an artifact that is not an archive.
pub(crate) struct ArtifactFiles {
    kind: ArtifactKind,
    files: Vec<ArtifactFile>,
    locations: Vec<(PathBuf, u64)>,
}

impl ArtifactFiles {
    /// Computes the digests of an artifact's files, each of which is at `path(NAME)`.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub(crate) fn read(kind: ArtifactKind, path: impl Fn(&str) -> PathBuf) -> Result<Self, Failure> {
        let (mut files, mut locations) = (Vec::new(), Vec::new());
        for name in kind.file_names() {
            let path = path(name);
            let unread = |error| Failure::new(Exit::Invalid, format!("cannot read {}: {error}", path.display()));
            let (sha256, size) = File::open(&path).and_then(sha256).map_err(unread)?;
            files.push(ArtifactFile { name: (*name).to_owned(), sha256, size, ..ArtifactFile::default() });
            locations.push((path, 0));
        }
        Ok(Self { kind, files, locations })
    }

    /// Completes the artifact with its identity.
    ///
    /// # Errors
    /// Fails if the artifact is invalid.
    pub(crate) fn named(self, name: String, architecture: String) -> Result<Local, Failure> {
        let Self { kind, files, locations } = self;
        let artifact = Artifact { kind, name, architecture, files, images: Vec::new() };
        faults(&artifact).map_or(Ok(Local { artifact, locations }), |faults| Err(Failure::new(Exit::Invalid, faults)))
    }
}

/// Reads `content` to its end. Returns its SHA-256 in hexadecimal, and its size in bytes.
///
/// # Errors
/// Returns any error of `content`.
pub(crate) fn sha256(mut content: impl Read) -> io::Result<(String, u64)> {
    let (mut hash, mut buffer, mut size) = (digest::Context::new(&digest::SHA256), vec![0; 256 * 1024], 0);
    loop {
        let length = content.read(&mut buffer)?;
        if length == 0 {
            return Ok((hex::encode(hash.finish()), size));
        }
        hash.update(&buffer[..length]);
        size += length as u64;
    }
}

/// Returns all faults of `artifact` in one message, or `None` if it is valid.
pub(crate) fn faults(artifact: &Artifact) -> Option<String> {
    let faults: Vec<String> = artifact.faults().iter().map(ToString::to_string).collect();
    (!faults.is_empty()).then(|| plain(&faults.join("; ")))
}

/// Checks that the servers accept an artifact, uploads it, and prints the result.
///
/// # Errors
/// Fails if the servers refuse the artifact or a transfer fails. The same call then resumes it.
pub(crate) async fn upload(
    local: &Local,
    replace: bool,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let artifact = &local.artifact;
    let existing = add(artifact, replace, true, session).await?;
    let stored = store(local, replace, session, console).await?;
    let outcome = match (existing.uploaded.is_some(), existing.servers.is_empty()) {
        (false, _) => "uploaded",
        (true, true) => "files restored",
        (true, false) => "unchanged",
    };
    let message = format!("{artifact}: {outcome}, {}", HumanBytes(artifact.bytes()));
    let name = stored.name();
    console.print_result(v1::Artifact::LIST, &v1::ArtifactList { items: vec![stored] }, &name, &message)
}

/// Uploads the files that the server lacks, and then records the artifact.
///
/// # Errors
/// See [`upload`].
pub(crate) async fn store(
    local: &Local,
    replace: bool,
    session: &Session,
    console: &mut Console,
) -> Result<v1::Artifact, Failure> {
    let artifact = &local.artifact;
    let mut restarts = 0;
    loop {
        let attempt = async {
            for (file, location) in artifact.files.iter().zip(&local.locations) {
                send(file, location, session, console).await?;
            }
            add(artifact, replace, false, session).await
        };
        match attempt.await {
            Ok(stored) => return Ok(stored),
            Err(failure) if restarts < RESTARTS_MAX && is_fixed_by_restart(&failure) => {
                console.info(&format!("{}; resuming", failure.message));
                restarts += 1;
            }
            Err(failure) if failure.exit == Exit::Unreachable => {
                return Err(failure.with_next("repeat the command to resume the upload"));
            }
            Err(failure) => return Err(failure),
        }
    }
}

fn is_fixed_by_restart(failure: &Failure) -> bool {
    matches!(failure.reason.as_deref(), Some("FilesMissing" | "DigestMismatch"))
}

async fn add(artifact: &Artifact, replace: bool, dry_run: bool, session: &Session) -> Result<v1::Artifact, Failure> {
    let message = v1::Artifact {
        kind: wire_kind(artifact.kind).into(),
        name: artifact.name.clone(),
        architecture: artifact.architecture.clone(),
        files: artifact.files.iter().cloned().map(Into::into).collect(),
        images: artifact.images.clone(),
        ..v1::Artifact::default()
    };
    let request = AddArtifactRequest { request_id: request_id(), artifact: Some(message), replace, dry_run };
    let call = async |client: crate::client::Client| client.artifacts().add_artifact(request.clone()).await;
    // The server may have to verify the files again.
    if dry_run { session.call(call).await } else { session.call_slow(call).await }
}

/// Sends one file, starting wherever the server's copy ends.
async fn send(
    file: &ArtifactFile,
    (path, start): &(PathBuf, u64),
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let put = async |offset: u64, data: Vec<u8>| {
        let request = UploadArtifactFileRequest { sha256: file.sha256.clone(), size: file.size, offset, data };
        let response = session.call_slow(async |client| client.artifacts().upload_artifact_file(request.clone()).await);
        response.await.map(|response| response.offset)
    };
    let (name, size, mut offset) = (&file.name, HumanBytes(file.size), put(0, Vec::new()).await?);
    console.info(&match offset {
        0 => format!("{name}: uploading {size}"),
        _ if offset >= file.size => format!("{name}: already on the server"),
        _ => format!("{name}: resuming at {} of {size}", HumanBytes(offset)),
    });
    let unread = |error: io::Error| Failure::new(Exit::Failed, format!("cannot read {}: {error}", path.display()));
    let (source, bar) = (File::open(path).map_err(unread)?, progress_bar(offset, file.size, console));
    while offset < file.size {
        let mut data = vec![0; usize::try_from(CHUNK_BYTES.min(file.size - offset)).unwrap_or_default()];
        source.read_exact_at(&mut data, start + offset).map_err(unread)?;
        offset = put(offset, data).await?;
        bar.set_position(offset);
    }
    Ok(())
}

/// Starts a progress bar for `total` bytes. It is cleared on drop, and hidden if standard error is not
/// a terminal.
pub(crate) fn progress_bar(position: u64, total: u64, console: &Console) -> ProgressBar {
    if !console.progress {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{wide_bar} {bytes}/{total_bytes}, {bytes_per_sec}, {eta} left");
    ProgressBar::new(total).with_position(position).with_style(style.expect("the template is constant and valid"))
}

/// Prints the artifacts of one kind.
///
/// # Errors
/// Fails if no server answers.
pub(crate) async fn list(kind: ArtifactKind, session: &Session) -> Result<Vec<v1::Artifact>, Failure> {
    let request = ListArtifactsRequest { kind: wire_kind(kind).into() };
    Ok(session.call(async |client| client.artifacts().list_artifacts(request).await).await?.items)
}

/// Deletes an artifact after confirmation.
///
/// # Errors
/// Fails if the artifact does not exist or is still needed.
pub(crate) async fn delete(
    (kind, name): (ArtifactKind, String),
    options: DeleteOptions,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let subject = format!("{kind} {} ({})", plain(&name), options.arch.as_deref().unwrap_or("all architectures"));
    console.confirm(&format!("Delete {subject} from all servers?"), options.yes)?;
    let (kind, architecture) = (wire_kind(kind).into(), options.arch.unwrap_or_default());
    let request = DeleteArtifactRequest { request_id: request_id(), kind, name, architecture };
    let deleted = session.call(async |client| client.artifacts().delete_artifact(request.clone()).await).await?;
    let names: Vec<String> = deleted.items.iter().map(Item::name).collect();
    console.print_result(v1::Artifact::LIST, &deleted, &names.join("\n"), &format!("{subject}: deleted"))
}

const fn wire_kind(kind: ArtifactKind) -> Kind {
    match kind {
        ArtifactKind::Bundle => Kind::Bundle,
        ArtifactKind::OsImage => Kind::OsImage,
        ArtifactKind::Agent => Kind::Agent,
    }
}

fn kind(artifact: &v1::Artifact) -> ArtifactKind {
    match artifact.kind() {
        Kind::OsImage => ArtifactKind::OsImage,
        Kind::Agent => ArtifactKind::Agent,
        Kind::Bundle | Kind::Unspecified => ArtifactKind::Bundle,
    }
}

impl Item for v1::Artifact {
    const KIND: &'static str = "";
    const LIST: &'static str = "ArtifactList";

    fn name(&self) -> String {
        plain(&format!("{}/{}/{}", kind(self), self.name, self.architecture))
    }

    fn table(items: &[Self], _: bool, now: Timestamp) -> Table {
        let mut table = Table::new(["NAME", "ARCH", "SIZE", "DIGEST", "SERVERS", "AGE"]);
        for item in items {
            let bytes = item.files.iter().fold(0, |sum: u64, file| sum.saturating_add(file.size));
            let row = table.row([
                item.name.clone(),
                item.architecture.clone(),
                HumanBytes(bytes).to_string(),
                item.digest.chars().take(12).collect(),
                format!("{}/{}", item.servers.len(), item.desired_servers),
                age(item.uploaded.as_ref(), now),
            ]);
            row.highlight("SERVERS", item.servers.is_empty().then_some(CellColour::Bad));
        }
        table
    }

    fn note(&self) -> Option<String> {
        let (name, command) = (self.name(), kind(self).upload_command());
        let note = format!("{name}: no server has the files, and backups do not contain them: run `{command}` again");
        self.servers.is_empty().then_some(note)
    }
}
