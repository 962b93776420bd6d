//! Configures a test server before it starts: settings, binary, clock and disk faults.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use super::Server;
use crate::disk::{Fault, PowerSupply, copy_tree};
use crate::loopback::Loopback;
use crate::network::{NetworkHost, command_in};
use crate::process::{Process, command};
use crate::{Clock, binaries};

/// File name, under a server's home directory, at which a test can install a replacement `muster`
/// binary.
pub(crate) const INSTALLED: &str = "installed-muster";

/// A background command that is killed on drop.
#[derive(Debug)]
pub struct Background {
    pub(crate) process: Process,
}

impl Background {
    /// Returns the process ID.
    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// Waits for the command to exit and returns its exit code.
    ///
    /// # Errors
    /// Fails if the command does not exit in time.
    pub fn wait_for_exit(&mut self, within: Duration) -> Result<i32> {
        self.process.wait(within)
    }
}

/// The binary that a server runs. Defaults to the current build.
#[derive(Clone, Debug, Default)]
pub struct Program {
    /// Path of a `muster` binary from another revision.
    pub file: Option<PathBuf>,
}

/// The server settings that tests can vary.
#[derive(Clone, Debug)]
pub struct ServerSettings {
    /// The log level filter.
    pub log: String,
    /// The wall clock for the server and its CLI. Defaults to the real time.
    pub clock: Option<Clock>,
    /// The enrolment and node addresses advertised to machines, such as those of a proxy.
    pub machine_addresses: Option<[std::net::SocketAddr; 2]>,
    /// The network host on which the server runs. Defaults to a dedicated loopback address.
    pub network_host: Option<NetworkHost>,
    /// The directory of the files served for network boot.
    pub boot_files: Option<PathBuf>,
    /// The endpoint of the trace collector, or empty to disable tracing.
    pub traces: String,
    /// The binary to run.
    pub program: Program,
    /// Additional environment variables of `muster server run`.
    pub environment: Vec<(&'static str, &'static str)>,
}

impl Default for ServerSettings {
    fn default() -> Self {
        Self {
            log: "info".to_owned(),
            clock: None,
            machine_addresses: None,
            network_host: None,
            boot_files: None,
            traces: String::new(),
            program: Program::default(),
            environment: Vec::new(),
        }
    }
}

impl Server {
    /// Returns a command for this server's `muster` binary: the configured one, else the installed
    /// one, else the current build.
    pub(super) fn command(&self) -> Result<Command> {
        let installed = self.home.join(INSTALLED);
        let there = if installed.exists() { &installed } else { &binaries()?.muster };
        let program = self.program.file.as_ref().unwrap_or(there);
        Ok(match &self.namespace {
            Some(namespace) => command_in(namespace, program, &self.home)?,
            None => command(program, &self.home),
        })
    }

    /// Sets the binary that the server runs from its next start.
    pub fn install(&mut self, program: &Program) {
        self.program = program.clone();
    }

    /// Sets the wall clock that the server uses from its next start.
    pub fn set_clock(&mut self, clock: &Clock) {
        self.clock = Some(clock.clone());
    }

    /// Configures `command` to use this server's clock, if it has one.
    pub(crate) fn rule(&self, command: &mut Command) {
        if let Some(clock) = &self.clock {
            clock.apply_to_command(command);
        }
    }

    /// Switches to the CLI credentials in this server's own directory, which every voter writes on
    /// startup.
    pub fn use_own_credentials(&mut self) {
        self.user = self.home.join("user");
    }

    /// Switches to the CLI credentials of `founder`, the server that initialized the fleet.
    pub(crate) fn use_credentials_of(&mut self, founder: &Self) {
        self.user.clone_from(&founder.user);
    }

    /// Switches to the CLI credentials of another fleet, given the path of their configuration
    /// file.
    pub fn use_credentials(&mut self, config: &Path) {
        self.user = config.parent().unwrap_or(config).to_owned();
    }

    /// Starts the `muster` CLI in the background, with its output written to `log`.
    ///
    /// # Errors
    /// Fails if the CLI cannot be started.
    pub fn begin(&self, args: &[&str], log: &Path) -> Result<Background> {
        let mut muster = self.command()?;
        muster.args(args).env("MUSTER_CONFIG", self.user_config());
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
             {boot}[bmc]\nnetworks = [\"127.0.0.0/8\"]\n[log]\nlevel = \"{log}\"\ntraces = \"{traces}\"\n"
        );
        Ok(fs::write(self.home.join("server.toml"), text)?)
    }

    /// Returns the path of the server's settings file.
    pub fn settings_file(&self) -> PathBuf {
        self.home.join("server.toml")
    }

    /// Creates a server at another address with a copy of this server's data and seal key.
    ///
    /// # Errors
    /// Fails if [`Server::prepared`] or the copy fails.
    pub fn copied(&self) -> Result<Self> {
        let copy = Self::prepared("info,openraft=warn")?;
        for directory in ["data", "data-seal"] {
            copy_tree(&self.home.join(directory), &copy.home.join(directory))?;
        }
        Ok(copy)
    }

    /// Moves the server to a new loopback address from its next start.
    ///
    /// # Errors
    /// Fails if no address is free or the settings file cannot be rewritten.
    pub fn change_address(&mut self) -> Result<()> {
        let loopback = Loopback::reserve()?;
        let text = fs::read_to_string(self.settings_file())?;
        fs::write(self.settings_file(), text.replace(&self.address.to_string(), &loopback.address.to_string()))?;
        self.address = loopback.address;
        self.loopback = Some(loopback);
        Ok(())
    }

    /// Adds `others` to the server's settings as `peer_addresses`.
    ///
    /// # Errors
    /// Fails if the settings file cannot be rewritten.
    pub fn add_peer_addresses(&self, others: &[Ipv4Addr]) -> Result<()> {
        let addresses: Vec<String> = others.iter().map(|address| format!("\"{address}:9446\"")).collect();
        let line = format!("[server]\npeer_addresses = [{}]\n", addresses.join(", "));
        let text = fs::read_to_string(self.settings_file())?;
        Ok(fs::write(self.settings_file(), text.replace("[server]\n", &line))?)
    }

    /// Subjects the data directory to the power cuts of `power_supply` from the next start. Its current
    /// contents count as durable.
    ///
    /// # Errors
    /// See [`PowerSupply::plug_in`].
    pub fn plug_into(&mut self, power_supply: &mut PowerSupply) -> Result<()> {
        self.disk = power_supply.plug_in(&self.data_dir())?;
        Ok(())
    }

    /// Enables disk delay injection from the next start, without subjecting the data directory to
    /// power cuts.
    ///
    /// # Errors
    /// Fails if the data directory does not exist.
    pub fn bypass_power_supply(&mut self, power_supply: &PowerSupply) -> Result<()> {
        self.disk = power_supply.bypass(&self.data_dir().canonicalize()?);
        Ok(())
    }

    /// Injects `fault` from the next start. Call [`Server::plug_into`] or [`Server::bypass_power_supply`]
    /// first.
    pub fn break_disk(&mut self, fault: &Fault) {
        self.fault = fault.variables();
    }

    /// Clears the disk fault from the next start.
    pub fn clear_disk_fault(&mut self) {
        self.fault.clear();
    }
}
