//! The log's high-water mark: a batch number stored outside the log, to detect that the log has
//! lost its tail.
//!
//! Corruption at the end of the last segment looks like a torn write, and is dropped. To tell the
//! two apart, each batch's number is also written to this file, after the sync and before the
//! acknowledgement. The file is not fsynced. After a power failure it may be behind the log, which
//! is harmless, but it is never ahead. A log that is behind this file has lost acknowledged data.
//!
//! ```text
//! WITNESS = "MUSTWITN" number:u64be sha256(all before)
//! ```

use std::fs::{File, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use sha2::{Digest as _, Sha256};

use super::Error;
use super::directory::replace_file;

const MAGIC: &[u8; 8] = b"MUSTWITN";
const BYTES: usize = 8 + 8 + 32;

/// The open file that records the number of the last durable write batch, so that a log that has
/// lost acknowledged writes is detected at startup.
pub struct HighWaterMark {
    path: PathBuf,
    file: File,
}

impl HighWaterMark {
    /// Opens the high-water mark file at `path`, and checks that the log has not lost writes.
    /// `number` is the sequence number of the log's last write batch. A missing or corrupt file is
    /// recreated, and corruption is logged as an error.
    ///
    /// # Errors
    /// Returns [`Error::Damaged`] if the log is behind the high-water mark, or [`Error::Io`].
    pub fn open(path: PathBuf, number: u64) -> Result<Self, Error> {
        match read(&path)? {
            Some(recorded) if recorded > number => {
                let detail = format!("it ends with batch {number}, but batch {recorded} was acknowledged");
                return Err(Error::damaged("the log", detail));
            }
            Some(_) => {}
            None => {
                if path.exists() {
                    tracing::error!(path = %path.display(), "the log's high-water mark file is damaged; recreating it");
                }
                replace_file(&path, &render(number))?;
            }
        }
        let file = OpenOptions::new().write(true).open(&path).map_err(Error::io("open", &path))?;
        Ok(Self { path, file })
    }

    /// Records that batch `number` is durable. Call it between the sync and the acknowledgement.
    ///
    /// # Errors
    /// Returns [`Error::Io`] if the write fails.
    pub fn note(&self, number: u64) -> Result<(), Error> {
        self.file.write_all_at(&render(number), 0).map_err(Error::io("write", &self.path))
    }
}

fn read(path: &Path) -> Result<Option<u64>, Error> {
    let mut bytes = [0; BYTES];
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Error::io("open", path)(error)),
    };
    match file.read_exact_at(&mut bytes, 0) {
        Ok(()) => {}
        Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => return Ok(None),
        Err(error) => return Err(Error::io("read", path)(error)),
    }
    let number = bytes[8..].first_chunk::<8>().map(|number| u64::from_be_bytes(*number));
    Ok(number.filter(|number| render(*number) == bytes))
}

fn render(number: u64) -> [u8; BYTES] {
    let mut bytes = [0; BYTES];
    bytes[..8].copy_from_slice(MAGIC);
    bytes[8..16].copy_from_slice(&number.to_be_bytes());
    let digest = Sha256::digest(&bytes[..16]);
    bytes[16..].copy_from_slice(&digest);
    bytes
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn opened(path: &Path, number: u64) -> Result<HighWaterMark, Error> {
        HighWaterMark::open(path.to_owned(), number)
    }

    #[test]
    fn log_is_rejected_if_it_ends_before_the_last_acknowledged_batch() {
        let temp_dir = tempfile::tempdir().unwrap();
        let path = temp_dir.path().join("WITNESS");
        opened(&path, 3).unwrap().note(7).unwrap();
        let refused = opened(&path, 6).map(|_| ()).unwrap_err().to_string();
        assert!(refused.contains("ends with batch 6") && refused.contains("batch 7 was acknowledged"), "{refused}");
        opened(&path, 7).unwrap();
        opened(&path, 9).unwrap();
    }

    #[test]
    fn corrupt_high_water_mark_is_recreated() {
        let temp_dir = tempfile::tempdir().unwrap();
        let path = temp_dir.path().join("WITNESS");
        for damage in 0..BYTES {
            opened(&path, 0).unwrap().note(7).unwrap();
            let mut bytes = fs::read(&path).unwrap();
            bytes[damage] ^= 1;
            fs::write(&path, &bytes[..]).unwrap();
            opened(&path, 5).unwrap();
            assert!(opened(&path, 4).is_err());
            fs::remove_file(&path).unwrap();
        }
    }

    #[test]
    fn high_water_mark_encoding_is_stable() {
        let digest = "cc6eb28146fb10b73ee75a0196994644506026911498656c7b91c1e8a056a032";
        assert_eq!(hex::encode(render(0x0102)), format!("4d5553545749544e0000000000000102{digest}"));
    }
}
