//! A marker file that records this host's server ID and fleet. It is stored outside the data
//! directory, so that a host that loses that directory does not rejoin under its old ID with an
//! empty Raft log.

use std::{
    fmt, fs,
    path::{Path, PathBuf},
};

use super::Membership;
use crate::config::Config;

/// File name of the marker.
const FILE: &str = "member";
/// Maximum size of a valid marker file, in bytes.
const BYTES_MAX: usize = 512;

/// The contents of the marker file: the ID of the server that runs on this host, and its fleet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Marker {
    /// The server's ID within the fleet.
    pub server: u64,
    /// The fleet's ID.
    pub fleet: String,
}

impl fmt::Display for Marker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "server {} of fleet {}", self.server, self.fleet)
    }
}

/// Returns the path of the file that records this host's server ID. The file is next to the data
/// directory, so that it survives the loss of that directory.
pub fn path(config: &Config) -> PathBuf {
    let with_default_seal = Config { seal: crate::config::Seal::default(), ..config.clone() };
    with_default_seal.seal_path().with_file_name(FILE)
}

impl Marker {
    /// Creates a marker that records the server ID and fleet of `membership`.
    pub fn of(membership: &Membership) -> Self {
        Self { server: membership.server, fleet: membership.fleet.clone() }
    }

    /// Checks whether the marker has the same server ID and fleet as `membership`.
    pub fn names(&self, membership: &Membership) -> bool {
        (self.server, &self.fleet) == (membership.server, &membership.fleet)
    }

    /// Reads the marker file that records this host's server ID, or returns `None` if the file is
    /// missing or unreadable. Ignoring such a file is safe, because the marker is only an
    /// additional check.
    pub fn read(path: &Path) -> Option<Self> {
        let bytes = fs::read(path).ok().filter(|bytes| bytes.len() <= BYTES_MAX)?;
        let text = std::str::from_utf8(&bytes).ok()?;
        let (server, fleet) = text.trim_end().strip_prefix("server ")?.split_once(" of fleet ")?;
        Some(Self { server: server.parse().ok()?, fleet: fleet.to_owned() })
    }

    /// Writes the marker durably, replacing any existing one.
    ///
    /// # Errors
    /// Returns an error if the directory or file cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), muster_storage::Error> {
        if Self::read(path).as_ref() == Some(self) {
            return Ok(());
        }
        if let Some(parent) = path.parent() {
            fs::create_dir_all(parent).map_err(muster_storage::Error::io("create", parent))?;
        }
        muster_storage::directory::replace_file(path, format!("{self}\n").as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn membership_marker_file_can_be_read_back_and_overwritten() {
        let temp_dir = tempfile::tempdir().unwrap();
        let path = temp_dir.path().join("data-seal/member");
        assert_eq!(Marker::read(&path), None);
        for server in [2, 3] {
            let marker = Marker { server, fleet: "f-1".into() };
            marker.write(&path).unwrap();
            assert_eq!(Marker::read(&path), Some(marker));
        }
    }

    #[test]
    fn malformed_membership_marker_file_is_ignored() {
        let temp_dir = tempfile::tempdir().unwrap();
        let path = temp_dir.path().join("member");
        for text in ["", "server", "server x of fleet f", "server 1 fleet f", &"server 1 of fleet f".repeat(100)] {
            fs::write(&path, text).unwrap();
            assert_eq!(Marker::read(&path), None, "{text}");
        }
    }

    #[test]
    fn path_of_the_membership_marker_file_does_not_depend_on_the_seal_key_path() {
        let mut config = Config::default();
        config.server.data_dir = PathBuf::from("/var/lib/muster");
        config.seal.path = Some(PathBuf::from("/run/credentials/key"));
        assert_eq!(path(&config), Path::new("/var/lib/muster-seal/member"));
    }
}
