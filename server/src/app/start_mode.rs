//! What kind of start this is, from what lies in and beside the data directory. Decides and
//! refuses; changes nothing.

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

/// The number of a fleet's first server.
const FOUNDER: u64 = 1;

/// How this server starts.
#[derive(Debug)]
pub(super) enum Start {
    /// Nothing is there: it founds a fleet.
    Found,
    /// As the server that it was.
    Resume(Box<Identity>),
}

impl Start {
    /// The server's number.
    pub(super) fn server(&self) -> u64 {
        match self {
            Self::Found => FOUNDER,
            Self::Resume(identity) => identity.membership().map_or(FOUNDER, |membership| membership.server),
        }
    }

    /// Nothing was sealed yet, so a seal key may be made.
    pub(super) const fn is_first(&self) -> bool {
        matches!(self, Self::Found)
    }
}

/// Looks at data directory, marker and settings.
///
/// # Errors
/// If this host must not start as it is; the sentence says what to do.
pub(super) fn look(config: &Config) -> anyhow::Result<Start> {
    let (data_dir, marker) = (&config.server.data_dir, marker::path(config));
    let places = DataPaths { data_dir, marker: &marker };
    let start = decide(Identity::read(data_dir)?, DataDirectory::was_used(data_dir), Marker::read(&marker), places)?;
    check_id(config.server.id, &start)?;
    Ok(start)
}

/// The paths that error messages mention.
#[derive(Clone, Copy)]
struct DataPaths<'a> {
    data_dir: &'a Path,
    marker: &'a Path,
}

fn decide(
    identity: Option<Identity>,
    was_used: bool,
    marker: Option<Marker>,
    places: DataPaths<'_>,
) -> anyhow::Result<Start> {
    let data_dir = places.data_dir.display();
    match (identity, was_used, marker) {
        (Some(identity), _, _) if *identity.standing() == MembershipStatus::Applicant => bail!(
            "{data_dir} holds a request to join a fleet, and `muster server join` has not seen it granted: run the same \
             `muster server join …` again, also if it was approved meanwhile, and `muster serve` when that has ended well"
        ),
        // The marker shows that this server id had a log before. A marker with another id is from
        // an earlier server on this host.
        (Some(identity), false, Some(marker)) if identity.membership().is_some_and(|own| marker.names(own)) => {
            bail!("{data_dir} has an identity but no log any more. {}", gone(&marker, places))
        }
        // If there is no log yet, the server has just joined or is founding the fleet.
        (Some(identity), _, _) => Ok(Start::Resume(Box::new(identity))),
        (None, _, Some(marker)) => bail!("{data_dir} has no identity. {}", gone(&marker, places)),
        (None, true, None) => bail!(
            "{data_dir} has a log but no identity.json: a server that lost its identity must not guess it. Bring the file back, or \
             empty the directory and run `muster server join …` (a fleet of one server: restore a backup)"
        ),
        (None, false, None) => Ok(Start::Found),
    }
}

/// The message for a host that has lost its data. It must not come back under its old id, or found
/// a new fleet by mistake.
fn gone(was: &Marker, DataPaths { data_dir, marker }: DataPaths<'_>) -> String {
    let (server, data_dir, marker) = (was.server, data_dir.display(), marker.display());
    format!(
        "This host was {was}, and its data is gone. First check that the disk of {data_dir} is mounted: if it is not, mount it \
         and start again. If the data is lost: to make it a server of a fleet again, empty {data_dir} and run \
         `muster server join …` here, which gives it a new number; if it is still listed under the old one there, run \
         `muster server remove {server}` there. If it was the only server, restore a backup, or delete {marker}, and it founds a \
         new fleet"
    )
}

fn check_id(written: Option<NonZeroU64>, start: &Start) -> anyhow::Result<()> {
    let Some(written) = written.map(NonZeroU64::get) else { return Ok(()) };
    match start {
        Start::Found if written != FOUNDER => bail!(
            "server.id is {written}, but the data directory is empty, and the server that founds a fleet is number {FOUNDER}: to add \
             a server to a fleet run `muster server join …` first"
        ),
        start if start.server() != written => bail!(
            "server.id is {written}, but the data directory is that of server {}: was a disk moved? Leave server.id out, or \
             give this host its own data",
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

    fn mk_identity(standing: MembershipStatus) -> Identity {
        let home = tempfile::tempdir().unwrap();
        Identity::create(home.path(), SealKey::from_bytes(&[1; 32]).unwrap(), standing).unwrap().0
    }

    fn mk_member(server: u64) -> Identity {
        let (fleet, intermediates, servers) = ("f".into(), BTreeMap::new(), BTreeMap::new());
        let (root, chain) = (Default::default(), Vec::new());
        mk_identity(MembershipStatus::Member(Membership { server, fleet, root, intermediates, chain, servers }))
    }

    fn mk_marker() -> Option<Marker> {
        Some(Marker { server: 3, fleet: "f".into() })
    }

    fn mk_places() -> DataPaths<'static> {
        DataPaths { data_dir: Path::new("/data"), marker: Path::new("/data-seal/member") }
    }

    fn refusal(identity: Option<Identity>, was_used: bool, marker: Option<Marker>) -> String {
        decide(identity, was_used, marker, mk_places()).unwrap_err().to_string()
    }

    #[test]
    fn an_empty_directory_founds_and_a_used_one_goes_on() {
        assert!(matches!(decide(None, false, None, mk_places()), Ok(Start::Found)));
        let resumed = decide(Some(mk_member(3)), true, mk_marker(), mk_places()).unwrap();
        assert_eq!((resumed.server(), resumed.is_first()), (3, false));
    }

    #[test]
    fn a_start_that_was_cut_off_goes_on() {
        for standing in [true, false] {
            let founder = decide(Some(mk_identity(MembershipStatus::Founder)), standing, None, mk_places()).unwrap();
            assert_eq!(founder.server(), 1);
        }
        assert!(matches!(decide(Some(mk_member(3)), false, None, mk_places()), Ok(Start::Resume(_))));
    }

    #[test]
    fn a_host_whose_data_is_gone_is_told_how_to_come_back_under_a_new_number() {
        for told in [
            refusal(None, false, mk_marker()),
            refusal(None, true, mk_marker()),
            refusal(Some(mk_member(3)), false, mk_marker()),
        ] {
            assert!(told.contains("server 3 of fleet f") && told.contains("muster server remove 3"), "{told}");
            assert!(told.contains("muster server join"), "{told}");
        }
    }

    #[test]
    fn a_host_that_joined_anew_starts_under_its_new_number_whatever_it_was_before() {
        for before in [Marker { server: 2, fleet: "f".into() }, Marker { server: 3, fleet: "another".into() }] {
            let started = decide(Some(mk_member(3)), false, Some(before), mk_places()).unwrap();
            assert_eq!(started.server(), 3);
        }
    }

    #[test]
    fn a_log_without_an_identity_is_nobodys() {
        assert!(refusal(None, true, None).contains("identity.json"));
    }

    #[test]
    fn a_request_to_join_is_no_server_yet() {
        let told = refusal(Some(mk_identity(MembershipStatus::Applicant)), false, None);
        assert!(told.contains("muster server join"), "{told}");
    }

    #[test]
    fn a_number_in_the_settings_must_be_the_one_on_disk() {
        let check = |written, start: &Start| check_id(NonZeroU64::new(written), start).map_err(|err| err.to_string());
        assert_eq!(check(0, &Start::Found), Ok(()));
        assert_eq!(check(1, &Start::Found), Ok(()));
        assert!(check(2, &Start::Found).unwrap_err().contains("muster server join"));
        let resumed = Start::Resume(Box::new(mk_member(3)));
        assert_eq!(check(3, &resumed), Ok(()));
        assert!(check(2, &resumed).unwrap_err().contains("that of server 3"));
    }
}
