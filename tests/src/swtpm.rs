//! A software TPM (swtpm) whose seeds persist across power cycles.

use std::fs;
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use tempfile::TempDir;

use crate::process::{Process, command, tail, tool};
use crate::{MEDIUM_TIMEOUT, eventually};

/// The flags of a listening socket in `/proc/net/unix` (`proc_net(5)`).
const LISTENING: &str = "00010000";

/// A software TPM. Dropping it kills the swtpm process.
#[derive(Debug)]
pub struct Swtpm {
    process: Option<Process>,
    dir: TempDir,
}

impl Swtpm {
    /// Creates a TPM that has never been powered on.
    ///
    /// # Errors
    /// Fails if swtpm is not installed or its directory cannot be created.
    pub fn new() -> Result<Self> {
        tool("swtpm")?;
        Ok(Self { process: None, dir: tempfile::Builder::new().prefix("muster-tpm-").tempdir()? })
    }

    /// Creates a TPM with the same primary seeds, and therefore the same keys, as in a cloned
    /// virtual machine.
    ///
    /// # Errors
    /// Fails if this TPM has never been powered on.
    pub fn copy(&self) -> Result<Self> {
        let copy = Self::new()?;
        fs::copy(self.dir.path().join("tpm2-00.permall"), copy.dir.path().join("tpm2-00.permall"))?;
        Ok(copy)
    }

    /// Returns the path of the TPM's Unix socket.
    pub fn socket(&self) -> String {
        format!("{}/socket", self.dir.path().display())
    }

    /// Power-cycles the TPM and initializes it as firmware would. The socket is then usable with
    /// `--tpm`.
    ///
    /// # Errors
    /// Fails if swtpm does not start.
    pub fn power_on(&mut self) -> Result<()> {
        self.start(&["--flags", "not-need-init,startup-clear", "--server"])
    }

    /// Power-cycles the TPM and exposes its control socket for QEMU.
    ///
    /// # Errors
    /// Fails if swtpm does not start.
    pub fn power_on_for_qemu(&mut self) -> Result<()> {
        self.start(&["--ctrl"])
    }

    fn start(&mut self, options: &[&str]) -> Result<()> {
        self.process = None;
        let (dir, log) = (self.dir.path(), self.dir.path().join("log"));
        let _absent = [fs::remove_file(self.socket()), fs::remove_file(&log)];
        let mut swtpm = command(&tool("swtpm")?, dir);
        swtpm.args(["socket", "--tpm2", "--tpmstate", &format!("dir={}", dir.display())]);
        swtpm.args(["--log", &format!("file={},level=2", log.display())]);
        swtpm.args(options).arg(format!("type=unixio,path={}", self.socket()));
        self.process = Some(Process::start(swtpm, "", &log)?);
        eventually("the socket of swtpm", MEDIUM_TIMEOUT, || {
            self.is_listening().then_some(()).ok_or_else(|| tail(&log))
        })
    }

    /// Checks whether the socket accepts connections. Its file exists before it does, and swtpm serves only one
    /// client at a time.
    fn is_listening(&self) -> bool {
        let sockets = fs::read_to_string("/proc/net/unix").unwrap_or_default();
        sockets.lines().any(|line| line.ends_with(&self.socket()) && line.split_whitespace().nth(3) == Some(LISTENING))
    }

    /// Suspends the TPM if `hangs` is true, and resumes it otherwise.
    ///
    /// # Errors
    /// Fails if the TPM is powered off.
    pub fn hang(&mut self, hangs: bool) -> Result<()> {
        self.process.as_mut().context("swtpm is not running")?.signal(if hangs { Signal::STOP } else { Signal::CONT })
    }

    /// Returns the codes of the commands received since power-on, parsed from swtpm's log.
    pub fn commands(&self) -> Vec<u32> {
        let log = fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
        let code = |dump: &str| {
            let bytes: String = dump.lines().nth(1)?.split_whitespace().skip(6).take(4).collect();
            u32::from_str_radix(&bytes, 16).ok()
        };
        log.split("SWTPM_IO_Read:").skip(1).filter_map(code).collect()
    }

    /// Sends a TPM command that takes one handle, authorized with the empty password.
    ///
    /// # Errors
    /// Fails if the TPM is unreachable or rejects the command.
    pub fn admin(&self, code: u32, handle: u32, parameters: &[u8]) -> Result<()> {
        let size = u32::try_from(27 + parameters.len())?;
        let words = [size, code, handle, 9, 0x4000_0009].map(u32::to_be_bytes).concat();
        let mut socket = UnixStream::connect(self.socket())?;
        socket.write_all(&[&[0x80, 2], words.as_slice(), &[0; 5], parameters].concat())?;
        let mut answer = [0; 64];
        ensure!(socket.read(&mut answer)? >= 10 && answer[6..10] == [0; 4], "command {code:x}: {:x?}", &answer[..10]);
        Ok(())
    }
}
