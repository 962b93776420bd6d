//! Determines whether this server creates a new fleet or resumes as a member. The decision uses the
//! data directory and a marker file, which records that this host has run a server before.

use std::{num::NonZeroU64, path::Path};

use anyhow::bail;
use muster_storage::directory::DataDirectory;

use crate::{
    config::Config,
    identity::{
        Identity, MembershipStatus,
        marker::{self, Marker},
    },
};

/// The ID of a fleet's first server.
const FOUNDER: u64 = 1;

/// The mode in which this server starts.
#[derive(Debug)]
pub(super) enum Start {
    /// There is no existing data, so the server creates a new fleet.
    Found,
    /// The server resumes with its stored identity.
    Resume(Box<Identity>),
}

impl Start {
    /// Returns the server ID.
    pub(super) fn server(&self) -> u64 {
        match self {
            Self::Found => FOUNDER,
            Self::Resume(identity) => identity.membership().map_or(FOUNDER, |membership| membership.server),
        }
    }

    /// Returns whether this is the server's first start. A seal key may be generated only on the
    /// first start.
    pub(super) const fn is_first(&self) -> bool {
        matches!(self, Self::Found)
    }
}

/// Determines the start mode from the data directory, marker file and configuration.
///
/// # Errors
/// Returns a message with advice if this host must not start in its current state.
pub(super) fn detect(config: &Config) -> anyhow::Result<Start> {
    let (data_dir, marker) = (&config.server.data_dir, marker::path(config));
    let paths = DataPaths { data_dir, marker: &marker };
    let start = decide(Identity::read(data_dir)?, DataDirectory::was_used(data_dir), Marker::read(&marker), paths)?;
    check_id(config.server.id, &start)?;
    Ok(start)
}

/// The paths shown in startup error messages: the data directory, and the marker file that records
/// that this host has run a server.
#[derive(Clone, Copy)]
struct DataPaths<'a> {
    data_dir: &'a Path,
    marker: &'a Path,
}

fn decide(
    identity: Option<Identity>,
    was_used: bool,
    marker: Option<Marker>,
    paths: DataPaths<'_>,
) -> anyhow::Result<Start> {
    let data_dir = paths.data_dir.display();
    match (identity, was_used, marker) {
        (Some(identity), _, _) if *identity.approval_status() == MembershipStatus::Applicant => bail!(
            "{data_dir} holds an unfinished request to join a fleet: run the same `muster server join …` again, \
             even if the request was approved since, and run `muster server run` once it succeeds"
        ),
        // The marker shows that this server ID had a log before. A marker with another ID is from
        // an earlier server on this host.
        (Some(identity), false, Some(marker)) if identity.membership().is_some_and(|own| marker.names(own)) => {
            bail!("{data_dir} has a server identity, but its Raft log is gone. {}", lost_data_message(&marker, paths))
        }
        // If there is no log yet, the server has just joined or is creating the fleet.
        (Some(identity), _, _) => Ok(Start::Resume(Box::new(identity))),
        (None, _, Some(marker)) => bail!("{data_dir} has no identity.json. {}", lost_data_message(&marker, paths)),
        (None, true, None) => bail!(
            "{data_dir} has a Raft log but no identity.json: restore that file, or empty the directory and run `muster \
             server join …` (for a single-server fleet, restore a backup)"
        ),
        (None, false, None) => Ok(Start::Found),
    }
}

/// Returns the error message for a host that has lost its data. Such a host must not reuse its old
/// ID or accidentally create a new fleet.
fn lost_data_message(was: &Marker, DataPaths { data_dir, marker }: DataPaths<'_>) -> String {
    let (server, data_dir, marker) = (was.server, data_dir.display(), marker.display());
    format!(
        "This host was {was}, and its data is gone. First check that the disk of {data_dir} is mounted: if it is \
         not, mount it and start again. If the data is lost, empty {data_dir} and run `muster server join …` here \
         to rejoin with a new id; if the fleet still lists the old id, run `muster server remove {server}`. If it \
         was the only server, restore a backup, or delete {marker} to create a new fleet"
    )
}

fn check_id(written: Option<NonZeroU64>, start: &Start) -> anyhow::Result<()> {
    let Some(written) = written.map(NonZeroU64::get) else { return Ok(()) };
    match start {
        Start::Found if written != FOUNDER => bail!(
            "server.id is {written}, but the data directory is empty, and the first server of a new fleet has id \
             {FOUNDER}: to add a server to an existing fleet, run `muster server join …` first"
        ),
        start if start.server() != written => bail!(
            "server.id is {written}, but the data directory belongs to server {}: was a disk moved? Remove \
             server.id, or use this host's own data directory",
            start.server()
        ),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use muster_secrets::seal::SealKey;

    use super::*;
    use crate::identity::Membership;

    fn mk_identity(approval_status: MembershipStatus) -> Identity {
        let temp_dir = tempfile::tempdir().unwrap();
        Identity::create(temp_dir.path(), SealKey::from_bytes(&[1; 32]).unwrap(), approval_status).unwrap().0
    }

    fn mk_member(server: u64) -> Identity {
        let (fleet, intermediates, servers) = ("f".into(), BTreeMap::new(), BTreeMap::new());
        let (root, chain) = (Default::default(), Vec::new());
        mk_identity(MembershipStatus::Member(Membership { server, fleet, root, intermediates, chain, servers }))
    }

    fn mk_marker() -> Option<Marker> {
        Some(Marker { server: 3, fleet: "f".into() })
    }

    fn mk_paths() -> DataPaths<'static> {
        DataPaths { data_dir: Path::new("/data"), marker: Path::new("/data-seal/member") }
    }

    fn refusal(identity: Option<Identity>, was_used: bool, marker: Option<Marker>) -> String {
        decide(identity, was_used, marker, mk_paths()).unwrap_err().to_string()
    }

    #[test]
    fn server_creates_a_new_fleet_only_if_its_data_directory_is_empty() {
        assert!(matches!(decide(None, false, None, mk_paths()), Ok(Start::Found)));
        let resumed = decide(Some(mk_member(3)), true, mk_marker(), mk_paths()).unwrap();
        assert_eq!((resumed.server(), resumed.is_first()), (3, false));
    }

    #[test]
    fn server_resumes_with_its_stored_identity_if_its_first_start_was_interrupted() {
        for approval_status in [true, false] {
            let founder =
                decide(Some(mk_identity(MembershipStatus::Founder)), approval_status, None, mk_paths()).unwrap();
            assert_eq!(founder.server(), 1);
        }
        assert!(matches!(decide(Some(mk_member(3)), false, None, mk_paths()), Ok(Start::Resume(_))));
    }

    #[test]
    fn server_that_lost_its_data_fails_with_an_error_that_explains_how_to_rejoin() {
        for message in [
            refusal(None, false, mk_marker()),
            refusal(None, true, mk_marker()),
            refusal(Some(mk_member(3)), false, mk_marker()),
        ] {
            assert!(message.contains("server 3 of fleet f") && message.contains("muster server remove 3"), "{message}");
            assert!(message.contains("muster server join"), "{message}");
        }
    }

    #[test]
    fn rejoined_server_starts_even_if_the_host_has_a_marker_file_from_an_earlier_server() {
        for before in [Marker { server: 2, fleet: "f".into() }, Marker { server: 3, fleet: "another".into() }] {
            let started = decide(Some(mk_member(3)), false, Some(before), mk_paths()).unwrap();
            assert_eq!(started.server(), 3);
        }
    }

    #[test]
    fn raft_log_without_an_identity_file_prevents_startup() {
        assert!(refusal(None, true, None).contains("identity.json"));
    }

    #[test]
    fn server_refuses_to_start_if_its_request_to_join_the_fleet_is_unfinished() {
        let message = refusal(Some(mk_identity(MembershipStatus::Applicant)), false, None);
        assert!(message.contains("muster server join"), "{message}");
    }

    #[test]
    fn startup_fails_if_the_configured_server_id_differs_from_the_stored_one() {
        let check = |written, start: &Start| check_id(NonZeroU64::new(written), start).map_err(|err| err.to_string());
        assert_eq!(check(0, &Start::Found), Ok(()));
        assert_eq!(check(1, &Start::Found), Ok(()));
        assert!(check(2, &Start::Found).unwrap_err().contains("muster server join"));
        let resumed = Start::Resume(Box::new(mk_member(3)));
        assert_eq!(check(3, &resumed), Ok(()));
        assert!(check(2, &resumed).unwrap_err().contains("belongs to server 3"));
    }
}
