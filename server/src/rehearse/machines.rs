//! Rehearsed machines: for each the agent's own loop with a state directory and hardware facts of
//! its own.

use std::{
    fmt::Display,
    fs::Permissions,
    net::Ipv4Addr,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, bail};
use muster_agent::{Executor, FactSource, Facts, Rehearsal, RehearsalOptions, ServerUrl, Settings, Token};
use muster_trust::Pin;
use tempfile::TempDir;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use muster_cli::muster_token::MusterToken;

/// The file in a machine's directory that names its faults.
const FAULTS: &str = "rehearsal.faults";

/// How the names of a rehearsal's temporary directories begin.
pub(super) const DIRECTORY_PREFIX: &str = "muster-rehearsal-";
/// The most machines that keep their files on the disk. With 5,000 on one disk, creating their
/// files took more processor time than the servers did.
const ON_DISK_MAX: u32 = 2_000;
/// Where Linux has a file system in memory.
const IN_MEMORY: &str = "/dev/shm";
/// What the files of one machine take there, with room to spare: a page for each of a handful.
const MACHINE_BYTES: u64 = 64 * 1024;

/// A private directory in memory for the files of so many machines, where a network-booted machine
/// has them too. `None` if they are few, or if there is no room.
pub(super) fn directory_in_memory(machines: u32) -> Option<TempDir> {
    let room = rustix::fs::statvfs(IN_MEMORY).ok()?;
    let fits = room.f_bavail.saturating_mul(room.f_frsize) >= u64::from(machines) * MACHINE_BYTES;
    let mut private = tempfile::Builder::new();
    private.prefix(DIRECTORY_PREFIX).permissions(Permissions::from_mode(0o700));
    (machines > ON_DISK_MAX && fits).then(|| private.tempdir_in(IN_MEMORY).ok())?
}

/// All machines of a rehearsal.
pub(super) struct Machines {
    home: PathBuf,
    /// A random number that keeps the machines of two rehearsals on one fleet distinct.
    rehearsal: u16,
    all: Vec<Machine>,
    running: JoinSet<anyhow::Result<()>>,
    power: CancellationToken,
    /// Shortest and longest time of a kubeadm phase, for machines that are added from now on.
    pub(super) phase: (Duration, Duration),
    /// Whether those that are added from now on can be given faults.
    pub(super) have_faults: bool,
}

#[derive(Clone)]
struct Machine {
    settings: Settings,
    rehearsal: Rehearsal,
    name: String,
}

/// What machines are told of a fleet: where they ask first, and its pin.
pub(super) struct EnrolmentEndpoint {
    servers: Vec<ServerUrl>,
    pin: Pin,
}

impl EnrolmentEndpoint {
    pub(super) fn new(urls: &[String], pin: &str) -> anyhow::Result<Self> {
        let servers = urls.iter().map(|url| url.parse()).collect::<Result<Vec<_>, _>>()?;
        Ok(Self { servers, pin: pin.parse().context("the pin of the fleet root")? })
    }
}

impl Machines {
    /// None yet; what they write will lie below `home`.
    pub(super) fn new(home: &Path) -> Self {
        let home = home.join("machines");
        let [first, second, ..] = Uuid::new_v4().into_bytes();
        let rehearsal = u16::from_be_bytes([first, second]);
        let phase = RehearsalOptions::default().phase;
        Self {
            home,
            rehearsal,
            all: Vec::new(),
            running: JoinSet::new(),
            power: CancellationToken::new(),
            phase,
            have_faults: false,
        }
    }

    /// One more, which knows where to ask and has a token.
    pub(super) fn add(&mut self, name: &str, endpoint: &EnrolmentEndpoint, token: &MusterToken) -> anyhow::Result<()> {
        let state_dir = self.home.join(name);
        std::fs::create_dir_all(&state_dir).with_context(|| state_dir.display().to_string())?;
        let mut settings = Settings::new(endpoint.servers.clone(), endpoint.pin, state_dir);
        settings.token = Token::new(token.expose());
        settings.grace = Duration::from_secs(1);
        settings.exclusive = false;
        settings.facts = FactSource::Given(Box::new(self.facts(name)));
        let rehearsal = Rehearsal::new(RehearsalOptions {
            seed: name.to_owned(),
            phase: self.phase,
            faults: self.have_faults.then(|| self.home.join(name).join(FAULTS)),
            certificates: Some(self.home.join(name).join("rehearsal.certificates")),
            versions: Some(self.home.join(name).join("rehearsal.versions")),
            ..RehearsalOptions::default()
        });
        self.all.push(Machine { settings, rehearsal, name: name.to_owned() });
        Ok(())
    }

    /// Of the machine that is added next.
    fn facts(&self, name: &str) -> Facts {
        let (run, number) = (self.rehearsal, u32::try_from(self.all.len() + 1).unwrap_or(u32::MAX));
        let [_, high, middle, low] = number.to_be_bytes();
        let [first, second] = run.to_be_bytes();
        Facts {
            uuid: format!("{run:08x}-0000-4000-8000-{number:012x}"),
            serial: format!("REHEARSED-{run:04x}-{number}"),
            macs: vec![format!("02:{first:02x}:{second:02x}:{high:02x}:{middle:02x}:{low:02x}")],
            hostname: name.to_owned(),
            addresses: vec![Ipv4Addr::from_bits(Ipv4Addr::new(198, 18, 0, 0).to_bits() + number).to_string()],
            ..Facts::default()
        }
    }

    /// Gives the machines whose names begin so these faults, and no others.
    pub(super) fn set_faults(&self, prefix: &str, faults: &str) -> std::io::Result<()> {
        let mut meant = self.all.iter().filter(|machine| machine.name.starts_with(prefix));
        meant.try_for_each(|machine| std::fs::write(self.home.join(&machine.name).join(FAULTS), faults))
    }

    /// Turns them all on.
    pub(super) fn start(&mut self) {
        self.power = CancellationToken::new();
        for machine in &self.all {
            self.running.spawn(machine.clone().run(self.power.clone()));
        }
    }

    /// Stops their agents; those that are at a step get a second for it.
    pub(super) async fn stop(&mut self) {
        self.power.cancel();
        while self.running.join_next().await.is_some() {}
    }

    /// Does `work` while all of them run.
    ///
    /// # Errors
    /// As `work`, and if an agent ends.
    pub(super) async fn meanwhile<T>(&mut self, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        let why: &dyn Display = &tokio::select! {
            outcome = work => return outcome,
            Some(ended) = self.running.join_next() => match ended {
                Ok(Ok(())) => "without being told to".to_owned(),
                Ok(Err(error)) => format!("{error:#}"),
                Err(error) => error.to_string(),
            },
        };
        bail!("a machine's agent ended: {why}")
    }
}

impl Machine {
    async fn run(self, power: CancellationToken) -> anyhow::Result<()> {
        muster_agent::run(self.settings, Executor::Rehearsal(self.rehearsal), power).await.map(drop).context(self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_machines_stay_on_the_disk_and_so_do_more_than_memory_holds() {
        assert!(directory_in_memory(ON_DISK_MAX).is_none());
        assert!(directory_in_memory(u32::MAX).is_none());
    }
}
