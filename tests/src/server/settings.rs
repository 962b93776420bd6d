//! What a server is told before it starts: settings, and what its disk is like.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use super::Server;
use crate::disk::{Fault, Mains, copy_tree};
use crate::loopback::Loopback;
use crate::network::{NetworkHost, command_in};
use crate::process::{Process, command};
use crate::{Clock, binaries};

/// Where somebody installs another program for a server, below its home.
pub(crate) const INSTALLED: &str = "installed-muster";

/// A command that runs until this is dropped.
#[derive(Debug)]
pub struct Background {
    pub(crate) process: Process,
}

impl Background {
    /// Waits until it ends by itself and gives its exit code.
    ///
    /// # Errors
    /// If it does not end.
    pub fn wait_end(&mut self, within: Duration) -> Result<i32> {
        self.process.wait(within)
    }
}

/// What a server runs as: the program that is built here, unless told otherwise.
#[derive(Clone, Debug, Default)]
pub struct Program {
    /// The file `muster` of another revision.
    pub file: Option<PathBuf>,
    /// The newest version of the state that it plays to know: `muster_state::version` has what came
    /// with the next one then.
    pub knows: Option<u8>,
}

/// Settings that scenarios vary.
#[derive(Clone, Debug)]
pub struct ServerSettings {
    /// Levels of its log.
    pub log: String,
    /// The clock of its machine, for its operator too: the true time unless told.
    pub clock: Option<Clock>,
    /// The enrolment and node addresses that machines are given, such as those of a proxy.
    pub machine_addresses: Option<[std::net::SocketAddr; 2]>,
    /// Where it runs: on a loopback address of its own unless told.
    pub place: Option<NetworkHost>,
    /// The folder of what it hands out to machines that boot.
    pub boot_files: Option<PathBuf>,
    /// The collector that gets its traces; empty: none.
    pub traces: String,
    /// What it runs as.
    pub program: Program,
}

impl Default for ServerSettings {
    fn default() -> Self {
        Self {
            log: "info".to_owned(),
            clock: None,
            machine_addresses: None,
            place: None,
            boot_files: None,
            traces: String::new(),
            program: Program::default(),
        }
    }
}

impl Server {
    /// The program `muster` where this server is: the one that somebody installed there, if there
    /// is one.
    pub(super) fn command(&self) -> Result<Command> {
        let installed = self.home.join(INSTALLED);
        let there = if installed.exists() { &installed } else { &binaries()?.muster };
        let program = self.program.file.as_ref().unwrap_or(there);
        let mut command = match &self.namespace {
            Some(namespace) => command_in(namespace, program, &self.home)?,
            None => command(program, &self.home),
        };
        command.envs(self.program.knows.map(|version| ("MUSTER_TESTS_STATE_VERSION", version.to_string())));
        Ok(command)
    }

    /// Exchanges its program, from the next start on.
    pub fn install(&mut self, program: &Program) {
        self.program = program.clone();
    }

    /// Gives it a clock, from its next start on.
    pub fn set_clock(&mut self, clock: &Clock) {
        self.clock = Some(clock.clone());
    }

    /// Has a program run by this machine's clock.
    pub(crate) fn rule(&self, command: &mut Command) {
        if let Some(clock) = &self.clock {
            clock.rule(command);
        }
    }

    /// Gives its host an operator of its own, as every voter's host has one, from the next start
    /// on.
    pub fn operate_itself(&mut self) {
        self.operator = self.home.join("operator");
    }

    /// Gives it the operator of the server that founded its fleet.
    pub(crate) fn operated_as(&mut self, founder: &Self) {
        self.operator.clone_from(&founder.operator);
    }

    /// Gives it the operator of another fleet, whose contexts are in that file.
    pub fn operate(&mut self, config: &Path) {
        self.operator = config.parent().unwrap_or(config).to_owned();
    }

    /// Starts the operator's command line and leaves it running; its words go to `log`.
    ///
    /// # Errors
    /// If it can't be started.
    pub fn begin(&self, args: &[&str], log: &Path) -> Result<Background> {
        let mut muster = self.command()?;
        muster.args(args).env("MUSTER_CONFIG", self.operator_config());
        Ok(Background { process: Process::start(muster, "", log)? })
    }

    pub(super) fn configure(&self, data_dir: &Path, settings: &ServerSettings) -> Result<()> {
        let listen = self.address();
        let data_dir = data_dir.display();
        let ServerSettings { log, machine_addresses, boot_files, traces, .. } = settings;
        let urls = machine_addresses
            .map(|[enrolment, nodes]| format!("enrolment_urls = [\"{enrolment}\"]\nnode_urls = [\"{nodes}\"]\n"))
            .unwrap_or_default();
        let boot =
            boot_files.as_ref().map(|files| format!("[boot]\nfiles = \"{}\"\n", files.display())).unwrap_or_default();
        let text = format!(
            "[server]\ndata_dir = \"{data_dir}\"\nlisten = \"{listen}\"\npromote_after = \"500ms\"\n{urls}\
             {boot}[log]\nlevel = \"{log}\"\ntraces = \"{traces}\"\n"
        );
        Ok(fs::write(self.home.join("server.toml"), text)?)
    }

    /// Its settings.
    pub fn settings_file(&self) -> PathBuf {
        self.home.join("server.toml")
    }

    /// A server on another machine, with a copy of this one's disk, seal key included.
    ///
    /// # Errors
    /// As [`Server::prepared`].
    pub fn copied(&self) -> Result<Self> {
        let copy = Self::prepared("info,openraft=warn")?;
        for folder in ["data", "data-seal"] {
            copy_tree(&self.home.join(folder), &copy.home.join(folder))?;
        }
        Ok(copy)
    }

    /// Gives it another address, from its next start on.
    ///
    /// # Errors
    /// If there is none, or its settings can't be written.
    pub fn move_away(&mut self) -> Result<()> {
        let loopback = Loopback::reserve()?;
        let text = fs::read_to_string(self.settings_file())?;
        fs::write(self.settings_file(), text.replace(&self.address.to_string(), &loopback.address.to_string()))?;
        self.address = loopback.address;
        self.loopback = Some(loopback);
        Ok(())
    }

    /// Writes down in its settings where others are.
    ///
    /// # Errors
    /// If they can't be written.
    pub fn look_for(&self, others: &[Ipv4Addr]) -> Result<()> {
        let addresses: Vec<String> = others.iter().map(|address| format!("\"{address}:9446\"")).collect();
        let line = format!("[server]\npeer_addresses = [{}]\n", addresses.join(", "));
        let text = fs::read_to_string(self.settings_file())?;
        Ok(fs::write(self.settings_file(), text.replace("[server]\n", &line))?)
    }

    /// Puts its data directory on a disk that may lose its power, from its next start on; what is
    /// in it counts as durable.
    ///
    /// # Errors
    /// As [`Mains::plug_in`].
    pub fn plug_into(&mut self, mains: &mut Mains) -> Result<()> {
        self.disk = mains.plug_in(&self.data_dir())?;
        Ok(())
    }

    /// Puts its data directory on a disk that keeps its power, from its next start on.
    ///
    /// # Errors
    /// Those of the operating system.
    pub fn plug_past(&mut self, mains: &Mains) -> Result<()> {
        self.disk = mains.bypass(&self.data_dir().canonicalize()?);
        Ok(())
    }

    /// Gives the disk that it was plugged into a fault, from its next start on.
    pub fn break_disk(&mut self, fault: &Fault) {
        self.fault = fault.variables();
    }

    /// Takes the fault away, from its next start on.
    pub fn mend_disk(&mut self) {
        self.fault.clear();
    }
}
