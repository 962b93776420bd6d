//! Versions of the replicated state: which ones this program applies, and what belongs to which.
//! Nothing else in Muster knows that.
//!
//! Servers of two revisions run side by side, and must apply each log entry in the same way. So
//! anything that an earlier revision does not know (a command, a field, a value, a different
//! effect, different event text) belongs to a new version. It can be used only after
//! [`FinishUpgrade`](crate::command::FinishUpgrade) has activated that version. From then on no
//! earlier revision can take part. CONTRIBUTING.md says how to add something.

use std::{collections::BTreeSet, fmt};

use serde::{Deserialize, Serialize};

use crate::facts::{Facts, Preflight};
use crate::{
    Command, Refusal, State,
    record::{ClusterSpec, JobKind, PermitKind, ServerRecord},
};

/// A version. Zero: none yet, before a fleet is founded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Version(pub u8);

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The first one. Lower numbers were of forms that no program reads any more.
pub const FIRST: Version = Version(5);
/// The oldest that this program applies, from which a fleet is upgraded.
pub const OLDEST: Version = Version(5);
/// The newest that it applies, with which a fleet is founded.
const NEWEST: Version = Version(12);

/// From this version on the state keeps how an agent's stream ended, and a node whose kubelet does
/// not run is not Ready.
pub const HEALTH: Version = Version(6);
/// From this version on clusters have manifests, and operators get certificates for them.
pub const KUBECTL: Version = Version(6);
/// From this version on pools have `names:`, clusters remember past names, and an operator's name
/// may have dots.
pub const NAMES: Version = Version(6);
/// From this version on machines tell their machine-id, and a key on a board with another UUID and
/// another serial number is on other hardware, also if a MAC address is the same.
pub const HARDWARE: Version = Version(7);
/// From this version on control planes report their certificates, and these are renewed.
pub const CERTIFICATES: Version = Version(7);
/// From this version on clusters have snapshots of etcd, and a control plane can be adopted.
pub const SNAPSHOTS: Version = Version(7);
/// From this version on Muster checks that what it has set stays so, and a cluster's version
/// follows its control planes.
pub const UPKEEP: Version = Version(7);
/// From this version on Kubernetes is upgraded, and machines are drained and rebooted.
pub const MAINTENANCE: Version = Version(8);
/// From this version on workers have lasting keys, and come back by them.
pub const LASTING_KEYS: Version = Version(8);
/// From this version on servers compress old events and the audit log on their disks.
pub const COMPRESSED_HISTORY: Version = Version(9);
/// From this version on a state that is far from its size limits is measured less often.
pub const RARE_WEIGHING: Version = Version(10);
/// From this version on a hello that says nothing new is a short command, and the hash of a changed
/// node leaves out its facts and certificates.
pub const SHORT_HELLOS: Version = Version(11);
/// From this version on only one event has the reason of a lock or a denial.
pub const REASONS_ONCE: Version = Version(12);

/// Does a command use what belongs to a version?
type Uses = fn(&Command) -> bool;

/// What each version introduced, oldest first. A line is never removed: it determines which version
/// a log entry requires of its reader.
const CAME_WITH: &[(Version, Uses)] = &[
    (HEALTH, |command| matches!(command, Command::RecordDetached(ended) if !crate::is_default(&ended.how))),
    (KUBECTL, is_of_kubectl),
    (NAMES, names_nodes_by_claims),
    (HARDWARE, tells_machine_id),
    (CERTIFICATES, is_of_certificates),
    (SNAPSHOTS, is_of_snapshots),
    (UPKEEP, is_of_upkeep),
    (MAINTENANCE, crate::maintenance::is_used_by),
    (LASTING_KEYS, is_of_lasting_keys),
    (SHORT_HELLOS, |command| matches!(command, Command::RecordSameHello(_))),
];

fn is_of_lasting_keys(command: &Command) -> bool {
    let allows_firmware = |spec: &ClusterSpec| spec.pools.iter().any(|pool| pool.firmware_keys);
    matches!(command, Command::Enrol(it) if it.lasting_key.is_some())
        || matches!(command, Command::RenewIdentity(it) if it.lasting_key.is_some())
        || matches!(command, Command::CreateCluster(it) if allows_firmware(&it.spec))
        || matches!(command, Command::UpdateCluster(it) if allows_firmware(&it.spec))
}

fn tells_machine_id(command: &Command) -> bool {
    matches!(command, Command::Enrol(it) if !it.facts.machine_id.is_empty())
        || matches!(command, Command::RecordHello(it) if !it.facts.machine_id.is_empty())
}

fn is_of_upkeep(command: &Command) -> bool {
    let tells_of_upgrades = |report: &Preflight| !report.api_server_version.is_empty() || report.upgraded_ms != 0;
    let kinds = [
        JobKind::KeepControlPlane,
        JobKind::KeepWorker,
    ];
    matches!(command, Command::FollowVersion(_) | Command::KeepMachine(_) | Command::RecordKept(_))
        // Such an order is refused, but only after it has entered the log.
        || matches!(command, Command::OrderJob(order) if kinds.contains(&order.kind))
        || matches!(command, Command::RecordHello(hello) if tells_of_upgrades(&hello.preflight))
}

fn is_of_kubectl(command: &Command) -> bool {
    matches!(command, Command::SetManifests(_) | Command::ReleaseClusterCertificate(_))
}

fn is_of_certificates(command: &Command) -> bool {
    let has_them = |report: &Preflight| !report.certificates.is_empty() || !report.stopped_pods.is_empty();
    matches!(command, Command::RenewCertificates(_))
        || matches!(command, Command::RecordHello(it) if has_them(&it.preflight))
        || matches!(command, Command::OrderJob(it) if it.kind == JobKind::RenewCertificates)
        || matches!(command, Command::FreePermit(it) if it.kind == PermitKind::ControlPlane)
        || matches!(command, Command::GrantPermit(it) if it.kind == PermitKind::ControlPlane)
}

fn is_of_snapshots(command: &Command) -> bool {
    matches!(
        command,
        Command::BeginSnapshot(_)
            | Command::RecordSnapshot(_)
            | Command::RecordSnapshotCopies(_)
            | Command::ReleaseSnapshot(_)
            | Command::AdoptNode(_)
    ) || matches!(command, Command::CreateCluster(it) if it.spec.etcd_snapshots.is_some())
        || matches!(command, Command::UpdateCluster(it) if it.spec.etcd_snapshots.is_some())
        || matches!(command, Command::OrderJob(it) if matches!(it.kind, JobKind::TakeSnapshot | JobKind::Adopt))
}

fn names_nodes_by_claims(command: &Command) -> bool {
    let has_names = |spec: &ClusterSpec| spec.pools.iter().any(|pool| !pool.names.is_empty());
    matches!(command, Command::CreateCluster(it) if has_names(&it.spec))
        || matches!(command, Command::UpdateCluster(it) if has_names(&it.spec))
}

/// Empties the fields of facts and of a preflight report that belong to a version.
type Clears = fn(&mut Facts, &mut Preflight);

/// Which of those fields came with which version.
const FACTS_CAME_WITH: &[(Version, Clears)] = &[
    (HARDWARE, |facts, _| facts.machine_id.clear()),
    (CERTIFICATES, |_, report| {
        report.certificates.clear();
        report.stopped_pods.clear();
    }),
    (UPKEEP, |_, report| {
        report.api_server_version.clear();
        report.upgraded_ms = 0;
    }),
];

/// Removes the fields that some server may not be able to read yet from a machine's facts and
/// report. Otherwise its command would be refused, and a newer agent could not enrol during an
/// upgrade.
pub fn leave_out_newer(in_force: Version, facts: &mut Facts, preflight: &mut Preflight) {
    clear_after(in_force, FACTS_CAME_WITH, facts, preflight);
}

fn clear_after(in_force: Version, all: &[(Version, Clears)], facts: &mut Facts, preflight: &mut Preflight) {
    all.iter().filter(|(version, _)| *version > in_force).for_each(|(_, clear)| clear(facts, preflight));
}

/// The newest version that this program applies.
#[must_use]
pub fn newest() -> Version {
    played::newest().unwrap_or(NEWEST)
}

/// The version that a program must know to read and apply this command.
#[must_use]
pub fn needed(command: &Command) -> Version {
    let used = CAME_WITH.iter().chain(played::CAME_WITH).filter(|(_, uses)| uses(command));
    used.map(|(version, _)| *version).max().unwrap_or(FIRST)
}

/// A state that this program must not touch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unknown {
    /// The upgrade to a later program was finished.
    #[error(
        "the fleet's state has version {0}, and this program knows {newest} at most: install the one that the other servers run (`muster server \
         list`), or a later one",
        newest = newest()
    )]
    Later(Version),
    /// This program is two upgrades ahead.
    #[error(
        "the fleet's state has version {0}, and this program knows none before {OLDEST}: install the revision between, and finish that upgrade \
         first (docs/upgrades.md)"
    )]
    Earlier(Version),
}

impl Version {
    /// Refuses a version that this program does not apply.
    ///
    /// # Errors
    /// [`Unknown`].
    pub fn check(self) -> Result<(), Unknown> {
        match self {
            later if later > newest() => Err(Unknown::Later(later)),
            earlier if earlier < OLDEST && earlier != Self::default() => Err(Unknown::Earlier(earlier)),
            _ => Ok(()),
        }
    }
}

/// How far the upgrade of a fleet is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Upgrade {
    /// No server knows a newer version than the one in force.
    None,
    /// Some do. These servers do not.
    Waits(BTreeSet<u64>),
    /// All know this one: it can be put in force.
    Ready(Version),
}

impl State {
    /// How far the upgrade of the servers is, by what each said when it started.
    pub fn upgrade(&self) -> Upgrade {
        let members = || self.servers.values().filter(|server| server.standing.is_member());
        let is_behind = |server: &&ServerRecord| server.knows <= self.version;
        let behind: BTreeSet<u64> = members().filter(is_behind).map(|server| server.id).collect();
        match members().map(|server| server.knows).min() {
            Some(_) if behind.len() == members().count() => Upgrade::None,
            Some(version) if behind.is_empty() => Upgrade::Ready(version),
            Some(_) => Upgrade::Waits(behind),
            None => Upgrade::None,
        }
    }

    /// Refuses a command that some server may not be able to apply yet. The proposer checks this
    /// first, so that such a command never enters the log.
    ///
    /// # Errors
    /// [`Refusal::NotYet`].
    pub fn check_version(&self, command: &Command) -> Result<(), Refusal> {
        let needed = needed(command);
        if needed <= self.version.max(FIRST) {
            return Ok(());
        }
        Err(Refusal::NotYet { needed, in_force: self.version })
    }
}

/// Lets a test process act as the program before or after an upgrade, by setting the newest version
/// that it knows. In these tests, renewing an enrolment token belongs to the version after
/// [`NEWEST`].
#[cfg(all(feature = "testing", debug_assertions))]
mod played {
    use std::sync::LazyLock;

    use super::{NEWEST, Uses, Version};
    use crate::Command;

    const NEXT: Version = Version(NEWEST.0 + 1);

    #[expect(clippy::disallowed_methods, reason = "chosen once for the process, and only in tests")]
    static PLAYED: LazyLock<Option<Version>> =
        LazyLock::new(|| std::env::var("MUSTER_TESTS_STATE_VERSION").ok()?.parse().ok().map(Version));

    pub(super) const CAME_WITH: &[(Version, Uses)] =
        &[(NEXT, |command| PLAYED.is_some() && matches!(command, Command::RenewEnrolmentToken(_)))];

    pub(super) fn newest() -> Option<Version> {
        *PLAYED
    }
}

#[cfg(not(all(feature = "testing", debug_assertions)))]
mod played {
    use super::{Uses, Version};

    pub(super) const CAME_WITH: &[(Version, Uses)] = &[];

    pub(super) const fn newest() -> Option<Version> {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fact_is_left_out_until_its_version_is_in_force() {
        let all: [(Version, Clears); 1] = [(Version(6), |facts, _| facts.asset.clear())];
        for (in_force, kept) in [(5, ""), (6, "a1")] {
            let mut facts = Facts { asset: "a1".into(), ..Facts::default() };
            clear_after(Version(in_force), &all, &mut facts, &mut Preflight::default());
            assert_eq!(facts.asset, kept);
        }
    }
}
