//! Versions of the replicated state.
//!
//! During an upgrade, servers of two releases must apply each log entry in the same way. Anything
//! that the previous release does not know (a command, a field, a different effect) therefore
//! belongs to a new version, and can be used only after
//! [`FinishServerUpgrade`](crate::command::FinishServerUpgrade) has activated it. See CONTRIBUTING.md.

use std::{collections::BTreeSet, fmt};

use serde::{Deserialize, Serialize};

use crate::{Command, Refusal, State, record::ServerRecord};

/// A version of the replicated state. It is 0 until the fleet is initialised.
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

/// A predicate that checks whether a command uses a feature introduced by a particular state
/// version.
type Uses = fn(&Command) -> bool;

/// Each state version after [`FIRST`], with a predicate for the commands that need it. Entries are
/// never removed, because they determine the version that is recorded in each log entry.
const CAME_WITH: &[(Version, Uses)] = &[];

/// Returns the newest state version that this binary supports.
#[must_use]
pub const fn newest() -> Version {
    NEWEST
}

/// Returns the state version that a server must support to read and apply this command.
#[must_use]
pub fn needed(command: &Command) -> Version {
    let used = CAME_WITH.iter().filter(|(_, uses)| uses(command));
    used.map(|(version, _)| *version).max().unwrap_or(FIRST)
}

/// The state has a version that only a newer binary supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the fleet's state has version {0}, but this binary supports at most {newest}: install the release that the \
     other servers run (`muster get servers`), or a later one",
    newest = newest()
)]
pub struct UnsupportedVersion(Version);

impl Version {
    /// Checks that this binary supports the version.
    ///
    /// # Errors
    /// Returns [`UnsupportedVersion`] if the version is newer than [`newest`].
    pub fn check(self) -> Result<(), UnsupportedVersion> {
        if self > newest() { Err(UnsupportedVersion(self)) } else { Ok(()) }
    }
}

/// The progress of an upgrade of the fleet's servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Upgrade {
    /// No server supports a newer state version than the active one.
    None,
    /// Some servers support a newer state version, but the listed ones do not.
    Waits(BTreeSet<u64>),
    /// All servers support this version, so it can be activated.
    Ready(Version),
}

impl State {
    /// Returns the progress of the servers' upgrade, based on the versions that they reported at
    /// startup.
    pub fn upgrade(&self) -> Upgrade {
        let members = || self.servers.values().filter(|server| server.approval_status.is_member());
        let is_behind = |server: &&ServerRecord| server.knows <= self.version;
        let behind: BTreeSet<u64> = members().filter(is_behind).map(|server| server.id).collect();
        match members().map(|server| server.knows).min() {
            Some(_) if behind.len() == members().count() => Upgrade::None,
            Some(version) if behind.is_empty() => Upgrade::Ready(version),
            Some(_) => Upgrade::Waits(behind),
            None => Upgrade::None,
        }
    }

    /// Checks that the command's state version is active. Servers call this before they submit a
    /// command, so that the log never contains a command that some server cannot apply.
    ///
    /// # Errors
    /// Returns [`Refusal::NotYet`] if the command needs a newer version.
    pub fn check_version(&self, command: &Command) -> Result<(), Refusal> {
        let needed = needed(command);
        if needed <= self.version.max(FIRST) {
            return Ok(());
        }
        Err(Refusal::NotYet { needed, in_force: self.version })
    }
}
