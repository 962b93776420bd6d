//! Simulated machines. Each runs the real agent loop with its own state directory and hardware
//! facts.

use std::{
    fmt::Display,
    fs::Permissions,
    net::Ipv4Addr,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, bail};
use muster_agent::{FactSource, Facts, ServerUrl, Settings, Simulator, SimulatorOptions, Token};
use muster_model::install::disk::Disk;
use muster_trust::Pin;
use tempfile::TempDir;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use muster_cli::muster_token::MusterToken;

/// Name of the file in a machine's directory that lists its injected faults.
const FAULTS: &str = "simulator.faults";
/// Number of racks that the machines are spread over.
const RACKS: usize = 4;

/// Name prefix of the demo's temporary directories.
pub(super) const DIRECTORY_PREFIX: &str = "muster-simulator-";
/// Maximum number of simulated machines whose files are stored on disk instead of tmpfs. With 5,000
/// machines on one disk, creating their files used more CPU time than the servers.
const ON_DISK_MAX: u32 = 2_000;
/// Mount point of the standard Linux tmpfs.
const TMPFS_PATH: &str = "/dev/shm";
/// Generous estimate of the tmpfs space per machine: a handful of files of one page each.
const MACHINE_BYTES: u64 = 64 * 1024;

/// Creates a private tmpfs directory for the simulated machines' files. Returns `None` if the demo
/// is small enough to use the disk (`ON_DISK_MAX`), or if tmpfs has too little space.
pub(super) fn directory_in_memory(machines: u32) -> Option<TempDir> {
    let fs_stats = rustix::fs::statvfs(TMPFS_PATH).ok()?;
    let fits = fs_stats.f_bavail.saturating_mul(fs_stats.f_frsize) >= u64::from(machines) * MACHINE_BYTES;
    let mut private = tempfile::Builder::new();
    private.prefix(DIRECTORY_PREFIX).permissions(Permissions::from_mode(0o700));
    (machines > ON_DISK_MAX && fits).then(|| private.tempdir_in(TMPFS_PATH).ok())?
}

/// All simulated machines of a demo.
pub(super) struct Machines {
    base_dir: PathBuf,
    /// A random ID for this demo run. It goes into the hardware facts of each simulated machine, so
    /// that machines from different runs never look identical.
    simulator: u16,
    all: Vec<DemoMachine>,
    running: JoinSet<anyhow::Result<()>>,
    shutdown: CancellationToken,
    /// Minimum and maximum duration of a simulated kubeadm phase. A change applies only to machines
    /// that are added afterwards.
    pub(super) phase: (Duration, Duration),
    /// Whether the simulated machines support fault injection. A change applies only to machines
    /// that are added afterwards.
    pub(super) have_faults: bool,
}

#[derive(Clone)]
struct DemoMachine {
    settings: Settings,
    simulator: Simulator,
    name: String,
}

/// The enrolment URLs and root CA pin that machines use to contact a fleet.
pub(super) struct EnrolmentEndpoint {
    servers: Vec<ServerUrl>,
    pin: Pin,
}

impl EnrolmentEndpoint {
    pub(super) fn new(urls: &[String], pin: &str) -> anyhow::Result<Self> {
        let servers = urls.iter().map(|url| url.parse()).collect::<Result<Vec<_>, _>>()?;
        Ok(Self { servers, pin: pin.parse().context("invalid pin of the fleet's root CA")? })
    }
}

impl Machines {
    /// Creates an empty set of machines that store their files under `base_dir`.
    pub(super) fn new(base_dir: &Path) -> Self {
        let base_dir = base_dir.join("machines");
        let [first, second, ..] = Uuid::new_v4().into_bytes();
        let simulator = u16::from_be_bytes([first, second]);
        let phase = SimulatorOptions::default().phase;
        Self {
            base_dir,
            simulator,
            all: Vec::new(),
            running: JoinSet::new(),
            shutdown: CancellationToken::new(),
            phase,
            have_faults: false,
        }
    }

    /// Adds a machine that will enrol at `endpoint` with `token`.
    pub(super) fn add(&mut self, name: &str, endpoint: &EnrolmentEndpoint, token: &MusterToken) -> anyhow::Result<()> {
        let state_dir = self.base_dir.join(name);
        std::fs::create_dir_all(&state_dir).with_context(|| state_dir.display().to_string())?;
        let mut settings = Settings::new(endpoint.servers.clone(), endpoint.pin, state_dir);
        settings.token = Token::new(token.expose());
        settings.grace = Duration::from_secs(1);
        settings.exclusive = false;
        settings.requested.labels.insert("rack".to_owned(), format!("rack-{}", self.all.len() % RACKS + 1));
        settings.facts = FactSource::Given(Box::new(self.facts(name)));
        let simulator = Simulator::new(SimulatorOptions {
            seed: name.to_owned(),
            phase: self.phase,
            faults: self.have_faults.then(|| self.base_dir.join(name).join(FAULTS)),
            certificates: Some(self.base_dir.join(name).join("simulator.certificates")),
            versions: Some(self.base_dir.join(name).join("simulator.versions")),
            ..SimulatorOptions::default()
        });
        self.all.push(DemoMachine { settings, simulator, name: name.to_owned() });
        Ok(())
    }

    /// Returns unique hardware facts for the next machine.
    fn facts(&self, name: &str) -> Facts {
        let (run, number) = (self.simulator, u32::try_from(self.all.len() + 1).unwrap_or(u32::MAX));
        let [_, high, middle, low] = number.to_be_bytes();
        let [first, second] = run.to_be_bytes();
        let cpus: u32 = 16 << (self.all.len() / RACKS % 3);
        Facts {
            uuid: format!("{run:08x}-0000-4000-8000-{number:012x}"),
            serial: format!("SIMULATED-{run:04x}-{number}"),
            macs: vec![format!("02:{first:02x}:{second:02x}:{high:02x}:{middle:02x}:{low:02x}")],
            hostname: name.to_owned(),
            product: "Simulated".to_owned(),
            cpus,
            memory_mib: u64::from(cpus) * 4096,
            disks: vec![Disk { name: "nvme0n1".to_owned(), size: u64::from(cpus) << 36, ..Disk::default() }],
            addresses: vec![Ipv4Addr::from_bits(Ipv4Addr::new(198, 18, 0, 0).to_bits() + number).to_string()],
            ..Facts::default()
        }
    }

    /// Replaces the injected faults of all machines whose names start with `prefix`.
    pub(super) fn set_faults(&self, prefix: &str, faults: &str) -> std::io::Result<()> {
        let mut matching = self.all.iter().filter(|machine| machine.name.starts_with(prefix));
        matching.try_for_each(|machine| std::fs::write(self.base_dir.join(&machine.name).join(FAULTS), faults))
    }

    /// Starts the agents of all machines.
    pub(super) fn start(&mut self) {
        self.shutdown = CancellationToken::new();
        for machine in &self.all {
            self.running.spawn(machine.clone().run(self.shutdown.clone()));
        }
    }

    /// Stops all agents. A join step that is still running gets a grace period of 1 second.
    pub(super) async fn stop(&mut self) {
        self.shutdown.cancel();
        while self.running.join_next().await.is_some() {}
    }

    /// Runs `work` while monitoring the agents.
    ///
    /// # Errors
    /// Fails if `work` fails or an agent exits.
    pub(super) async fn supervise<T>(&mut self, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        let why: &dyn Display = &tokio::select! {
            outcome = work => return outcome,
            Some(joined) = self.running.join_next() => match joined {
                Ok(Ok(())) => "it stopped unexpectedly".to_owned(),
                Ok(Err(error)) => format!("{error:#}"),
                Err(error) => error.to_string(),
            },
        };
        bail!("a simulated machine's agent exited: {why}")
    }
}

impl DemoMachine {
    async fn run(self, shutdown: CancellationToken) -> anyhow::Result<()> {
        muster_agent::run(self.settings, self.simulator.into(), shutdown).await.map(drop).context(self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simulated_machines_use_the_disk_instead_of_tmpfs_if_there_are_very_few_or_very_many() {
        assert!(directory_in_memory(ON_DISK_MAX).is_none());
        assert!(directory_in_memory(u32::MAX).is_none());
    }
}
