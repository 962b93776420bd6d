//! Tests of the checks for the services that distributions run by default. The lab's `habits.sh` runs the real ones.

use super::joined::{JOINED, mk_node};
use super::*;

/// The parts of `iptables -S` that accept something when ufw has no rules of the user's.
const UFW: &str = "-P INPUT DROP
-P FORWARD DROP
-N ufw-before-input
-N ufw-before-forward
-N ufw-user-input
-N ufw-user-forward
-A INPUT -j ufw-before-input
-A FORWARD -j ufw-before-forward
-A ufw-before-forward -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A ufw-before-forward -p icmp -m icmp --icmp-type 8 -j ACCEPT
-A ufw-before-forward -j ufw-user-forward
-A ufw-before-input -i lo -j ACCEPT
-A ufw-before-input -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A ufw-before-input -p udp -m udp --sport 67 --dport 68 -j ACCEPT
-A ufw-before-input -j ufw-user-input";

/// firewalld's table with the zone `public`. `ZONES` stands for the rules that select other zones, and `RULES` for the user's.
const FIREWALLD: &str = r#"table inet firewalld {
    chain filter_INPUT {
        type filter hook input priority filter + 10; policy accept;
        ct state { established, related } accept
        ct status dnat accept
        iifname "lo" accept
        ZONES
        jump filter_IN_public
        reject with icmpx admin-prohibited
    }
    chain filter_FORWARD {
        type filter hook forward priority filter + 10; policy accept;
        ct state { established, related } accept
        ZONES
        jump filter_FWD_public
        reject with icmpx admin-prohibited
    }
    chain filter_IN_public {
        tcp dport 22 accept
        ip6 daddr fe80::/64 udp dport 546 accept
        meta l4proto { icmp, ipv6-icmp } accept
        RULES
    }
    chain filter_FWD_public {
        oifname "eth0" accept
    }
    chain trusted {
        accept
    }
}"#;

const ALL_PORTS: &str = "6443/tcp, 10250/tcp, 2379/tcp, 2380/tcp";

fn install(host: &TestHost, programs: &[&str]) {
    for program in programs {
        host.write_atomic(&format!("/usr/bin/{program}"), 0o755, b"").unwrap();
    }
}

/// Gives the machine the address 192.0.2.11/24 on eth0.
fn connect(host: &TestHost) {
    let [to, mask] = [[192, 0, 2, 0], [255, 255, 255, 0]].map(u32::from_ne_bytes);
    host.write("/proc/net/route", &format!("Iface\neth0\t{to:08X}\t00000000\t1\t0\t0\t0\t{mask:08X}\n"));
    host.sources.lock().unwrap().push([192, 0, 2, 11].into());
}

fn run_ufw(host: &TestHost, rules: &str) {
    install(host, &["iptables"]);
    host.write("/etc/ufw/ufw.conf", "ENABLED=yes");
    host.stub("iptables -S", 0, &format!("{UFW}\n{rules}"));
}

fn run_firewalld(host: &TestHost, zones: &str, rules: &str) {
    install(host, &["firewall-cmd", "nft"]);
    host.stub("nft list table inet firewalld", 0, &FIREWALLD.replace("ZONES", zones).replace("RULES", rules));
}

fn with_pods(requirements: Requirements) -> Requirements {
    Requirements { pod_subnet: "10.244.0.0/16".into(), ..requirements }
}

/// Returns what the firewall of a new control plane blocks from other nodes, and whether it blocks Pods.
async fn blocked(start_firewall: impl Fn(&TestHost)) -> (String, bool) {
    let host = TestHost::new();
    connect(&host);
    start_firewall(&host);
    let report = host.preflight(&with_pods(control_plane())).await;
    let names = report.finding("Firewall").and_then(|it| it.message.split_once(" blocks ")?.1.split(" from ").next());
    (names.unwrap_or_default().to_owned(), report.finding("FirewallForwarding").is_some())
}

fn checks(report: &Preflight) -> Vec<&str> {
    report.findings.iter().map(|finding| finding.check.as_str()).collect()
}

#[tokio::test]
async fn ufw_blocks_only_what_no_rule_may_accept() {
    for (rule, ports, blocks_pods) in [
        ("", ALL_PORTS, true),
        ("input -s 192.0.2.0/24 -j ACCEPT", "", true),
        ("input -s 198.51.100.7/32 -j ACCEPT", "", true),
        ("input -s 10.244.0.0/16 -j ACCEPT", ALL_PORTS, true),
        ("input -p tcp -m tcp --dport 16443 -j ACCEPT", ALL_PORTS, true),
        ("input -p udp -m udp --dport 6443 -j ACCEPT", ALL_PORTS, true),
        ("input -p tcp -m tcp --dport 6443 -j DROP", ALL_PORTS, true),
        ("input -p tcp -m tcp ! --dport 22 -j ACCEPT", "", true),
        ("input -p tcp -m multiport --dports 2379:2380,6443 -j ACCEPT", "10250/tcp", true),
        ("input -m comment --comment \"not -p udp only\" -j ACCEPT", "", true),
        ("forward -s 10.244.0.0/16 -j ACCEPT", ALL_PORTS, false),
        ("forward -s 192.0.2.0/24 -j ACCEPT", ALL_PORTS, true),
    ] {
        let found = blocked(|host| run_ufw(host, &format!("-A ufw-user-{rule}"))).await;
        assert_eq!(found, (ports.to_owned(), blocks_pods), "{rule}");
    }
}

#[tokio::test]
async fn plain_iptables_blocks_by_its_policy_or_by_a_last_rule() {
    let ssh = "-A INPUT -i lo -j ACCEPT\n-A INPUT -p tcp -m state --state NEW -m tcp --dport 22 -j ACCEPT";
    for (rules, ports) in [
        ("-P INPUT DROP", ALL_PORTS),
        ("-A INPUT -j REJECT --reject-with icmp-host-prohibited", ALL_PORTS),
        ("-A INPUT -s 192.0.2.0/24 -j ACCEPT\n-A INPUT -j DROP", ""),
        ("-A INPUT -s 198.51.100.7/32 -j DROP", ""),
    ] {
        let start = |host: &TestHost| {
            install(host, &["iptables"]);
            host.stub("iptables -S", 0, &format!("{ssh}\n{rules}"));
        };
        assert_eq!(blocked(start).await, (ports.to_owned(), false), "{rules}");
    }
}

#[tokio::test]
async fn firewalld_blocks_only_what_no_rule_may_accept() {
    for (zones, rules, ports, blocks_pods) in [
        ("", "", ALL_PORTS, true),
        ("", "tcp dport { 6443, 10000-10300 } ct state { new, untracked } accept", "2379/tcp, 2380/tcp", true),
        ("ip saddr 192.0.2.0/24 jump trusted", "", "", true),
        ("ip saddr 10.244.0.0/16 goto trusted", "", ALL_PORTS, false),
        ("ip saddr 10.244.0.0/16 ip daddr 192.0.2.0/24 jump trusted", "", ALL_PORTS, true),
        ("ip saddr @nodes jump trusted", "", "", false),
        ("iifname \"cni0\" jump trusted", "", ALL_PORTS, false),
    ] {
        let found = blocked(|host| run_firewalld(host, zones, rules)).await;
        assert_eq!(found, (ports.to_owned(), blocks_pods), "{zones} {rules}");
    }
    let stopped = |host: &TestHost| {
        run_firewalld(host, "", "");
        host.stub("nft", 1, "");
    };
    assert_eq!(blocked(stopped).await, (String::new(), false));
}

#[tokio::test]
async fn firewall_blocks_the_join_unless_it_is_ignored_and_is_still_reported_afterwards() {
    let (host, mut requirements) = (TestHost::new(), with_pods(worker()));
    connect(&host);
    run_ufw(&host, "");
    let report = host.preflight(&requirements).await;
    let fix = "`ufw allow from 192.0.2.0/24 && ufw allow from 10.244.0.0/16`";
    assert!(found(&report, "Firewall", &["ufw blocks 10250/tcp from", fix]).fatal);
    // The network plugin may add its own rules.
    assert!(!found(&report, "FirewallForwarding", &["ufw route allow from 10.244.0.0/16"]).fatal);
    requirements.ignored.push("Firewall".into());
    assert!(!found(&host.preflight(&requirements).await, "Firewall", &[]).fatal);

    let host = mk_node();
    run_firewalld(&host, "", "");
    connect(&host);
    let report = host.kubeadm(&requirements).preflight(JOINED).await;
    assert_eq!(checks(&report), ["Firewall", "FirewallForwarding"]);
    assert!(!found(&report, "FirewallForwarding", &["--add-source=192.0.2.0/24 --add-source=10.244.0.0/16"]).fatal);
}

#[tokio::test]
async fn control_plane_with_a_virtual_ip_needs_vrrp() {
    let address = [192, 0, 2, 10].into();
    let virtual_ip = muster_model::virtual_ip::Requirement { address, macs: Vec::new(), endpoint: String::new() };
    let requirements = Requirements { virtual_ip: Some(virtual_ip), ..control_plane() };
    for (rule, is_blocked) in [("", true), ("meta l4proto vrrp accept", false)] {
        let host = mk_node();
        run_firewalld(&host, "", rule);
        let report = host.kubeadm(&requirements).preflight(JOINED).await;
        assert_eq!(found(&report, "Firewall", &[]).message.contains("VRRP"), is_blocked);
    }
}

fn enable_timer(host: &TestHost, name: &str) {
    host.write(&format!("/etc/systemd/system/timers.target.wants/{name}.timer"), "");
}

#[tokio::test]
async fn unattended_upgrades_is_reported_only_if_it_runs() {
    let cases: [(&str, &[&str]); 5] = [
        ("Interval='1'", &["AutomaticUpdates"]),
        ("Interval='always'\nReboot='true'", &["AutomaticUpdates", "AutomaticReboot"]),
        ("Interval='0'\nReboot='true'", &[]),
        ("Periodic='0'\nInterval='1'", &[]),
        ("", &[]),
    ];
    for (settings, expected) in cases {
        let host = TestHost::new();
        install(&host, &["unattended-upgrade", "apt-config"]);
        host.stub("apt-config shell", 0, settings);
        assert_eq!(host.preflight(&worker()).await.findings, [], "without the timer");
        enable_timer(&host, "apt-daily-upgrade");
        assert_eq!(checks(&host.preflight(&worker()).await), expected, "{settings}");
        std::os::unix::fs::symlink("/dev/null", host.at("/etc/systemd/system/apt-daily-upgrade.timer")).unwrap();
        assert_eq!(host.preflight(&worker()).await.findings, [], "with a masked timer");
    }
}

#[tokio::test]
async fn dnf_automatic_is_reported_only_if_it_installs() {
    let cases: [(&str, &str, &[&str]); 4] = [
        ("dnf-automatic", "apply_updates = no\nreboot = when-needed", &[]),
        ("dnf-automatic-install", "apply_updates = no\nreboot = never", &["AutomaticUpdates"]),
        ("dnf5-automatic", "apply_updates=True\nreboot = when-changed", &["AutomaticUpdates", "AutomaticReboot"]),
        ("dnf-makecache", "apply_updates = yes", &[]),
    ];
    for (timer, settings, expected) in cases {
        let host = mk_node();
        enable_timer(&host, timer);
        host.write("/etc/dnf/automatic.conf", settings);
        assert_eq!(checks(&host.kubeadm(&worker()).preflight(JOINED).await), expected, "{timer}");
    }
}

#[tokio::test]
async fn network_manager_is_reported_if_it_may_take_or_has_taken_an_interface_of_the_network_plugin() {
    let host = TestHost::new();
    install(&host, &["nmcli", "NetworkManager"]);
    assert_eq!(host.preflight(&worker()).await.findings, [], "it does not run");
    host.stub("nmcli", 0, "eth0:connected\nlo:connected (externally)");
    assert!(!found(&host.preflight(&worker()).await, "NetworkManager", &["unmanaged-devices", "cali*"]).fatal);
    host.stub("NetworkManager --print-config", 0, "[keyfile]\nunmanaged-devices=interface-name:cali*");
    assert_eq!(host.preflight(&worker()).await.findings, []);

    let host = mk_node();
    install(&host, &["nmcli"]);
    host.stub("nmcli", 0, "eth0:connected\ncni0:connected (externally)\ncali12:unmanaged");
    assert_eq!(host.kubeadm(&worker()).preflight(JOINED).await.findings, []);
    host.stub("nmcli", 0, "eth0:connected\nvxlan.calico:disconnected");
    found(&host.kubeadm(&worker()).preflight(JOINED).await, "NetworkManager", &["manages vxlan.calico"]);
}
