//! Asks NetworkManager which interfaces it manages.

use super::Host;
use super::commands::output;

/// Returns the names of the interfaces that NetworkManager configures, or would configure with a matching
/// profile. Returns none if it does not run.
pub(crate) async fn managed_interfaces(host: &dyn Host) -> Vec<String> {
    if !host.has_program("nmcli") {
        return Vec::new();
    }
    // Terse output is not translated.
    let lines = output(host, "nmcli", &["--terse", "--fields", "DEVICE,STATE", "device"]).await;
    let devices = lines.iter().filter_map(|line| line.rsplit_once(':'));
    // It only observes an interface that another program has configured.
    let managed = devices.filter(|(_, state)| *state != "unmanaged" && !state.ends_with("(externally)"));
    managed.map(|(name, _)| name.to_owned()).collect()
}
