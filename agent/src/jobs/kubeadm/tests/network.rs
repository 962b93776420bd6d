//! Tests for preflight checks that compare a machine with its network environment and its cluster.
//! Each finding must report the observed values and a fix.

use std::net::{SocketAddr, TcpListener};

use muster_model::Cause;
use muster_model::requirements::Stage;
use strum::VariantArray as _;

use super::*;
use crate::jobs::kubeadm::hints;
use crate::report::MESSAGE_BYTES_MAX;

const CONFIG: &str = "/etc/containerd/config.toml";
const RUNTIME_UNIT: &str = "/etc/systemd/system/containerd.service.d/proxy.conf";
const VIP: &str = "/etc/kubernetes/manifests/kube-vip.yaml";
/// A closed port: nothing listens on tcpmux.
const CLOSED: &str = "127.0.0.1:1";

/// A test case: a change to the host, the expected check name, an observed value, and a substring
/// of the hint.
type Row = (fn(&TestHost, &mut Requirements), &'static str, &'static str, &'static str);

fn in_cluster() -> Requirements {
    Requirements {
        pod_subnet: "10.244.0.0/16".into(),
        service_subnet: "10.96.0.0/12".into(),
        kubernetes_version: "v1.34.3".into(),
        refuses_swap: true,
        ..control_plane()
    }
}

fn route(host: &TestHost, interface: &str, to: [u8; 4], gateway: u32, mask: [u8; 4]) {
    let [to, mask] = [to, mask].map(u32::from_ne_bytes);
    host.write("/proc/net/route", &format!("Iface\n{interface}\t{to:08X}\t{gateway:08X}\t1\t0\t0\t0\t{mask:08X}\n"));
}

fn proxy(host: &TestHost, exceptions: &str) {
    *host.proxy.lock().unwrap() = Some(Proxy { address: "proxy:3128".into(), exceptions: exceptions.into() });
}

fn endpoint(requirements: &mut Requirements, stage: Stage, endpoint: &str) {
    (requirements.stage, requirements.endpoint) = (stage, endpoint.to_owned());
}

async fn assert_each_warns(table: &[Row]) {
    for (change, check, value, fix) in table {
        let (host, mut requirements) = (TestHost::new(), in_cluster());
        change(&host, &mut requirements);
        let report = host.preflight(&requirements).await;
        let finding = found(&report, check, &[]);
        let (seen, to_do) = (&finding.message, &finding.fix);
        assert!(seen.contains(value) && to_do.contains(fix) && !format!("{finding:?}").contains("pa55"), "{finding:?}");
        assert_eq!((finding.fatal, report.findings.len()), (false, 1), "{report:#?}");
        requirements.ignored.push((*check).to_owned());
        assert_eq!(host.preflight(&requirements).await.findings, [], "ignorePreflightErrors silences it");
    }
}

#[tokio::test]
async fn conflicts_between_machine_and_cluster_network_settings_produce_warnings() {
    const FOUR_NAME_SERVERS: &str =
        "nameserver 192.0.2.1\nnameserver 192.0.2.2\nnameserver 192.0.2.3\nnameserver 192.0.2.4";
    const RUNTIME_PROXY_ENV: &str =
        "Environment=\"HTTPS_PROXY=http://ann:pa55@proxy:3128\" \"NO_PROXY=localhost, .corp\"";
    assert_each_warns(&[
        (
            |b, _| route(b, "eth1", [10, 100, 7, 0], 0, [255, 255, 255, 0]),
            "Subnet",
            "10.100.7.0/24 of eth1",
            "serviceSubnet",
        ),
        (|b, _| route(b, "cni0", [10, 42, 0, 0], 0, [255, 255, 255, 0]), "NetworkLeftovers", "cni0", "/etc/cni/net.d"),
        (
            |b, requirements| {
                route(b, "docker0", [172, 17, 0, 0], 0, [255, 255, 0, 0]);
                endpoint(requirements, Stage::Waiting, "172.17.4.1:6443");
            },
            "Subnet",
            "172.17.0.0/16",
            "bip",
        ),
        (|b, _| b.write("/etc/resolv.conf", "nameserver 127.0.1.1"), "NameServers", "127.0.1.1", "resolvConf"),
        (|b, _| b.write("/etc/resolv.conf", "nameserver 10.100.0.2"), "NameServers", "10.96.0.0/12", "resolvConf"),
        (|b, _| b.write("/etc/resolv.conf", FOUR_NAME_SERVERS), "NameServers", "4 name servers", "resolvConf"),
        (|b, _| b.write("/etc/resolv.conf", "search corp"), "NameServers", "no name server", "resolvConf"),
        (|b, _| b.write(RUNTIME_UNIT, RUNTIME_PROXY_ENV), "Proxy", "\"localhost, .corp\"", "10.96.0.0/12"),
        (
            |b, requirements| {
                proxy(b, "10.0.0.0/8");
                endpoint(requirements, Stage::Later, "k8s.prod:6443");
            },
            "Proxy",
            "k8s.prod go through the proxy proxy:3128",
            "k8s.prod,10.244.0.0/16",
        ),
        (|b, _| b.sources.lock().unwrap().push([10, 0, 2, 15].into()), "NodeAddress", "10.0.2.15", "`address`"),
        (
            |b, requirements| {
                b.sources.lock().unwrap().extend([[192, 168, 121, 5], [198, 51, 100, 11]].map(IpAddr::from));
                endpoint(requirements, Stage::Waiting, "198.51.100.10:6443");
            },
            "NodeAddress",
            "from 198.51.100.11",
            "`address`",
        ),
    ])
    .await;
}

#[tokio::test]
async fn preflight_warns_if_a_service_that_the_join_needs_is_unreachable() {
    assert_each_warns(&[
        (
            |_, requirements| endpoint(requirements, Stage::Later, CLOSED),
            "Endpoint",
            "127.0.0.1:1 can't be reached: connection refused",
            "firewall",
        ),
        (|_, requirements| endpoint(requirements, Stage::First, CLOSED), "Endpoint", CLOSED, "load balancer"),
        (|_, requirements| requirements.etcd.push(CLOSED.into()), "Etcd", CLOSED, "2380"),
        (
            |b, requirements| {
                b.write(CONFIG, "sandbox_image = \"127.0.0.1:1/pause:3.8\"");
                requirements.image_repository = "local".into();
            },
            "Registry",
            "pause:3.8",
            "sandbox_image",
        ),
        (
            |b, requirements| {
                b.write(CONFIG, "sandbox = '127.0.0.1:1/pause:3.10'");
                requirements.image_repository = format!("{CLOSED}/k8s");
            },
            "Registry",
            "/k8s/kube-proxy:v1.34.3",
            "host.proxy",
        ),
        (
            |b, requirements| {
                b.write(VIP, "name: kube-vip\nvolumes:\n- hostPath:\n    path: /etc/kubernetes/admin.conf");
                endpoint(requirements, Stage::First, CLOSED);
            },
            "KubeVip",
            VIP,
            "super-admin.conf",
        ),
        (
            |b, requirements| {
                b.write(VIP, "- name: vip_interface\n  value: \"ens192\"");
                endpoint(requirements, Stage::First, CLOSED);
            },
            "KubeVip",
            "ens192",
            "ip link",
        ),
    ])
    .await;
}

#[tokio::test]
async fn system_settings_that_break_pods_produce_warnings() {
    const UNIT: &str = "/etc/systemd/system/kubelet.service";
    assert_each_warns(&[
        (|b, _| b.write("/proc/sys/net/ipv4/ip_forward", "1"), "BridgeNetfilter", "bridge-nf-call", "modprobe"),
        (|_, requirements| requirements.kubernetes_version = "v1.36.2".into(), "KubeadmOlder", "v1.34.3", "v1.36.2"),
        (|b, _| b.write("/dev/null", ""), "KernelLog", "/dev/kmsg", "/dev/console"),
        (|b, _| b.write("/etc/fstab", "/swap.img none swap sw 0 0"), "SwapAtBoot", "/swap.img", "line"),
        (|b, _| b.write(UNIT, "ExecStart=/usr/bin/kubelet"), "KubeletService", UNIT, "10-kubeadm.conf"),
        (|b, _| b.write(CONFIG, "  bin_dir = \"/usr/lib/cni\""), "CniDirectory", "/usr/lib/cni", "/opt/cni/bin"),
        (|b, _| b.write("/proc/mounts", "overlay / overlay rw"), "Snapshotter", "/var/lib/containerd", "native"),
        (|b, _| b.write("/proc/mounts", "a / ext4 rw\nb /var/lib/etcd nfs4 rw"), "EtcdDisk", "nfs4", "dataDir"),
        (|b, _| b.write("/sys/module/apparmor/parameters/enabled", "Y"), "AppArmor", "apparmor_parser", "install"),
        (|b, _| b.remove("/usr/bin/runc").unwrap(), "RuncMissing", "runc", "install"),
        (
            |b, requirements| {
                b.write(CONFIG, "SystemdCgroup = true");
                requirements.cgroupfs = true;
            },
            "CgroupDriver",
            "cgroupfs",
            "SystemdCgroup = false",
        ),
        (
            |b, requirements| {
                b.write("/proc/sys/net/ipv6/conf/all/disable_ipv6", "1");
                requirements.service_subnet = "fd00::/112".into();
            },
            "Ipv6",
            "fd00::/112",
            "sysctl",
        ),
    ])
    .await;
}

#[tokio::test]
async fn preflight_warns_about_unsuitable_mounts_and_settings_that_take_effect_at_the_next_boot() {
    const ZRAM: &str = "/usr/lib/systemd/zram-generator.conf";
    const DPHYS: &str = "/etc/systemd/system/multi-user.target.wants/dphys-swapfile.service";
    assert_each_warns(&[
        (|b, _| b.write(ZRAM, "[zram0]"), "SwapAtBoot", ZRAM, "empty file"),
        (|b, _| b.write(DPHYS, ""), "SwapAtBoot", DPHYS, "disable dphys-swapfile"),
        (|b, _| b.write("/etc/sysctl.d/cis.conf", "net.ipv4.ip_forward = 0"), "ForwardingAtBoot", "cis.conf", "1"),
        (|b, _| b.write("/proc/mounts", "a / ext4 rw\nb /opt xfs rw,noexec 0 0"), "NoExec", "cni", "remount,exec /opt"),
        (|b, _| b.write("/proc/mounts", "a / rootfs rw\nb /var ext4 rw"), "RootFileSystem", "rootfs", "switch_root"),
    ])
    .await;
}

#[tokio::test]
async fn correctly_configured_machine_has_no_findings() {
    let (host, api) = (TestHost::new(), TcpListener::bind("127.0.0.1:0").unwrap());
    let address: SocketAddr = api.local_addr().unwrap();
    muster_dial::testing::name("well.prod:6443", &[address]);
    route(&host, "eth0", [10, 0, 0, 0], 1, [255, 0, 0, 0]);
    proxy(&host, ".prod");
    for (path, text) in [
        ("/etc/resolv.conf", "nameserver 127.0.0.53"),
        ("/run/systemd/resolve/resolv.conf", "# nameserver 127.0.0.1\nnameserver 192.0.2.1"),
        (RUNTIME_UNIT, "EnvironmentFile=-/etc/environment"),
        ("/etc/environment", "https_proxy=http://proxy:3128\nno_proxy=\"localhost, 10.0.0.0/8\""),
        ("/usr/lib/systemd/zram-generator.conf", "[zram0]"),
        ("/etc/systemd/zram-generator.conf", ""),
        ("/etc/sysctl.d/60-cis.conf", "net.ipv4.ip_forward = 0"),
        ("/etc/sysctl.d/k8s.conf", "net.ipv4.ip_forward=1"),
        ("/etc/fstab", "#/swap.img none swap sw 0 0"),
        ("/proc/mounts", "overlay / overlay rw\n/dev/sda /var/lib xfs rw\ntmpfs /var/lib/et tmpfs rw"),
        ("/usr/lib/systemd/system/kubelet.service", "ExecStart=/usr/bin/kubelet"),
        ("/etc/systemd/system/kubelet.service.d/10-kubeadm.conf", "ExecStart=/usr/bin/kubelet $KUBELET_CONFIG_ARGS"),
    ] {
        host.write(path, text);
    }
    // The runtime uses a proxy, so its registry need not be directly reachable.
    let mut requirements =
        Requirements { image_repository: CLOSED.into(), etcd: vec![address.to_string()], ..in_cluster() };
    for (stage, at) in [(Stage::Later, "well.prod:6443"), (Stage::First, "127.0.0.1:6443"), (Stage::Waiting, CLOSED)] {
        endpoint(&mut requirements, stage, at);
        assert_eq!(host.preflight(&requirements).await.findings, [], "{stage:?}");
    }
}

#[tokio::test]
async fn preflight_warns_about_an_unreachable_registry_unless_containerd_has_a_mirror_for_it() {
    for (config_path, file, expected) in [
        ("", "certs.d/127.0.0.1:1", Some("config_path")),
        ("/etc/containerd/certs.d", "certs.d/docker.io", Some("host.proxy")),
        ("/etc/containerd/certs.d", "certs.d/127.0.0.1:1", None),
        ("/etc/containerd/mirrors", "mirrors/_default", None),
    ] {
        let (host, requirements) = (TestHost::new(), Requirements { image_repository: CLOSED.into(), ..in_cluster() });
        host.write(CONFIG, &format!("sandbox_image = 'local/pause:1'\n  config_path = \"{config_path}\""));
        host.write(&format!("/etc/containerd/{file}/hosts.toml"), "");
        let report = host.preflight(&requirements).await;
        match expected {
            Some(fix) => assert!(!found(&report, "Registry", &[fix]).fatal),
            None => assert_eq!(report.finding("Registry"), None, "{file}"),
        }
    }
}

#[tokio::test]
async fn directory_of_a_registry_hides_the_default_mirror() {
    let (host, requirements) = (TestHost::new(), Requirements { image_repository: CLOSED.into(), ..in_cluster() });
    host.write(CONFIG, "sandbox_image = 'local/pause:1'\n  config_path = \"/etc/containerd/certs.d\"");
    host.write("/etc/containerd/certs.d/_default/hosts.toml", "");
    host.write("/etc/containerd/certs.d/127.0.0.1:1/README", "");
    assert!(host.preflight(&requirements).await.finding("Registry").is_some());
}

#[tokio::test]
async fn unresolvable_endpoint_fails_preflight() {
    let (host, mut requirements) = (TestHost::new(), in_cluster());
    // The resolver rejects a name with an empty label without sending a query.
    endpoint(&mut requirements, Stage::First, "k8s..prod:6443");
    assert!(found(&host.preflight(&requirements).await, "Endpoint", &["k8s..prod:6443", "/etc/hosts"]).fatal);
    host.write("/etc/hosts", "192.0.2.10 k8s..prod");
    assert_eq!(host.preflight(&requirements).await.findings, []);
}

#[test]
fn hint_is_appended_to_the_original_failure_message() {
    for cause in Cause::VARIANTS {
        let message = hints::append_hint(*cause, &"x".repeat(MESSAGE_BYTES_MAX), 100);
        let (seen, to_do) = message.split_once(". Fix: ").unwrap();
        assert!(seen.len() > 1500 && to_do.len() > 20 && message.len() <= MESSAGE_BYTES_MAX - 100, "{cause}");
    }
    for (words, fix) in [
        ("failed to get sandbox image \"k/pause:3.8\": failed to pull image: i/o timeout", "sandbox_image"),
        ("failed to pull image: http: server gave HTTP response to HTTPS client", "host.registries"),
        ("failed to pull image: x509: certificate signed by unknown authority", "host.trustedCAs"),
        ("x509: certificate is valid for 10.96.0.1, 10.0.0.4, not 203.0.113.9", "certSANs"),
        ("x509: certificate has expired or is not yet valid: current time", "clocks"),
        ("dial tcp: lookup k8s.prod on 127.0.0.53:53: server misbehaving", "/etc/hosts"),
        ("net/http: TLS handshake timeout", "MTU"),
        ("inotify_add_watch /sys/fs/cgroup: no space left on device", "max_user_watches"),
        ("the Node did not become Ready in time; cni plugin not initialized", "network plugin"),
        // Every kubelet logs this until a network plugin is installed.
        ("wait-control-plane; log of kubelet: cni plugin not initialized", "endpoint"),
    ] {
        let message = hints::append_hint(Cause::ControlPlaneUnhealthy, words, 0);
        assert!(message.strip_prefix(words).unwrap().contains(fix), "{message}");
    }
}
