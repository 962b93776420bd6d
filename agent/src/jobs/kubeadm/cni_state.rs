//! Repairs the files of Pod networks that a power loss has emptied, because their writers do not flush them.
//!
//! libcni 1.0 refuses to tear down a network whose cached result is empty, so the kubelet never replaces that Pod's
//! sandbox. host-local 1.1 never releases an address whose file is empty. See
//! findings/libcni-cannot-delete-a-network-after-a-power-loss.sh.

use std::io;
use std::net::IpAddr;

use crate::host::Host;

/// libcni's cache, with one file for each interface of a Pod's sandbox.
pub(crate) const RESULTS: &str = "/var/lib/cni/results";
/// host-local's state, with a directory for each network and a file for each reserved address.
pub(crate) const NETWORKS: &str = "/var/lib/cni/networks";
/// How long a file may be empty because a plugin is still writing it.
const WRITE_MS: u64 = 2_000;

/// Deletes the empty results and reservations, and returns their number.
pub(crate) fn remove_empty_files(host: &dyn Host) -> io::Result<usize> {
    let mut paths: Vec<String> = host.files(RESULTS)?.iter().map(|name| format!("{RESULTS}/{name}")).collect();
    for network in host.directories(NETWORKS) {
        let names = host.files(&format!("{NETWORKS}/{network}"))?;
        let addresses = names.iter().filter(|name| name.parse::<IpAddr>().is_ok());
        paths.extend(addresses.map(|address| format!("{NETWORKS}/{network}/{address}")));
    }
    // The clock may have stepped back at boot.
    let is_settled = |path: &str| host.unix_ms().abs_diff(host.written_ms(path)) > WRITE_MS;
    paths.retain(|path| host.read(path).is_ok_and(|content| content.is_empty()) && is_settled(path));
    paths.iter().try_for_each(|path| host.remove(path))?;
    Ok(paths.len())
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;
    use crate::host::RealHost;

    #[test]
    fn only_empty_results_and_reservations_that_nobody_is_writing_are_deleted() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        let files = [
            ("results/pods-1a-eth0", "", 60, false),
            ("results/pods-2b-eth0", "{}", 60, true),
            ("networks/pods/10.244.1.2", "", 60, false),
            ("networks/pods/fd00::2", "", 60, false),
            ("networks/pods/10.244.1.3", "2b", 60, true),
            ("networks/pods/lock", "", 60, true),
            ("networks/pods/10.244.1.4", "", 0, true),
        ];
        for (name, content, age_s, _) in files {
            let path = format!("/var/lib/cni/{name}");
            host.write_atomic(&path, 0o600, content.as_bytes()).unwrap();
            let written = UNIX_EPOCH + Duration::from_millis(host.unix_ms()) - Duration::from_secs(age_s);
            File::open(host.real_path(&path)).unwrap().set_modified(written).unwrap();
        }
        assert_eq!(remove_empty_files(&host).unwrap(), 3);
        for (name, .., is_kept) in files {
            assert_eq!(host.exists(&format!("/var/lib/cni/{name}")), is_kept, "{name}");
        }
    }
}
