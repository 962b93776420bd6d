//! A TPM of swtpm, whose seeds outlive its power.

use std::fs;
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixStream;

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use tempfile::TempDir;

use crate::process::{Process, command, tail, tool};
use crate::{SOON, eventually};

/// A TPM. Dropping it turns it off.
#[derive(Debug)]
pub struct Swtpm {
    process: Option<Process>,
    dir: TempDir,
}

impl Swtpm {
    /// A TPM that has never been on.
    ///
    /// # Errors
    /// If swtpm is not installed, or its directory cannot be created.
    pub fn new() -> Result<Self> {
        tool("swtpm")?;
        Ok(Self { process: None, dir: tempfile::Builder::new().prefix("muster-tpm-").tempdir()? })
    }

    /// Another TPM with the same seeds, as a clone of a virtual machine has.
    ///
    /// # Errors
    /// If this one has never been on.
    pub fn copy(&self) -> Result<Self> {
        let copy = Self::new()?;
        fs::copy(self.dir.path().join("tpm2-00.permall"), copy.dir.path().join("tpm2-00.permall"))?;
        Ok(copy)
    }

    /// The path of its socket.
    pub fn socket(&self) -> String {
        format!("{}/socket", self.dir.path().display())
    }

    /// Turns it off and on, and starts it as a firmware does. The socket is for `--tpm`.
    ///
    /// # Errors
    /// If it does not start.
    pub fn power_on(&mut self) -> Result<()> {
        self.start(&["--flags", "not-need-init,startup-clear", "--server"])
    }

    /// Turns it off and on. The socket is for QEMU.
    ///
    /// # Errors
    /// If it does not start.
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
        let listens = || fs::metadata(self.socket()).map(drop).map_err(|_| tail(&log));
        eventually("the socket of swtpm", SOON, listens)
    }

    /// Lets it hang, or go on.
    ///
    /// # Errors
    /// If it is off.
    pub fn hang(&mut self, hangs: bool) -> Result<()> {
        self.process.as_mut().context("it is off")?.signal(if hangs { Signal::STOP } else { Signal::CONT })
    }

    /// The codes of the commands that it has read since power on, from its own log.
    pub fn commands(&self) -> Vec<u32> {
        let log = fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
        let code = |dump: &str| {
            let bytes: String = dump.lines().nth(1)?.split_whitespace().skip(6).take(4).collect();
            u32::from_str_radix(&bytes, 16).ok()
        };
        log.split("SWTPM_IO_Read:").skip(1).filter_map(code).collect()
    }

    /// Sends a command that takes one handle with the empty password.
    ///
    /// # Errors
    /// If the TPM refuses it.
    pub fn administer(&self, code: u32, handle: u32, parameters: &[u8]) -> Result<()> {
        let size = u32::try_from(27 + parameters.len())?;
        let words = [size, code, handle, 9, 0x4000_0009].map(u32::to_be_bytes).concat();
        let mut socket = UnixStream::connect(self.socket())?;
        socket.write_all(&[&[0x80, 2], words.as_slice(), &[0; 5], parameters].concat())?;
        let mut answer = [0; 64];
        ensure!(socket.read(&mut answer)? >= 10 && answer[6..10] == [0; 4], "command {code:x}: {:x?}", &answer[..10]);
        Ok(())
    }
}
