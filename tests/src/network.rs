//! A virtual network with fault injection. Each host is a network namespace, connected by a veth
//! pair to a bridge in a hub namespace. Another veth pair connects the test process. Faults are
//! kernel packet filters and queueing disciplines, so they affect real sockets.
//!
//! ```text
//! test process (.254) ──┐
//! host 0 (.1) ──────────┤ bridge
//! host 1 (.2) ──────────┤
//! netbooted machines ───┘  (.100 and up, by DHCP)
//! ```
//!
//! Packets are dropped only between hosts, so the test process can always reach all of them.
//! Requires root, `ip` and `nft`; see [`Network::new`].

mod boot;
mod direct;
mod faults;
mod tools;

use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, bail, ensure};

use crate::process::{command, tool};

pub use boot::{BootFiles, Firmware, VirtualMachine, boot_files};
pub use direct::{Board, SmallImage};
pub use faults::Faults;
use tools::{ip, nft, process_exists, tc};

/// Maximum number of concurrent networks on this host. A network's number is the third octet of its
/// addresses.
const NETWORKS_MAX: u8 = 250;

/// Fallback queueing discipline for kernels without `netem`: 2 Mbit/s, with up to 300 ms of
/// queueing delay.
const SLOW_LINE: [&str; 7] = ["tbf", "rate", "2mbit", "burst", "4000", "latency", "300ms"];

/// A host of a [`Network`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkHost {
    /// The network namespace that its processes run in.
    pub namespace: String,
    /// The host's IP address.
    pub address: Ipv4Addr,
}

/// A virtual network of namespaced hosts. It is deleted on drop, and all processes in it must have
/// exited by then.
#[derive(Debug)]
pub struct Network {
    /// Name of the hub namespace, and prefix of the host namespaces.
    name: String,
    subnet: u8,
    hosts: usize,
}

impl Network {
    /// Creates a network with `hosts` hosts.
    ///
    /// # Errors
    /// Fails if the process is not root, `ip` is missing, or a namespace or device cannot be
    /// created.
    pub fn new(hosts: usize) -> Result<Self> {
        ensure!(rustix::process::geteuid().is_root(), "network namespaces need root");
        remove_leftovers()?;
        let network = Self::named(hosts)?;
        network.build().with_context(|| format!("the network {}", network.name))?;
        Ok(network)
    }

    /// Claims an unused network number by creating its veth device, which fails if the name is
    /// taken.
    fn named(hosts: usize) -> Result<Self> {
        for subnet in 0..NETWORKS_MAX {
            let ours = veth_name(subnet);
            if ip(&["link", "add", &ours, "type", "veth", "peer", "name", &format!("{ours}x")]).is_ok() {
                return Ok(Self { name: format!("muster-{}-{subnet}", std::process::id()), subnet, hosts });
            }
        }
        bail!("all {NETWORKS_MAX} networks are taken")
    }

    fn namespace(&self, host: usize) -> String {
        format!("{}-{host}", self.name)
    }

    fn address(&self, host: usize) -> Ipv4Addr {
        Ipv4Addr::new(198, 18, self.subnet, u8::try_from(host + 1).unwrap_or(u8::MAX))
    }

    fn build(&self) -> Result<()> {
        let (hub, wire) = (self.name.as_str(), veth_name(self.subnet));
        let inner = format!("{wire}x");
        ip(&["netns", "add", hub])?;
        ip(&["link", "set", &inner, "netns", hub])?;
        ip(&["-n", hub, "link", "add", "bridge", "type", "bridge"])?;
        ip(&["-n", hub, "link", "set", "bridge", "up"])?;
        ip(&["-n", hub, "link", "set", &inner, "master", "bridge", "up"])?;
        ip(&["address", "add", &format!("198.18.{}.254/24", self.subnet), "dev", &wire])?;
        ip(&["link", "set", &wire, "up"])?;
        (0..self.hosts).try_for_each(|host| self.add_host(host))
    }

    fn add_host(&self, host: usize) -> Result<()> {
        let (hub, own, port) = (self.name.as_str(), self.namespace(host), format!("port{host}"));
        ip(&["netns", "add", &own])?;
        ip(&["-n", hub, "link", "add", &port, "type", "veth", "peer", "name", "eth0", "netns", &own])?;
        ip(&["-n", hub, "link", "set", &port, "master", "bridge", "up"])?;
        ip(&["-n", &own, "address", "add", &format!("{}/24", self.address(host)), "dev", "eth0"])?;
        ip(&["-n", &own, "link", "set", "eth0", "up"])?;
        ip(&["-n", &own, "link", "set", "lo", "up"])
    }

    /// Returns the namespace and address of host number `host`.
    pub fn network_host(&self, host: usize) -> NetworkHost {
        NetworkHost { namespace: self.namespace(host), address: self.address(host) }
    }

    /// Replaces the current packet filter faults with `faults`.
    ///
    /// # Errors
    /// Fails if the nftables rules cannot be loaded.
    pub fn set(&self, faults: &Faults) -> Result<()> {
        let addresses: Vec<Ipv4Addr> = (0..self.hosts).map(|host| self.address(host)).collect();
        (0..self.hosts).try_for_each(|host| nft(&self.namespace(host), &faults.filter(host, &addresses)))
    }

    /// Delays the packets of every host by 40 ± 20 ms with `netem`. If the kernel lacks `netem`,
    /// limits each host to 2 Mbit/s instead.
    ///
    /// # Errors
    /// Fails if the kernel supports neither `netem` nor `tbf`.
    pub fn slow_down(&self) -> Result<()> {
        let netem = ["netem", "delay", "40ms", "20ms"];
        if self.queue(&netem).is_err() {
            println!("this kernel has no netem; limiting the rate instead");
            self.queue(&SLOW_LINE)?;
        }
        Ok(())
    }

    fn queue(&self, discipline: &[&str]) -> Result<()> {
        (0..self.hosts).try_for_each(|host| {
            tc(&[&["-n", &self.namespace(host), "qdisc", "replace", "dev", "eth0", "root"], discipline].concat())
        })
    }

    /// Removes all faults and delays.
    ///
    /// # Errors
    /// Fails if the packet filters or queueing disciplines cannot be reset.
    pub fn heal(&self) -> Result<()> {
        self.set(&Faults::default())?;
        self.queue(&["pfifo", "limit", "1000"])
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // Deleting a namespace deletes its devices, including the peer of each veth.
        for host in 0..self.hosts {
            let _ = ip(&["netns", "delete", &self.namespace(host)]);
        }
        let _ = ip(&["netns", "delete", &self.name]);
        let _ = ip(&["link", "delete", &veth_name(self.subnet)]);
    }
}

/// Returns a command that runs `program` in a network namespace with a clean environment.
pub(crate) fn command_in(namespace: &str, program: &Path, home: &Path) -> Result<Command> {
    let mut command = command(&tool("ip")?, home);
    command.args(["netns", "exec", namespace]).arg(program);
    Ok(command)
}

/// Returns the name of the test process's veth device in network number `subnet`.
fn veth_name(subnet: u8) -> String {
    format!("muster{subnet}")
}

/// Deletes namespaces left behind by killed test processes.
fn remove_leftovers() -> Result<()> {
    for namespace in tools::namespaces()? {
        let owner = namespace.strip_prefix("muster-").and_then(|rest| rest.split('-').next()?.parse().ok());
        if owner.is_some_and(|pid| !process_exists(pid)) {
            // Another test may delete it first.
            let _ = ip(&["netns", "delete", &namespace]);
        }
    }
    Ok(())
}
