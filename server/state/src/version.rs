//! Versions of the replicated state.
//!
//! During an upgrade, servers of two releases must apply each log entry in the same way. Anything
//! that the previous release does not know (a command, a field, a different effect) therefore
//! belongs to a new version, and can be used only after
//! [`FinishUpgrade`](crate::command::FinishUpgrade) has activated it. See CONTRIBUTING.md.

use std::{collections::BTreeSet, fmt};

use serde::{Deserialize, Serialize};

use crate::{Command, Refusal, State, record::ServerRecord};

/// A version. Zero: none yet, before a fleet is founded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Version(pub u8);

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The version of the first release.
pub const FIRST: Version = Version(1);
/// The newest version that this binary supports. New fleets start with it.
const NEWEST: Version = FIRST;

/// Checks whether a command uses a feature of a version.
type Uses = fn(&Command) -> bool;

/// What each version after [`FIRST`] introduced. Entries are never removed, because they determine
/// the version that is recorded in each log entry.
const CAME_WITH: &[(Version, Uses)] = &[];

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

/// The state has a version that only a newer binary supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the fleet's state has version {0}, and this program knows {newest} at most: install the one that the other servers run (`muster server \
     list`), or a later one",
    newest = newest()
)]
pub struct Unknown(Version);

impl Version {
    /// Checks that this binary supports the version.
    ///
    /// # Errors
    /// [`Unknown`].
    pub fn check(self) -> Result<(), Unknown> {
        if self > newest() { Err(Unknown(self)) } else { Ok(()) }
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
