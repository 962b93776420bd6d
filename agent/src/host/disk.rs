//! File system helpers for the real machine. Unlike `Host` methods, they do not prefix paths with
//! the machine's root directory.

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, chown, lchown, symlink};
use std::path::Path;

use aws_lc_rs::digest;
use muster_common::files;
use rustix::fs::{StatVfsMountFlags, statvfs};

use super::{Entry, EntryKind, Tail, Volume};

/// The size in bytes above which a file is hard-linked instead of copied, if possible. A hard link
/// is as safe as a copy here, because kubeadm never overwrites files this large.
const HARD_LINK_THRESHOLD_BYTES: u64 = 1024 * 1024;

/// The number of bytes read from the end of a log file.
const TAIL_BYTES: u64 = 64 * 1024;

/// Fails if `path` passes through a symlink with an absolute target. Only components below `root`
/// are checked. kubeadm runs chrooted to `root` and the agent does not, so they would resolve such
/// a symlink differently.
pub(super) fn refuse_absolute_links(root: &Path, path: &Path) -> io::Result<()> {
    let mut below_root = path.ancestors().take_while(|part| *part != root);
    let Some(link) = below_root.find(|part| fs::read_link(part).is_ok_and(|to| to.is_absolute())) else {
        return Ok(());
    };
    let (link, root) = (link.display(), root.display());
    Err(io::Error::other(format!("symlink {link} points outside {root}: make the link relative, or use a mount")))
}

pub(super) fn entries(dir: &Path) -> io::Result<Vec<Entry>> {
    let listed = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        listed => listed?,
    };
    let device = fs::metadata(dir)?.dev();
    let mut entries = Vec::new();
    for entry in listed {
        let entry = entry?;
        // The entry may have been deleted in the meantime.
        let Ok(meta) = entry.metadata() else { continue };
        let kind = match meta.file_type() {
            kind if kind.is_dir() && meta.dev() != device => EntryKind::MountPoint,
            kind if kind.is_dir() => EntryKind::Directory,
            kind if kind.is_file() || kind.is_symlink() => EntryKind::File,
            _ => continue,
        };
        entries.extend(entry.file_name().into_string().map(|name| Entry { name, kind }));
    }
    entries.sort_unstable_by(|one, other| one.name.cmp(&other.name));
    Ok(entries)
}

pub(super) fn copy(from: &Path, to: &Path, kind: EntryKind) -> io::Result<()> {
    if kind != EntryKind::File {
        files::make_directory(to, 0o700)?;
        return copy_ownership_and_mode(to, &fs::metadata(from)?);
    }
    let meta = fs::symlink_metadata(from)?;
    let new = to.with_file_name(".muster-copy.new");
    files::remove(&new)?;
    if meta.is_symlink() {
        symlink(fs::read_link(from)?, &new)?;
        lchown(&new, Some(meta.uid()), Some(meta.gid()))?;
    } else if meta.len() <= HARD_LINK_THRESHOLD_BYTES || fs::hard_link(from, &new).is_err() {
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
        io::copy(&mut File::open(from)?, &mut file)?;
        copy_ownership_and_mode(&new, &meta)?;
        file.sync_all()?;
    }
    fs::rename(&new, to)?;
    // `rename` is a no-op if both paths are hard links to the same file.
    files::remove(&new)?;
    files::sync_directory(files::parent_dir(to))
}

fn copy_ownership_and_mode(path: &Path, like: &Metadata) -> io::Result<()> {
    chown(path, Some(like.uid()), Some(like.gid()))?;
    fs::set_permissions(path, like.permissions())
}

pub(super) fn sha256(mut content: impl io::Read) -> io::Result<String> {
    let (mut hash, mut buffer) = (digest::Context::new(&digest::SHA256), vec![0; 64 * 1024]);
    loop {
        match content.read(&mut buffer)? {
            0 => return Ok(hex::encode(hash.finish())),
            bytes => hash.update(&buffer[..bytes]),
        }
    }
}

pub(super) fn tail(path: &Path) -> io::Result<Tail> {
    let mut file = File::open(path)?;
    let meta = file.metadata()?;
    let start = file.seek(SeekFrom::Start(meta.len().saturating_sub(TAIL_BYTES)))?;
    let mut bytes = Vec::new();
    file.take(TAIL_BYTES).read_to_end(&mut bytes)?;
    // Skip the partial first line: it could contain part of a secret, which redaction would miss.
    let lines = String::from_utf8_lossy(&bytes).lines().skip(usize::from(start > 0)).map(str::to_owned).collect();
    let written_ms = meta.mtime().saturating_mul(1000).saturating_add(meta.mtime_nsec() / 1_000_000);
    Ok(Tail { lines, written_ms: u64::try_from(written_ms).unwrap_or_default() })
}

/// Returns the mount options and free space of the file system that contains `path`. The path need
/// not exist.
pub(crate) fn volume(path: &Path) -> Volume {
    let Some(found) = path.ancestors().find_map(|path| statvfs(path).ok()) else { return Volume::default() };
    Volume {
        read_only: found.f_flag.contains(StatVfsMountFlags::RDONLY),
        no_exec: found.f_flag.contains(StatVfsMountFlags::NOEXEC),
        free_space_percent: percent(found.f_bavail, found.f_blocks),
        free_inodes_percent: percent(found.f_favail, found.f_files),
        free_and_total_bytes: (found.f_blocks > 0)
            .then(|| (found.f_bavail.saturating_mul(found.f_frsize), found.f_blocks.saturating_mul(found.f_frsize))),
    }
}

fn percent(part: u64, all: u64) -> Option<u64> {
    (u128::from(part) * 100).checked_div(all.into())?.try_into().ok()
}
