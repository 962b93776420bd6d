//! Simulates a boot storm: many machines download the same archive from one server at once.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, ensure};
use sha2::{Digest as _, Sha256};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio::sync::Barrier;
use tokio::task::JoinSet;

/// File name of the agent archive, as shipped in packages.
const FILE: &str = "x86_64.cpio.gz";

/// A temporary boot files directory that holds one generated agent archive.
pub struct Archive {
    bytes: usize,
    digest: Vec<u8>,
    directory: TempDir,
}

impl Archive {
    /// Generates an archive of `bytes` bytes and its checksum file.
    ///
    /// # Errors
    /// Returns any I/O error from writing the files.
    pub fn new(bytes: usize) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let archive: Vec<u8> = (0..bytes).map(|at| u8::try_from(at * 31 % 251).unwrap_or_default()).collect();
        let digest = Sha256::digest(&archive).to_vec();
        std::fs::write(directory.path().join(FILE), &archive)?;
        std::fs::write(directory.path().join("SHA256SUMS"), format!("{}  {FILE}\n", hex::encode(&digest)))?;
        Ok(Self { bytes, digest, directory })
    }

    /// Returns the directory to use as the server's `boot_files` setting.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Downloads the archive from `server` on `machines` concurrent connections, each from its own
    /// source address.
    ///
    /// # Errors
    /// Fails if a download fails, is truncated or is corrupt.
    pub async fn fetched_by(&self, machines: u16, server: Ipv4Addr) -> Result<()> {
        let together = Arc::new(Barrier::new(usize::from(machines)));
        let mut downloads = JoinSet::new();
        for number in 0..machines {
            downloads.spawn(fetch(server, number, together.clone()));
        }
        while let Some(ended) = downloads.join_next().await {
            let (length, digest) = ended??;
            ensure!(
                length == self.bytes && digest == self.digest,
                "a download has the wrong length or content ({length} bytes)"
            );
        }
        Ok(())
    }
}

/// Downloads the archive as machine `number` and returns its length and SHA-256 digest.
async fn fetch(server: Ipv4Addr, number: u16, together: Arc<Barrier>) -> Result<(usize, Vec<u8>)> {
    let [high, low] = number.to_be_bytes();
    let socket = TcpSocket::new_v4()?;
    socket.bind(SocketAddr::from(([127, 77, high, low], 0)))?;
    let mut stream = socket.connect(SocketAddr::from((server, 9080))).await?;
    let request = format!("GET /boot/current/{FILE} HTTP/1.1\r\nhost: boot\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    // Send all requests before reading any response, so that the downloads overlap even on a slow
    // host.
    together.wait().await;
    let (mut digest, mut buffer, mut head, mut length) = (Sha256::new(), vec![0; 64 * 1024], Vec::new(), 0);
    loop {
        let count = stream.read(&mut buffer).await?;
        if count == 0 {
            break;
        }
        let mut part = &buffer[..count];
        if length == 0 {
            head.extend_from_slice(part);
            let Some(end) = head.windows(4).position(|four| four == b"\r\n\r\n") else { continue };
            ensure!(head.starts_with(b"HTTP/1.1 200"), "{}", String::from_utf8_lossy(&head[..end]));
            part = &head[end + 4..];
        }
        digest.update(part);
        length += part.len();
    }
    Ok((length, digest.finalize().to_vec()))
}
