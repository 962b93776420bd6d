//! Incremental age encryption and decryption, for callers that receive data in messages instead of
//! from a blocking reader.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, Read, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use age::stream::{StreamReader, StreamWriter};
use zeroize::Zeroizing;

use super::{BackupError, BackupKey, Recipient};

/// The plaintext size of an age chunk, in bytes.
pub(super) const CHUNK_BYTES: usize = 64 * 1024;
/// The maximum size of an age header, in bytes. The age crate has no limit of its own.
pub(super) const HEADER_BYTES_MAX: usize = 16 * 1024;

/// A ciphertext buffer shared with age's reader or writer. age takes ownership of one clone, and
/// the caller adds or removes bytes through another.
#[derive(Clone, Default)]
struct Pipe(Arc<Mutex<PipeState>>);

#[derive(Default)]
struct PipeState {
    bytes: VecDeque<u8>,
    is_closed: bool,
}

impl Pipe {
    fn lock(&self) -> MutexGuard<'_, PipeState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.lock().bytes.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for Pipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut state = self.lock();
        if state.bytes.is_empty() && !state.is_closed {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        state.bytes.read(buffer)
    }
}

/// Produces an age file incrementally.
pub struct Encryptor {
    writer: Option<StreamWriter<Pipe>>,
    output: Pipe,
}

impl Encryptor {
    /// Starts a file that `key` decrypts. With a passphrase, key derivation takes about 1 s.
    ///
    /// # Errors
    /// Returns [`BackupError::Recipient`] if age rejects the key.
    pub fn new(key: &BackupKey) -> Result<Self, BackupError> {
        let output = Pipe::default();
        Ok(Self { writer: Some(key.encrypt(output.clone())?), output })
    }

    pub(super) fn for_recipient(recipient: &Recipient) -> Result<Self, BackupError> {
        let output = Pipe::default();
        Ok(Self { writer: Some(recipient.encrypt(output.clone())?), output })
    }

    /// Encrypts `plain` and returns the ciphertext produced so far, which may be empty. Set
    /// `is_last` to finish the file.
    ///
    /// # Errors
    /// Fails if an earlier call has already finished the file.
    pub fn push(&mut self, plain: &[u8], is_last: bool) -> io::Result<Vec<u8>> {
        self.writer.as_mut().ok_or_else(|| io::Error::other("the age file is already complete"))?.write_all(plain)?;
        self.writer.take_if(|_| is_last).map(StreamWriter::finish).transpose()?;
        Ok(std::mem::take(&mut self.output.lock().bytes).into())
    }
}

impl fmt::Debug for Encryptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Encryptor").finish_non_exhaustive()
    }
}

/// Decrypts an age file incrementally.
pub struct Decryptor {
    key: BackupKey,
    input: Pipe,
    /// The decrypting reader, or `None` until the whole age header has been received.
    reader: Option<StreamReader<Pipe>>,
}

impl Decryptor {
    /// Starts decrypting a file with `key`.
    pub fn new(key: BackupKey) -> Self {
        Self { key, input: Pipe::default(), reader: None }
    }

    /// Decrypts the next part of the file and returns the authenticated plaintext, in whole 64 KiB
    /// chunks except at the end. Set `is_last` for the final part. The file is known to be complete
    /// only if that call succeeds.
    ///
    /// # Errors
    /// Returns an error if the file is modified or truncated, or the key is wrong.
    pub fn push(&mut self, encrypted: &[u8], is_last: bool) -> Result<Zeroizing<Vec<u8>>, BackupError> {
        let buffered = {
            let mut input = self.input.lock();
            input.bytes.extend(encrypted);
            input.is_closed = is_last;
            input.bytes.len()
        };
        if self.reader.is_none() && (is_last || buffered >= HEADER_BYTES_MAX) {
            let file = age::Decryptor::new(self.input.clone()).map_err(BackupError::from_header)?;
            self.reader = Some(self.key.decrypt(file)?);
        }
        // Allocate the full size at once: reallocation would leave unwiped copies in memory.
        let mut plain = Zeroizing::new(Vec::with_capacity(buffered + CHUNK_BYTES));
        match self.reader.as_mut().map(|reader| reader.read_to_end(&mut plain)) {
            Some(Err(error)) if error.kind() != io::ErrorKind::WouldBlock => Err(BackupError::from_read(error)),
            _ => Ok(plain),
        }
    }
}

impl fmt::Debug for Decryptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Decryptor").finish_non_exhaustive()
    }
}
