//! A compressed disk image: its partitions, and their transfer to a disk.

use std::fs::{self, File};
use std::io::{self, Read};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::process::{Command, Stdio};

use muster_model::Cause;
use rustix::fs::{Advice, fadvise};
use tokio_util::sync::CancellationToken;

use super::ids::NewIds;
use super::record::SECTOR;
use super::{Installer, cannot, succeeded};
use crate::jobs::{JobReporter, failed};
use crate::report::{JobResult, Progress};

/// The unit of transfer, in bytes. The first one holds the image's partition table, and is not
/// copied.
pub(super) const CHUNK: usize = 1 << 20;
/// The GPT type of the EFI system partition.
const ESP_TYPE: &str = "C12A7328-F81F-11D2-BA4B-00A0C93EC93B";
/// The interval of progress reports, in percent. Each report is a Raft write.
const PROGRESS_STEP: u64 = 20;

/// A downloaded and verified image.
#[derive(Clone)]
pub(super) struct Image {
    /// The path of the zstd binary.
    zstd: String,
    path: String,
    /// The uncompressed size in bytes.
    pub(super) size: u64,
    /// The partitions, sorted by their start. The last one holds the root file system.
    pub(super) partitions: Vec<Partition>,
    /// The offset of the EFI system partition, in bytes.
    pub(super) esp_at: u64,
    /// The bytes of the root partition.
    pub(super) root: Range<u64>,
}

/// A partition of an image.
#[derive(Clone)]
pub(super) struct Partition {
    /// The partition's line in the output of `sfdisk --dump`.
    line: String,
    bytes: Range<u64>,
    is_esp: bool,
    pub(super) uuid: String,
}

impl Partition {
    fn parse(line: &str) -> Option<Self> {
        let (_, fields) = line.split_once(" : ")?;
        let field = |name| fields.split(',').find_map(|field| field.trim().strip_prefix(name)).map(str::trim);
        let bytes = |name| field(name)?.parse::<u64>().ok()?.checked_mul(SECTOR as u64);
        let start = bytes("start=")?;
        Some(Self {
            line: line.to_owned(),
            bytes: start..start.checked_add(bytes("size=")?)?,
            is_esp: field("type=")? == ESP_TYPE,
            uuid: field("uuid=")?.to_owned(),
        })
    }
}

impl Image {
    /// Reads the partition table of the image at `path`, and checks that the image can be
    /// installed.
    pub(super) async fn open(installer: &Installer<'_>, path: String) -> Result<Self, JobResult> {
        let invalid =
            |why: &str| failed(Cause::InvalidConfiguration, format!("the OS image {why}: upload another one"));
        let zstd = installer.host.program_path("zstd").unwrap_or_default();
        let mut head = vec![0; CHUNK];
        decompress(&zstd, &path, |stream| stream.read_exact(&mut head)).map_err(cannot("decompress the OS image"))?;
        // The GPT header gives the sector of its backup, which is the image's last (UEFI 2.10,
        // 5.3.2).
        let last = head[SECTOR..].strip_prefix(b"EFI PART").and_then(|rest| rest[24..].first_chunk::<8>());
        let size = last.and_then(|last| u64::from_le_bytes(*last).checked_add(1)?.checked_mul(SECTOR as u64));
        let size = size.ok_or_else(|| invalid("has no GPT with 512-byte sectors"))?;
        let table = installer.scratch("table");
        sparse_file(&table, size)
            .and_then(|file| file.write_all_at(&head, 0))
            .map_err(cannot(format!("write {table}")))?;
        let dump = installer.tool("sfdisk", &["--dump", &table]).await?;
        let partitions = dump.iter().filter(|line| line.starts_with(&table)).map(|line| Partition::parse(line));
        let mut partitions = partitions.collect::<Option<Vec<_>>>().ok_or_else(|| invalid("has a damaged GPT"))?;
        partitions.sort_by_key(|partition| partition.bytes.start);
        let esp = partitions.iter().find(|partition| partition.is_esp);
        let (Some(esp), Some(root)) = (esp, partitions.last().filter(|last| !last.is_esp)) else {
            return Err(invalid("needs an EFI system partition, and the root partition last"));
        };
        if partitions.iter().any(|it| it.bytes.start < CHUNK as u64 || it.bytes.end > root.bytes.end.min(size)) {
            return Err(invalid("has a partition in its first MiB, or beyond its end"));
        }
        let (esp_at, root) = (esp.bytes.start, root.bytes.clone());
        Ok(Self { zstd, path, size, partitions, esp_at, root })
    }

    /// Decompresses all partitions without writing them. The digest proves only that this is the
    /// uploaded file, which may itself be truncated.
    pub(super) async fn check(&self, stop: &CancellationToken) -> Result<(), JobResult> {
        let file = File::open(&self.path).map_err(cannot("read the OS image"))?;
        self.for_each_chunk(&file, stop, "decompress the OS image", |_, _, _| Ok(())).await
    }

    /// Writes the partitions to `disk`, and flushes them.
    pub(super) async fn write(
        &self,
        disk: &File,
        stop: &CancellationToken,
        reporter: &JobReporter,
    ) -> Result<(), JobResult> {
        let (reporter, end, mut reported) = (reporter.clone(), self.root.end, 0);
        let write = move |disk: &File, chunk: &[u8], offset: u64| {
            let percent = offset * 100 / end / PROGRESS_STEP * PROGRESS_STEP;
            if std::mem::replace(&mut reported, percent) != percent {
                // Otherwise the progress would be that of the page cache.
                disk.sync_data()?;
                reporter.progress(Progress::Phase(format!("writing the image: {percent}%")));
            }
            disk.write_all_at(chunk, offset)
        };
        self.for_each_chunk(disk, stop, "write the image", write).await
    }

    /// Reads the partitions back from `disk`, and compares them with the image.
    pub(super) async fn verify(&self, disk: &File, stop: &CancellationToken) -> Result<(), JobResult> {
        fadvise(disk, 0, None, Advice::DontNeed).map_err(cannot("drop the disk's cache"))?;
        let mut buffer = vec![0; CHUNK];
        let compare = move |disk: &File, chunk: &[u8], offset: u64| {
            let stored = &mut buffer[..chunk.len()];
            disk.read_exact_at(stored, offset)?;
            if stored == chunk {
                return Ok(());
            }
            Err(io::Error::other(format!(
                "the disk returns other data than was written, in MiB {}: replace it",
                offset >> 20
            )))
        };
        self.for_each_chunk(disk, stop, "verify the image", compare).await
    }

    /// Calls `visit` on a blocking thread with each chunk of the partitions and its offset. Then
    /// flushes the disk.
    async fn for_each_chunk(
        &self,
        disk: &File,
        stop: &CancellationToken,
        action: &str,
        mut visit: impl FnMut(&File, &[u8], u64) -> io::Result<()> + Send + 'static,
    ) -> Result<(), JobResult> {
        let (image, cancelled, disk) = (self.clone(), stop.clone(), disk.try_clone().map_err(cannot(action))?);
        let transfer = move || {
            decompress(&image.zstd, &image.path, |stream| {
                let mut buffer = vec![0; CHUNK];
                for offset in (0..image.root.end).step_by(CHUNK).take_while(|_| !cancelled.is_cancelled()) {
                    let length = usize::try_from(image.root.end - offset).map_or(CHUNK, |rest| rest.min(CHUNK));
                    stream.read_exact(&mut buffer[..length])?;
                    if offset > 0 {
                        visit(&disk, &buffer[..length], offset)?;
                    }
                }
                disk.sync_data()
            })
        };
        let result = tokio::task::spawn_blocking(transfer).await.map_err(cannot(action))?;
        if stop.is_cancelled() { Err(JobResult::Stopped) } else { result.map_err(cannot(action)) }
    }

    /// Returns a sparse file of `disk_size` bytes with the image's partition table, under a new
    /// disk GUID and `new_ids`. The root partition ends at the byte `root_end`.
    pub(super) async fn partition_table(
        &self,
        installer: &Installer<'_>,
        disk_size: u64,
        root_end: u64,
        new_ids: &NewIds,
    ) -> Result<File, JobResult> {
        let path = installer.scratch("table");
        let table = sparse_file(&path, disk_size).map_err(cannot(format!("write {path}")))?;
        let line = |partition: &Partition| {
            let end = if partition.bytes == self.root { root_end } else { partition.bytes.end };
            let size = format!("size={}", (end - partition.bytes.start) / SECTOR as u64);
            let fields =
                partition.line.splitn(3, ',').map(|it| if it.trim().starts_with("size=") { &*size } else { it });
            new_ids.apply(&Vec::from_iter(fields).join(","))
        };
        let lines: Vec<String> = self.partitions.iter().map(line).collect();
        let script = format!("label: gpt\n{}\n", lines.join("\n"));
        let arguments = ["--quiet", "--no-reread", "--no-tell-kernel", &path];
        succeeded("sfdisk", installer.call("sfdisk", &arguments, &script).await?).map(|_| table)
    }
}

fn sparse_file(path: &str, size: u64) -> io::Result<File> {
    let file = fs::OpenOptions::new().read(true).write(true).create(true).truncate(true).open(path)?;
    file.set_len(size).map(|()| file)
}

/// Passes the decompressed content of `path` to `consume`. Only the agent writes to the disk, so no
/// process keeps writing after it has crashed.
fn decompress(zstd: &str, path: &str, consume: impl FnOnce(&mut dyn Read) -> io::Result<()>) -> io::Result<()> {
    let mut command = Command::new(zstd);
    command.args(["--decompress", "--stdout", "--quiet", path]).env_clear();
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    // Closing the pipe ends zstd.
    let consumed = child.stdout.take().map_or(Err(io::ErrorKind::BrokenPipe.into()), |mut pipe| consume(&mut pipe));
    let output = child.wait_with_output()?;
    consumed.map_err(|error| match error.kind() {
        io::ErrorKind::UnexpectedEof => {
            let detail = String::from_utf8_lossy(&output.stderr);
            io::Error::other(format!("the image is truncated or is not a zstd file. {detail}").trim().to_owned())
        }
        _ => error,
    })
}
