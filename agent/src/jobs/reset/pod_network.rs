//! Deletes what a network plugin and kube-proxy leave on a machine, which `kubeadm reset` does not.
//! Without this, a machine that joins again cannot run Pods with another Pod CIDR until it reboots.
//!
//! The agent lists the relevant files and interfaces before a join, and never deletes those.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io;
use std::time::Duration;

use zeroize::Zeroizing;

use crate::host::{Call, Host};
use crate::jobs::JobReporter;
use crate::jobs::kubeadm::{Kubeadm, cni_state};
use crate::jobs::preflight::network::{CNI_INTERFACE_PREFIXES, subnets};

/// The list of the files and interfaces that existed before the join, one per line.
const BEFORE_JOIN: &str = "/var/lib/muster-pod-network/before-join";
/// The directory of CNI configuration, in which an OS image may ship files of its own.
const CONFIGURATION: &str = "/etc/cni/net.d";
/// The directories in which plugins keep address allocations and cached results.
const STATE: [&str; 4] = ["/var/lib/cni", cni_state::NETWORKS, cni_state::RESULTS, "/run/flannel"];
/// The name prefixes of the iptables chains of kube-proxy, the kubelet and common plugins. `CNI-`
/// is omitted, because Podman and nerdctl also use it.
const CHAIN_PREFIXES: [&str; 4] = ["KUBE-", "FLANNEL-", "cali-", "CILIUM_"];
/// The protocols of routes that the kernel or the machine's network configuration owns.
const HOST_ROUTE_PROTOCOLS: [&str; 4] = ["kernel", "static", "dhcp", "ra"];
/// The timeout for one `ip`, `nft` or iptables command. Large rule sets take several seconds.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

/// Lists the paths of the entries of `directories`.
fn paths(host: &dyn Host, directories: &[&str]) -> io::Result<Vec<String>> {
    let mut paths = Vec::new();
    for directory in directories {
        paths.extend(host.entries(directory)?.into_iter().map(|entry| format!("{directory}/{}", entry.name)));
    }
    Ok(paths)
}

/// The interfaces of kube-proxy and kube-router.
const KUBE_INTERFACES: [&str; 3] = ["kube-ipvs0", "kube-bridge", "kube-dummy-if"];

/// Lists the interfaces whose names belong to a network plugin or to kube-proxy.
fn interfaces(host: &dyn Host) -> Vec<String> {
    let table = String::from_utf8_lossy(&host.read("/proc/net/dev").unwrap_or_default()).into_owned();
    let names = table.lines().filter_map(|line| Some(line.split_once(':')?.0.trim()));
    let names = names.filter(|name| CNI_INTERFACE_PREFIXES.iter().any(|start| name.starts_with(start)));
    // An administrator may have given a VLAN or a bond a name such as `kube-mgmt`.
    let is_of_plugin = |name: &&str| !name.starts_with("kube-") || KUBE_INTERFACES.contains(name);
    names.filter(is_of_plugin).map(str::to_owned).collect()
}

/// Records the machine's own CNI files and interfaces. An existing record is kept, because an
/// earlier join may have added files since.
pub(crate) fn before_join(host: &dyn Host) -> io::Result<()> {
    if host.exists(BEFORE_JOIN) {
        return Ok(());
    }
    let all = [paths(host, &[CONFIGURATION])?, paths(host, &STATE)?, interfaces(host)].concat();
    host.write_atomic(BEFORE_JOIN, 0o600, all.join("\n").as_bytes())
}

/// Deletes the record that [`before_join`] wrote, once the machine is as it was before the join.
pub(crate) fn delete_record(host: &dyn Host) {
    let directory = BEFORE_JOIN.rsplit_once('/').map_or(BEFORE_JOIN, |(directory, _)| directory);
    if let Err(error) = host.remove_all(directory) {
        tracing::warn!(%error, "cannot delete {BEFORE_JOIN}");
    }
}

/// Runs a command and returns all of its output, or its last line as the error.
async fn run(host: &dyn Host, program: &'static str, arguments: &[&str], stdin: &str) -> Result<Vec<String>, String> {
    let stdin = (!stdin.is_empty()).then(|| Zeroizing::new(stdin.as_bytes().to_vec()));
    let call = Call { stdin, ..Call::new(program, arguments, COMMAND_TIMEOUT) };
    // `Output` keeps only the last lines, and a rule set can be much longer.
    let mut lines = Vec::new();
    let output = host.run(call, &mut |line| lines.push(line.to_owned())).await;
    let why = match output {
        Ok(output) if output.succeeded() => return Ok(lines),
        Ok(_) => lines.pop().unwrap_or_default(),
        Err(error) => error.to_string(),
    };
    Err(format!("`{program} {}` failed: {why}", arguments.join(" ")))
}

/// Builds the input for `iptables-restore --noflush` that deletes the cluster's chains, and the
/// rules that jump to them, from the rule set `saved`. Empty if there are none.
fn rules_to_delete(saved: &[String]) -> String {
    let is_ours = |chain: &str| CHAIN_PREFIXES.iter().any(|start| chain.starts_with(start));
    let mut script = String::new();
    for table in saved.split(|line| line == "COMMIT") {
        let chains = table.iter().filter_map(|line| line.strip_prefix(':')?.split(' ').next());
        let chains: Vec<&str> = chains.filter(|chain| is_ours(chain)).collect();
        let Some(name) = table.iter().find(|line| line.starts_with('*')).filter(|_| !chains.is_empty()) else {
            continue;
        };
        let is_jump = |rule: &&str| {
            let words: Vec<&str> = rule.split(' ').collect();
            !is_ours(rule) && words.windows(2).any(|pair| matches!(pair[0], "-j" | "-g") && is_ours(pair[1]))
        };
        let jumps = table.iter().filter_map(|line| line.strip_prefix("-A ")).filter(is_jump);
        // Declaring an existing chain flushes it.
        let flushes = chains.iter().map(|chain| format!(":{chain} - [0:0]"));
        let deletions = jumps.map(|rule| format!("-D {rule}")).chain(chains.iter().map(|chain| format!("-X {chain}")));
        let _ = writeln!(script, "{name}\n{}\nCOMMIT", flushes.chain(deletions).collect::<Vec<_>>().join("\n"));
    }
    script
}

/// Returns the destination of a line of `ip -o route show`, unless the route is the machine's own.
fn plugin_route(line: &str) -> Option<&str> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let is_own = words.windows(2).any(|pair| pair[0] == "proto" && HOST_ROUTE_PROTOCOLS.contains(&pair[1]));
    // A route type such as `blackhole` precedes the destination.
    words.into_iter().take(2).find(|word| word.contains(['.', ':'])).filter(|_| !is_own)
}

impl Kubeadm {
    /// Deletes the Pod network's files, interfaces, routes and packet filter rules. All Pods must be
    /// gone. Returns a description of what remains, or an empty string.
    pub(crate) async fn clean_pod_network(&self, reporter: &JobReporter) -> String {
        let host = self.host.as_ref();
        let record = host.read(BEFORE_JOIN).ok().map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        let before: BTreeSet<&str> = record.iter().flat_map(|record| record.lines()).collect();
        let mut results = Vec::new();
        // Without a record, as on an adopted machine, a configuration file may be the image's.
        let directories = [&[CONFIGURATION][..usize::from(record.is_some())], &STATE[..]].concat();
        let found = paths(host, &directories).map_err(|error| format!("cannot list the CNI files: {error}"));
        for path in found.iter().flatten().filter(|path| !before.contains(path.as_str())) {
            reporter.line(format!("[network] deleting {path}"));
            results.push(host.remove_all(path).map_err(|error| format!("cannot delete {path}: {error}")));
        }
        results.push(found.map(drop));
        for name in interfaces(host).iter().filter(|name| !before.contains(name.as_str())) {
            reporter.line(format!("[network] deleting interface {name}"));
            // The kernel's fallback tunnel device cannot be deleted.
            let action = if name == "tunl0" { ["address", "flush"] } else { ["link", "delete"] };
            let deleted = run(host, "ip", &[action[0], action[1], "dev", name], "").await;
            // Deleting one end of a veth pair also deletes the other.
            results.extend(interfaces(host).contains(name).then(|| deleted.map(drop)));
        }
        results.extend([self.delete_pod_routes().await, delete_rules(host).await]);
        let mut left: Vec<String> = results.into_iter().filter_map(Result::err).collect();
        left.iter().for_each(|problem| reporter.line(format!("[network] {problem}")));
        left.truncate(1);
        left.iter_mut().for_each(|problem| problem.push_str("; reboot the machine before it joins again"));
        if record.is_none() && host.is_nonempty_dir(CONFIGURATION) {
            left.push(format!("{CONFIGURATION} was kept, because Muster did not join this machine"));
        }
        left.join("; ")
    }

    /// Deletes the routes to other nodes' Pods. One of them may cover this machine's next Pod CIDR.
    pub(crate) async fn delete_pod_routes(&self) -> Result<(), String> {
        let (host, pod_subnet) = (self.host.as_ref(), self.requirements().unwrap_or_default().pod_subnet);
        for subnet in subnets(&pod_subnet).collect::<Vec<_>>() {
            let family = if subnet.addr().is_ipv4() { "-4" } else { "-6" };
            let routes = run(host, "ip", &[family, "-o", "route", "show", "root", &subnet.to_string()], "").await?;
            let batch: Vec<_> =
                routes.iter().filter_map(|it| plugin_route(it)).map(|to| format!("route flush {to}\n")).collect();
            if !batch.is_empty() {
                run(host, "ip", &[family, "-force", "-batch", "-"], &batch.concat()).await?;
            }
        }
        Ok(())
    }
}

/// Deletes the packet filter rules of kube-proxy and of common plugins, with the tools that the
/// machine has. kube-proxy replaces rules that remain when it next starts.
async fn delete_rules(host: &dyn Host) -> Result<(), String> {
    const TOOLS: [(&str, &str); 4] = [
        ("iptables-nft-save", "iptables-nft-restore"),
        ("ip6tables-nft-save", "ip6tables-nft-restore"),
        ("iptables-legacy-save", "iptables-legacy-restore"),
        ("ip6tables-legacy-save", "ip6tables-legacy-restore"),
    ];
    for (save, restore) in TOOLS.into_iter().filter(|(save, _)| host.has_program(save)) {
        // A backend that the kernel lacks has no rules.
        let script = rules_to_delete(&run(host, save, &[], "").await.unwrap_or_default());
        if !script.is_empty() {
            run(host, restore, &["--noflush", "--wait"], &script).await?;
        }
    }
    if host.has_program("nft") {
        let tables = run(host, "nft", &["list", "tables"], "").await.unwrap_or_default();
        for family in ["ip", "ip6"].into_iter().filter(|it| tables.contains(&format!("table {it} kube-proxy"))) {
            run(host, "nft", &["delete", "table", family, "kube-proxy"], "").await?;
        }
    }
    // kube-proxy and the plugins bring their own tools.
    if !TOOLS.iter().any(|(save, _)| host.has_program(save)) {
        return Err("this machine has no iptables, so packet filter rules of the cluster may remain".to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_clusters_iptables_chains_and_the_jumps_to_them_are_deleted() {
        let saved = "# comment\n*filter\n:INPUT DROP [0:0]\n:DOCKER - [0:0]\n-A INPUT -p tcp --dport 22 -j ACCEPT\nCOMMIT\n\
                     *nat\n:OUTPUT ACCEPT [0:0]\n:CNI-abc - [0:0]\n:KUBE-SERVICES - [0:0]\n:KUBE-SVC-X - [0:0]\n\
                     -A OUTPUT -m comment --comment \"service portals\" -j KUBE-SERVICES\n-A OUTPUT -j CNI-abc\n\
                     -A KUBE-SERVICES -j KUBE-SVC-X\nCOMMIT";
        let script = rules_to_delete(&saved.lines().map(str::to_owned).collect::<Vec<_>>());
        let expected = "*nat\n:KUBE-SERVICES - [0:0]\n:KUBE-SVC-X - [0:0]\n\
                        -D OUTPUT -m comment --comment \"service portals\" -j KUBE-SERVICES\n\
                        -X KUBE-SERVICES\n-X KUBE-SVC-X\nCOMMIT\n";
        assert_eq!(script, expected);
    }

    #[test]
    fn routes_from_the_machines_own_network_configuration_are_kept() {
        assert_eq!(plugin_route("10.244.1.0/24 via 192.0.2.12 dev eth0"), Some("10.244.1.0/24"));
        assert_eq!(plugin_route("blackhole 10.244.7.0/26 proto bird"), Some("10.244.7.0/26"));
        assert_eq!(plugin_route("fd00:10::/64 via fe80::1 dev eth0 metric 1024"), Some("fd00:10::/64"));
        assert_eq!(plugin_route("10.244.9.0/24 via 192.0.2.1 dev eth0 proto static"), None);
        assert_eq!(plugin_route("10.244.8.0/24 dev eth1 proto kernel scope link"), None);
    }
}
