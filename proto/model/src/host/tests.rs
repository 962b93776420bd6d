use super::*;

const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA ann";

fn mk_spec(cluster: &Value, pool: &Value, node: &Value) -> ClusterSpec {
    let spec = json!({
        "name": "prod",
        "kubernetes": { "endpoint": "api.example.org:6443", "podSubnet": "10.244.0.0/16,fd00::/56" },
        "host": cluster,
        "pools": [
            { "name": "gpu", "role": "worker", "host": pool, "nodes": [{ "name": "gpu-1", "host": node }] },
            { "name": "plain", "role": "worker" },
        ],
    });
    ClusterSpec::from_json(&spec.to_string()).unwrap()
}

fn of_cluster(host: &Value) -> ClusterSpec {
    mk_spec(host, &json!({}), &json!({}))
}

#[test]
fn pools_and_nodes_add_to_lists_and_replace_single_values() {
    let spec = mk_spec(
        &json!({
            "registries": [{ "name": "a.org", "ca": "a.pem" }, { "name": "b.org", "ca": "b.pem" }],
            "timeServers": ["a"], "packages": ["jq"], "sysctls": { "vm.a": 1, "vm.b": 2 },
        }),
        &json!({ "registries": [{ "name": "a.org", "mirrors": ["https://m"] }], "packages": ["jq", "nvme-cli"], "sysctls": { "vm.a": null } }),
        &json!({ "timeServers": ["b"], "sshKeys": [KEY], "sysctls": { "vm.b": "3 4" } }),
    );
    assert_eq!(spec.faults(), []);
    let settings = Settings::from_spec(&spec, |_| 0);
    let expected = json!({
        "registries": [{ "name": "a.org", "mirrors": ["https://m"] }, { "name": "b.org", "ca": "b.pem" }],
        "timeServers": ["b"], "sshKeys": [KEY], "packages": ["jq", "nvme-cli"], "sysctls": { "vm.b": "3 4" },
    });
    assert_eq!(json!(settings.for_host("gpu", "gpu-1", &[])), expected);
    assert_eq!(settings.for_host("plain", "plain-1", &[]), *spec.host);
}

#[test]
fn proxy_is_bypassed_for_the_cluster_and_its_machines() {
    let spec = of_cluster(&json!({ "proxy": { "url": "http://proxy:3128", "noProxy": [".corp"] } }));
    let settings = Settings::from_spec(&spec, |_| 0).for_host("plain", "a", &["192.0.2.2".to_owned()]);
    assert_eq!(
        settings.proxy.as_ref().unwrap().no_proxy.join(","),
        ".cluster.local,.corp,.svc,10.244.0.0/16,10.96.0.0/12,127.0.0.1,192.0.2.2,::1,api.example.org,fd00::/56,localhost"
    );
    let mut faults = crate::check::Faults::default();
    settings.check("host", &mut faults);
    assert_eq!(faults.0, [], "the agent accepts the computed list");
}

#[test]
fn proxy_exception_with_a_port_is_refused_with_what_to_write() {
    for (entry, host) in [("a.org:5000", "a.org"), (".a.org:80", ".a.org"), ("[fd00::1]:443", "fd00::1")] {
        let faults = |entry| of_cluster(&json!({ "proxy": { "url": "http://p", "noProxy": [entry] } })).faults();
        let [fault] = &faults(entry)[..] else { panic!("{entry}") };
        assert!(fault.field.ends_with("noProxy[0]") && fault.problem.ends_with(&format!("write {host}")), "{fault}");
        assert_eq!(faults(host), []);
    }
}

#[test]
fn digest_follows_the_content_of_files_but_not_their_names() {
    let digest = |path: &str, hash| {
        let spec = of_cluster(&json!({ "registries": [{ "name": "a.org", "username": "u", "passwordFile": path }] }));
        Settings::from_spec(&spec, |key| if key == format!("host:{path}") { hash } else { 0 }).host_digest("gpu", "a")
    };
    assert_eq!(digest("one", 1), digest("other", 1));
    assert_ne!(digest("one", 1), digest("one", 2));
    let only_pool = Settings::from_spec(&mk_spec(&json!({}), &json!({ "packages": ["jq"] }), &json!({})), |_| 0);
    assert_eq!([only_pool.host_digest("plain", "a").len(), only_pool.host_digest("gpu", "a").len()], [0, 16]);
}

#[test]
fn invalid_settings_are_refused_with_their_path() {
    let registry = |more: Value| {
        let mut all = json!({ "name": "a.org" });
        all.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        json!({ "registries": [all] })
    };
    for (host, field) in [
        (registry(json!({ "name": "../a.org" })), "registries[0].name"),
        (registry(json!({ "name": "https://a.org" })), "registries[0].name"),
        (registry(json!({ "name": "library" })), "registries[0].name"),
        (registry(json!({ "mirrors": ["m.org"] })), "registries[0].mirrors[0]"),
        (registry(json!({ "mirrors": ["https://ann@m.org"] })), "registries[0].mirrors[0]"),
        (registry(json!({ "mirrors": ["https://m.org", "https://m.org/"] })), "registries[0].mirrors"),
        (
            registry(json!({ "mirrors": ["http://a.org"], "username": "a", "passwordFile": "p" })),
            "registries[0].mirrors",
        ),
        (registry(json!({ "username": "ann" })), "registries[0].passwordFile"),
        (registry(json!({ "username": "a:b", "passwordFile": "p" })), "registries[0].username"),
        (registry(json!({ "ca": "-----BEGIN CERTIFICATE-----\nMI" })), "registries[0].ca"),
        (json!({ "proxy": { "url": "proxy:3128" } }), "proxy.url"),
        (json!({ "proxy": { "url": "http://p", "noProxy": ["a b"] } }), "proxy.noProxy[0]"),
        (json!({ "trustedCAs": ["https://a.org/ca.pem"] }), "trustedCAs[0]"),
        (json!({ "timeServers": ["a iburst"] }), "timeServers[0]"),
        (json!({ "sshKeys": [format!("no-pty {KEY}")] }), "sshKeys[0]"),
        (json!({ "sshKeys": [format!("{KEY}\n{KEY}")] }), "sshKeys[0]"),
        (json!({ "sysctls": { "vm/../a": 1 } }), "sysctls.vm/../a"),
        (json!({ "sysctls": { "net.ipv4/a": 1 } }), "sysctls.net.ipv4/a"),
        (json!({ "sysctls": { "kernel/core_pattern": "core" } }), "sysctls.kernel/core_pattern"),
        (json!({ "sysctls": { "net.ipv4.ip_forward": 0 } }), "sysctls.net.ipv4.ip_forward"),
        (json!({ "sysctls": { "vm.a": true } }), "sysctls.vm.a"),
        (json!({ "kernelModules": ["a b=1"] }), "kernelModules[0]"),
        (json!({ "packages": ["jq-"] }), "packages[0]"),
        (json!({ "packages": ["--yes"] }), "packages[0]"),
        (json!({ "packages": ["kubelet"] }), "packages[0]"),
    ] {
        let faults = mk_spec(&json!({}), &json!({}), &host).faults();
        assert_eq!(faults.first().map(|it| &it.field), Some(&format!("spec.pools[0].nodes[0].host.{field}")), "{host}");
    }
    let valid = json!({
        "registries": [{ "name": "[2001:db8::1]:5000", "mirrors": ["http://192.0.2.1:5000", "https://m.org/v2/cache"] }],
        "sysctls": { "net/ipv4/conf/eth0.10/rp_filter": 2, "kernel.perf_event_paranoid": -1 },
        "packages": ["g++"],
    });
    assert_eq!(of_cluster(&valid).faults(), []);
}

#[test]
fn files_must_hold_what_their_field_expects() {
    let pem = "-----BEGIN CERTIFICATE-----\r\nMIIB\r\nAA==\r\n-----END CERTIFICATE-----\r\n";
    assert_eq!(certificates(&format!("# Root\n{pem}{pem}")), [pem.replace('\r', ""), pem.replace('\r', "")]);
    for bad in [String::new(), pem[..36].to_owned(), format!("{pem}{}", pem.replace("CERTIFICATE", "PRIVATE KEY"))] {
        assert!(SourceKind::Certificates.check(&bad).is_err(), "{bad}");
    }
    assert_eq!(["a b\r\n", "\n", "a\nb"].map(|it| SourceKind::Password.check(it).is_ok()), [true, false, false]);
}

fn mk_bonded() -> Value {
    json!({ "network": {
        "ethernets": { "uplinks": { "match": { "driver": "ice" } } },
        "bonds": { "bond0": { "interfaces": ["uplinks"], "parameters": { "mode": "802.3ad" }, "mtu": 9000 } },
        "vlans": { "vlan20": { "id": 20, "link": "bond0", "addresses": ["{address}/24", "{address6}/64"] } },
    } })
}

#[test]
fn a_node_gets_the_merged_network_with_its_addresses() {
    let own = json!({ "network": {
        "ethernets": { "uplinks": null, "a": { "match": { "macaddress": "52:54:00:12:34:18" } } },
        "bonds": { "bond0": { "interfaces": ["a"], "mtu": null } },
    } });
    let mut spec = mk_spec(&json!({}), &mk_bonded(), &own);
    spec.pools[0].nodes[0].address = "2001:db8::7,192.0.2.7".into();
    assert_eq!(spec.faults(), []);
    let settings = Settings::from_spec(&spec, |_| 0);
    let expected = json!({
        "ethernets": { "a": { "match": { "macaddress": "52:54:00:12:34:18" } } },
        "bonds": { "bond0": { "interfaces": ["a"], "parameters": { "mode": "802.3ad" } } },
        "vlans": { "vlan20": { "id": 20, "link": "bond0", "addresses": ["192.0.2.7/24", "2001:db8::7/64"] } },
    });
    assert_eq!(settings.for_host("gpu", "gpu-1", &[]).network, expected);
    assert_eq!(settings.for_host("plain", "a", &[]).before_os_install().1, "");
    spec.pools[0].nodes[0].address = "2001:db8::7,192.0.2.8".into();
    assert_ne!(Settings::from_spec(&spec, |_| 0).host_digest("gpu", "gpu-1"), settings.host_digest("gpu", "gpu-1"));
    spec.pools[0].nodes[0].address = "192.0.2.8".into();
    let faults: Vec<String> = spec.faults().iter().map(ToString::to_string).collect();
    assert_eq!(faults, ["spec.pools[0].nodes[0].address: must have an address for {address6} in host.network"]);
}

#[test]
fn invalid_networks_are_refused_with_their_path() {
    let port = |device: Value| json!({ "ethernets": { "a": device } });
    let bond = |port: &str, parameters: Value| json!({ "ethernets": { "a": {} }, "bonds": { "b": { "interfaces": [port], "parameters": parameters } } });
    let rules = json!({ "routing-policy": [{ "from": "192.0.2.1", "table": 100, "priority": 100 }] });
    for (network, field) in [
        (json!([]), ""),
        (json!({ "wifis": {} }), ".wifis"),
        (json!({ "renderer": "NetworkManager" }), ".renderer"),
        (json!({ "ethernets": { "a-name-of-16-bytes": {} } }), ".ethernets.a-name-of-16-bytes"),
        (port(json!({ "auth": { "password": "secret" } })), ".ethernets.a.auth"),
        (port(json!({ "openvswitch": {} })), ".ethernets.a.openvswitch"),
        (port(json!({ "gateway4": "192.0.2.1" })), ".ethernets.a.gateway4"),
        (port(json!({ "match": {} })), ".ethernets.a.match"),
        (port(json!({ "match": { "driver": "ice\n[Network]" } })), ".ethernets.a.match.driver"),
        (port(json!({ "addresses": ["192.0.2.1"] })), ".ethernets.a.addresses[0]"),
        (port(json!({ "addresses": ["192.0.2.1/33"] })), ".ethernets.a.addresses[0]"),
        (port(json!({ "addresses": ["{name}/24"] })), ".ethernets.a.addresses[0]"),
        (port(json!({ "routes": [{ "to": "default", "via": null }] })), ".ethernets.a.routes[0].via"),
        (port(json!({ "routes": [{ "via": "192.0.2.1" }] })), ".ethernets.a.routes"),
        (port(json!({ "nameservers": { "search": ["a b"] } })), ".ethernets.a.nameservers.search[0]"),
        (port(json!({ "mtu": 100 })), ".ethernets.a.mtu"),
        (port(json!({ "routing-policy": [{ "from": "192.0.2.1", "table": 100 }] })), ".ethernets.a.routing-policy"),
        (json!({ "ethernets": { "a": rules, "b": rules } }), ".ethernets.b.routing-policy"),
        (bond("c", json!({ "mode": "802.3ad" })), ".bonds.b.interfaces"),
        (bond("a", Value::Null), ".bonds.b.parameters.mode"),
        (bond("a", json!({ "mode": "active-backup", "primary": "c" })), ".bonds.b.parameters.primary"),
        (bond("a", json!({ "mode": "active-backup", "arp-interval": 500 })), ".bonds.b.parameters.arp-ip-targets"),
        (json!({ "vlans": { "v": { "id": 2, "link": "a" } } }), ".vlans.v.link"),
    ] {
        let faults = of_cluster(&json!({ "network": network })).faults();
        let fields: Vec<&str> = faults.iter().map(|fault| fault.field.as_str()).collect();
        assert_eq!(fields, [format!("spec.host.network{field}")], "{network}");
    }
}
