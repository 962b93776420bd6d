//! Renders keepalived's configuration, its systemd unit and the script that both of them call.

use std::net::IpAddr;

use super::network::{host_prefix, is_plain};
use crate::host::Host;
use crate::host::virtual_ips::{Entry, Link};

pub(super) const UNIT: &str = "muster-virtual-ip.service";
pub(super) const UNIT_PATH: &str = "/etc/systemd/system/muster-virtual-ip.service";
pub(super) const DIRECTORY: &str = "/etc/muster/virtual-ip";
pub(super) const CONFIG: &str = "/etc/muster/virtual-ip/keepalived.conf";
pub(super) const HOOK: &str = "/etc/muster/virtual-ip/hook.sh";
/// A copy of the configuration that keepalived last read.
pub(super) const LOADED: &str = "/run/muster/virtual-ip-loaded";
/// Exists once keepalived may start in this boot.
pub(super) const CONFIRMED: &str = "/run/muster/virtual-ip-confirmed";
/// Contains 1 while the node must not hold the address. keepalived watches the file.
pub(super) const RELEASED: &str = "/run/muster/virtual-ip-released";
/// Exists from a job's removal of keepalived until the server has withdrawn the configuration.
pub(super) const REMOVED: &str = "/run/muster/virtual-ip-removed";

const HEADER: &str = "# Written by muster-agent, which reverts changes to this file.";

/// The absolute paths of the binaries that the unit runs.
pub(super) struct Programs {
    keepalived: String,
    agent: String,
}

impl Programs {
    /// Finds the binaries on the machine.
    ///
    /// # Errors
    /// Returns a message that names a missing binary.
    pub(super) fn find(host: &dyn Host) -> Result<Self, String> {
        let missing = |name, package| format!("{name} is not installed: install the package {package}");
        let find = |name, package| host.program_path(name).ok_or_else(|| missing(name, package));
        let keepalived = find("keepalived", "keepalived")?;
        find("ip", "iproute2")?;
        find("systemctl", "systemd")?;
        let own = || Some(std::env::current_exe().ok()?.to_str()?.to_owned()).filter(|path| host.exists(path));
        // An older binary on the PATH may lack the health check, but a temporary one is gone after a reboot.
        let is_temporary = |path: &String| ["/tmp/", "/var/tmp/", "/run/"].iter().any(|it| path.starts_with(it));
        let agent = own().filter(|path| !is_temporary(path) && is_plain(path));
        let agent = agent.or_else(|| host.program_path("muster-agent")).or_else(own).filter(|path| is_plain(path));
        let agent = agent.ok_or("keepalived needs muster-agent for its health check: run `muster-agent install`")?;
        Ok(Self { keepalived, agent })
    }
}

fn started(entries: &[Entry]) -> impl Iterator<Item = (&Entry, &Link)> {
    entries.iter().filter(|entry| entry.is_started()).filter_map(|entry| Some((entry, entry.link.as_ref()?)))
}

pub(super) fn unit(Programs { keepalived, .. }: &Programs) -> String {
    format!(
        "{HEADER}
[Unit]
Description=Virtual IP of the Kubernetes API
# The default dependencies would make multi-user.target wait for ExecStartPre.
DefaultDependencies=no
Wants=network-online.target
After=basic.target network-online.target
Conflicts=shutdown.target
Before=shutdown.target
StartLimitIntervalSec=0

[Service]
ExecStartPre=-/bin/sh {HOOK} wait
ExecStart={keepalived} --dont-fork --vrrp --use-file {CONFIG} --pid /run/muster-virtual-ip/keepalived.pid \
--vrrp_pid /run/muster-virtual-ip/vrrp.pid
ExecReload=/bin/sh -c 'kill -HUP $MAINPID'
# keepalived leaves the address behind if it is killed.
ExecStopPost=-/bin/sh {HOOK} clean
RuntimeDirectory=muster-virtual-ip
TimeoutStartSec=2min
TimeoutStopSec=10
Restart=always
RestartSec=1
OOMScoreAdjust=-999

[Install]
WantedBy=multi-user.target
"
    )
}

pub(super) fn hook(Programs { agent, .. }: &Programs, entries: &[Entry]) -> String {
    let deletion = |(entry, link): (&Entry, &Link)| {
        format!("  ip address delete {} dev {} 2>/dev/null\n", host_prefix(entry.instance.address), link.interface)
    };
    let deletions: String = started(entries).map(deletion).collect();
    format!(
        "#!/bin/sh
{HEADER}
if [ \"$1\" = clean ]; then
{deletions}  exit 0
fi
[ -d /run/muster ] || mkdir -m 700 /run/muster
# The endpoint must survive the removal of the agent.
[ -x {agent} ] || exit 0
# keepalived counts a check that is starved of CPU time as failed.
exec nice -n -20 {agent} virtual-ip \"$1\"
"
    )
}

pub(super) fn config(entries: &[Entry]) -> String {
    let mut text = format!(
        "{HEADER}
global_defs {{
  vrrp_version 3
  script_user root
  # Advertisements must be on time while the machine is overloaded.
  vrrp_priority -20
  max_auto_priority -1
  # These correct the neighbours' caches after 2 nodes have held the address.
  vrrp_higher_prio_send_advert true
  vrrp_garp_master_refresh 30
  # Without this, every received packet, even a rejected one, delays the next advertisement.
  vrrp_lower_prio_no_advert true
}}
vrrp_script readyz {{
  script \"{HOOK} check\"
  interval 2
  timeout 15
  fall 3
  rise 2
  # Any other weight only lowers the priority, which moves nothing without preemption.
  weight 0
}}
track_file released {{
  file {RELEASED}
  weight 0
}}
"
    );
    text.extend(started(entries).map(|(entry, link)| instance(entry, link)));
    text
}

/// Returns the VRRP router ID, from 1 to 255. It depends only on the address, so all nodes agree on
/// it. It need not be unique in the subnet, because keepalived accepts only its peers' packets.
pub(super) fn router_id(address: IpAddr) -> u32 {
    let octets = match address {
        IpAddr::V4(v4) => v4.octets().to_vec(),
        IpAddr::V6(v6) => v6.octets().to_vec(),
    };
    octets.into_iter().map(u32::from).sum::<u32>() % 255 + 1
}

fn instance(entry: &Entry, Link { interface, source, is_macvlan, .. }: &Link) -> String {
    let (address, priority) = (entry.instance.address, entry.instance.priority);
    let known = entry.instance.peers.iter().chain(&entry.former_peers);
    let mut peers: Vec<&IpAddr> = known.filter(|peer| peer.is_ipv6() == address.is_ipv6() && *peer != source).collect();
    if peers.is_empty() {
        // Without peers, keepalived uses multicast and would hear other clusters.
        peers.push(&address);
    }
    let peers = peers.iter().map(|peer| format!("    {peer}")).collect::<Vec<_>>().join("\n");
    // The kernel does not choose a deprecated address as the source of a connection.
    let lifetime = if address.is_ipv6() { " preferred_lft 0" } else { "" };
    // keepalived would announce `source` with the MAC address of the macvlan's parent, and then miss
    // the holder's advertisements. It also tracks the link that `dev` names.
    let binding = if *is_macvlan { String::new() } else { format!("\n  interface {interface}") };
    let (router_id, prefix) = (router_id(address), host_prefix(address));
    format!(
        "vrrp_instance {address} {{
  state BACKUP
  nopreempt{binding}
  virtual_router_id {router_id}
  priority {priority}
  advert_int 1
  unicast_src_ip {source}
  check_unicast_src
  unicast_peer {{
{peers}
  }}
  virtual_ipaddress {{
    {prefix} dev {interface}{lifetime}
  }}
  track_script {{
    readyz
  }}
  track_file {{
    released
  }}
}}
"
    )
}

#[cfg(test)]
mod tests {
    use muster_model::virtual_ip::Instance;

    use super::*;

    fn mk_entry(address: &str, source: &str, peers: &[&str], may_start: bool) -> Entry {
        let peers = peers.iter().map(|peer| peer.parse().unwrap()).collect();
        Entry {
            instance: Instance {
                address: address.parse().unwrap(),
                peers,
                stopped_peers: Vec::new(),
                priority: 250,
                may_start,
            },
            former_peers: Vec::new(),
            link: Some(Link {
                interface: "eth0".to_owned(),
                source: source.parse().unwrap(),
                mac: String::new(),
                is_macvlan: false,
            }),
            is_endpoint: true,
        }
    }

    #[test]
    fn sole_control_plane_has_a_unicast_peer_so_that_it_never_uses_multicast() {
        let text = config(&[mk_entry("192.0.2.100", "192.0.2.11", &[], true)]);
        assert!(text.contains("unicast_peer {\n    192.0.2.100\n  }") && text.contains("check_unicast_src"), "{text}");
    }

    #[test]
    fn configuration_omits_an_address_that_may_not_start_and_peers_of_the_other_family() {
        let v6 = mk_entry("2001:db8::100", "2001:db8::11", &["192.0.2.12", "2001:db8::12"], true);
        let text = config(&[mk_entry("192.0.2.100", "192.0.2.11", &["192.0.2.12"], false), v6]);
        assert!(!text.contains("192.0.2.") && text.contains("2001:db8::100/128 dev eth0 preferred_lft 0"), "{text}");
    }
}
