//! A hall of machines that has just got its power back: all fetch the same archive from one server
//! at the same moment.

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

/// The name of an agent's archive, as packages bring it.
const FILE: &str = "x86_64.cpio.gz";

/// A folder with files for machines that boot: one archive that no other looks like.
pub struct Archive {
    bytes: usize,
    digest: Vec<u8>,
    folder: TempDir,
}

impl Archive {
    /// Writes one of so many bytes.
    ///
    /// # Errors
    /// Those of the file system.
    pub fn new(bytes: usize) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let archive: Vec<u8> = (0..bytes).map(|at| u8::try_from(at * 31 % 251).unwrap_or_default()).collect();
        let digest = Sha256::digest(&archive).to_vec();
        std::fs::write(folder.path().join(FILE), &archive)?;
        std::fs::write(folder.path().join("SHA256SUMS"), format!("{}  {FILE}\n", hex::encode(&digest)))?;
        Ok(Self { bytes, digest, folder })
    }

    /// The folder that the server's settings name.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// So many machines, each with an address of its own, fetch it from one server at once.
    ///
    /// # Errors
    /// If one does not get all of it.
    pub async fn fetched_by(&self, machines: u16, server: Ipv4Addr) -> Result<()> {
        let together = Arc::new(Barrier::new(usize::from(machines)));
        let mut downloads = JoinSet::new();
        for number in 0..machines {
            downloads.spawn(fetch(server, number, together.clone()));
        }
        while let Some(ended) = downloads.join_next().await {
            let (length, digest) = ended??;
            ensure!(length == self.bytes && digest == self.digest, "a machine got {length} bytes, or others");
        }
        Ok(())
    }
}

/// Gives length and digest of what one machine got.
async fn fetch(server: Ipv4Addr, number: u16, together: Arc<Barrier>) -> Result<(usize, Vec<u8>)> {
    let [high, low] = number.to_be_bytes();
    let socket = TcpSocket::new_v4()?;
    socket.bind(SocketAddr::from(([127, 77, high, low], 0)))?;
    let mut stream = socket.connect(SocketAddr::from((server, 9080))).await?;
    let request = format!("GET /boot/current/{FILE} HTTP/1.1\r\nhost: boot\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    // Nobody reads before all have asked, so that all downloads are under way at the same time on a
    // slow machine, too.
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
