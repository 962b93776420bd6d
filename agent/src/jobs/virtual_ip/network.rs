//! Reads the machine's interfaces and neighbours with `ip`.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use ipnet::IpNet;
use serde::Deserialize;
use tokio::time::{Instant, sleep};

use super::run;
use crate::host::Host;
use crate::host::content::read_text;
use crate::host::virtual_ips::Link;

/// The interval between checks whether an address has moved or answered.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long to wait for an answer to ARP or neighbour discovery. The kernel sends 3 requests, 1
/// second apart.
const NEIGHBOUR_TIMEOUT: Duration = Duration::from_millis(2500);
/// The port of the discard service.
const DISCARD_PORT: u16 = 9;

/// The output of `ip -json -details address`.
#[derive(Debug)]
pub(super) struct Interfaces(Vec<Interface>);

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Interface {
    ifname: String,
    address: String,
    linkinfo: LinkInfo,
    addr_info: Vec<Address>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct LinkInfo {
    info_kind: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Address {
    local: Option<IpAddr>,
    prefixlen: u8,
    temporary: bool,
    deprecated: bool,
    dadfailed: bool,
}

/// An entry in the output of `ip -json neighbour`.
#[derive(Deserialize)]
struct Neighbour {
    lladdr: Option<String>,
}

/// Formats `address` with the prefix length of a single host, as keepalived assigns it.
pub(super) fn host_prefix(address: IpAddr) -> String {
    IpNet::from(address).to_string()
}

/// Runs `ip -json` and parses the array that it prints.
async fn list<T: serde::de::DeserializeOwned>(host: &dyn Host, arguments: &[&str]) -> Result<Vec<T>, String> {
    let output = run(host, "ip", &[&["-json", "-pretty"], arguments].concat()).await?;
    serde_json::from_str(&output).map_err(|error| format!("cannot parse the output of `ip -json`: {error}"))
}

impl Interfaces {
    /// Lists the global addresses of the interfaces that are up. This omits the interfaces of Pods,
    /// and `kube-ipvs0` with its address for each Service.
    pub(crate) async fn read(host: &dyn Host) -> Result<Self, String> {
        list(host, &["-details", "address", "show", "up", "scope", "global"]).await.map(Self)
    }

    /// Checks whether an interface has `address`.
    pub(super) fn has(&self, address: IpAddr) -> bool {
        self.0.iter().flat_map(|interface| &interface.addr_info).any(|own| own.local == Some(address))
    }

    /// Finds the interface whose subnet contains `address`. Prefers the source address of `last`,
    /// because the other control planes know that one.
    ///
    /// # Errors
    /// Returns a message if `address` is not a host address of any of the machine's subnets.
    pub(super) fn link(&self, address: IpAddr, last: Option<&Link>) -> Result<Link, String> {
        let stable = self.0.iter().flat_map(|interface| {
            let stable = interface.addr_info.iter().filter(|own| !(own.temporary || own.deprecated || own.dadfailed));
            stable.filter_map(move |own| Some((interface, IpNet::new(own.local?, own.prefixlen).ok()?)))
        });
        let is_subnet = |own: &IpNet| own.addr() != address && own.prefix_len() < own.max_prefix_len();
        let subnets: Vec<(&Interface, IpNet)> = stable.filter(|(_, own)| is_subnet(own)).collect();
        let matching = subnets.iter().filter(|(_, own)| own.contains(&address));
        let is_last = |own: &IpNet| last.is_some_and(|last| last.source == own.addr());
        let Some((interface, own)) = matching.min_by_key(|(_, own)| (!is_last(own), u8::MAX - own.prefix_len())) else {
            let known: Vec<String> = subnets.iter().take(4).map(|(_, own)| own.trunc().to_string()).collect();
            return Err(format!("{address} is outside of this machine's subnets ({})", known.join(", ")));
        };
        if address == own.network() || (address.is_ipv4() && address == own.broadcast()) {
            return Err(format!("{address} is a reserved address of the subnet {}", own.trunc()));
        }
        if !is_plain(&interface.ifname) {
            return Err(format!("the interface name {:?} is not supported", interface.ifname));
        }
        Ok(Link {
            interface: interface.ifname.clone(),
            source: own.addr(),
            mac: interface.address.to_lowercase(),
            is_macvlan: interface.linkinfo.info_kind == "macvlan",
        })
    }
}

/// Returns the MAC address of the machine that answers for `address`, or `None` if none does. ARP
/// and neighbour discovery also find a machine whose firewall drops all packets.
pub(crate) async fn neighbour(
    host: &dyn Host,
    address: IpAddr,
    interface: &str,
    source: IpAddr,
) -> Result<Option<String>, String> {
    let text = address.to_string();
    let command = |verb| ["neighbour", verb, "to", &text, "dev", interface];
    // The cache may name a machine that no longer has the address.
    run(host, "ip", &command("flush")).await?;
    let mut target = SocketAddr::new(address, DISCARD_PORT);
    if let SocketAddr::V6(target) = &mut target {
        // Only a link-local address uses its scope.
        target
            .set_scope_id(read_text(host, &format!("/sys/class/net/{interface}/ifindex")).trim().parse().unwrap_or(0));
    }
    let sent = UdpSocket::bind((source, 0)).and_then(|socket| socket.send_to(&[], target));
    sent.map_err(|error| format!("cannot send a packet to {address}: {error}"))?;
    let deadline = Instant::now() + NEIGHBOUR_TIMEOUT;
    loop {
        let is_last = Instant::now() >= deadline;
        let found = list::<Neighbour>(host, &command("show")).await?.into_iter().find_map(|entry| entry.lladdr);
        if found.is_some() || is_last {
            return Ok(found.map(|mac| mac.to_lowercase()));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Checks whether `word` needs no quoting in a shell script or in keepalived's configuration.
pub(super) fn is_plain(word: &str) -> bool {
    word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._+-".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The output of iproute2 6.15 on a machine that holds 192.0.2.100 and 2001:db8::100.
    fn mk_interfaces() -> Interfaces {
        let json = r#"[{"ifname":"eth0","address":"52:54:01:AA:00:0B","addr_info":[
            {"local":"192.0.2.11","prefixlen":24},{"local":"192.0.2.100","prefixlen":32},
            {"local":"2001:db8::100","prefixlen":128,"deprecated":true},
            {"local":"2001:db8::aa","prefixlen":64,"temporary":true},{"local":"2001:db8::11","prefixlen":64},{}]}]"#;
        Interfaces(serde_json::from_str(json).unwrap())
    }

    #[test]
    fn source_address_is_never_the_virtual_ip_or_a_temporary_address() {
        for (address, source) in [("192.0.2.100", "192.0.2.11"), ("2001:db8::100", "2001:db8::11")] {
            let link = mk_interfaces().link(address.parse().unwrap(), None).unwrap();
            assert_eq!((link.source.to_string().as_str(), link.mac.as_str()), (source, "52:54:01:aa:00:0b"));
        }
    }

    #[test]
    fn address_outside_of_the_subnets_or_reserved_in_them_has_no_link() {
        for (address, problem) in
            [("198.51.100.1", "192.0.2.0/24"), ("192.0.2.255", "reserved"), ("fd00::1", "outside")]
        {
            let error = mk_interfaces().link(address.parse().unwrap(), None).unwrap_err();
            assert!(error.contains(problem), "{error}");
        }
    }
}
