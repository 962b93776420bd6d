//! The fake etcd snapshot of a simulated machine: a bbolt database with a single entry that marks
//! it as fake.

use std::fs::File;
use std::io::{self, Seek as _, Write as _};

use muster_model::etcd::DataIdentity;
use muster_model::restore::SnapshotInfo;
use muster_trust::snapshot::Preamble;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::bolt::{HEADER, KEY_BUCKET, LEAF, MAGIC, checksum};
use super::unnamed_file;
use crate::host::clock;
use crate::jobs::Job;

/// The etcd version that a simulated machine reports for its snapshots.
pub(crate) const VERSION: &str = "3.6.5";
pub(crate) const PAGE: usize = 4096;
const META: u16 = 4;
const FREE_LIST: u16 = 16;
const TEXT: &[u8] = b"simulated: this snapshot is made up, and restores nothing";

/// Builds a simulated machine's snapshot. Its revision is the time in Unix milliseconds, so that it
/// grows across machines.
pub(super) fn snapshot(job: &Job, kubernetes_version: &str) -> io::Result<(Preamble, File)> {
    let info = SnapshotInfo {
        node_name: job.node_name.clone(),
        address: String::new(),
        kubernetes_version: kubernetes_version.to_owned(),
        etcd_version: VERSION.to_owned(),
        revision: clock::unix_ms(),
        identity: DataIdentity::default(),
    };
    let (database, (mut file, _)) = (database(info.revision), unnamed_file(&job.state_dir)?);
    file.write_all(&database)?;
    file.rewind()?;
    let info = json!(info).to_string().into_bytes();
    Ok((Preamble { info, database_bytes: database.len() as u64, ..Preamble::default() }, file))
}

/// Builds a minimal etcd snapshot at `revision`: a 4-page bbolt database, followed by its SHA-256.
pub(crate) fn database(revision: u64) -> Vec<u8> {
    let key = [revision.to_be_bytes().as_slice(), b"_", &[0; 8]].concat();
    let bucket = [vec![0; HEADER], leaf(0, 0, &key, TEXT)].concat();
    let mut bytes = Vec::new();
    for mut page in [meta(0), meta(1), header(2, FREE_LIST, 0), leaf(3, 1, KEY_BUCKET, &bucket)] {
        page.resize(PAGE, 0);
        bytes.extend(page);
    }
    bytes.extend(Sha256::digest(&bytes));
    bytes
}

fn header(id: u64, kind: u16, count: u16) -> Vec<u8> {
    [id.to_ne_bytes().as_slice(), &kind.to_ne_bytes(), &count.to_ne_bytes(), &[0; 4]].concat()
}

fn small(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

fn meta(id: u64) -> Vec<u8> {
    let mut fields = [MAGIC, 2, small(PAGE), 0].map(u32::to_ne_bytes).concat();
    // The root's page and sequence, the free list's page, the number of pages, the transaction.
    fields.extend([3, 0, 2, 4, id].map(u64::to_ne_bytes).concat());
    fields.extend(checksum(&fields).to_ne_bytes());
    [header(id, META, 0), fields].concat()
}

fn leaf(id: u64, flags: u32, key: &[u8], value: &[u8]) -> Vec<u8> {
    let element = [flags, small(HEADER), small(key.len()), small(value.len())].map(u32::to_ne_bytes).concat();
    [header(id, LEAF, 1).as_slice(), &element, key, value].concat()
}
