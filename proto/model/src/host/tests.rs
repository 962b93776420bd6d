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

/// Checks that `network` has one fault, at `field`, whose text has the field's last key and `advice`.
fn check_refused(network: &Value, field: &str, advice: &str) {
    let faults = of_cluster(&json!({ "network": network })).faults();
    let fields: Vec<&str> = faults.iter().map(|fault| fault.field.as_str()).collect();
    assert_eq!(fields, [format!("spec.host.network{field}")], "{network}");
    let (key, problem) = (fields[0].rsplit('.').next().unwrap(), &faults[0].problem);
    assert!(problem.contains(&format!("{key}` ")) && problem.contains(advice), "{network}: {problem}");
}

fn mk_port(device: Value) -> Value {
    json!({ "ethernets": { "a": device } })
}

#[test]
fn unsupported_keys_and_values_are_refused_with_their_key_and_advice() {
    for (network, field, advice) in [
        (json!([]), "", "a map"),
        (json!({ "network": {} }), ".network", "below that key"),
        (json!({ "wifis": {} }), ".wifis", "machine's own netplan files"),
        (json!({ "version": 1 }), ".version", "must be 2"),
        (json!({ "renderer": "NetworkManager" }), ".renderer", "must be networkd"),
        (json!({ "ethernets": { "a-name-of-16-bytes": {} } }), ".ethernets.a-name-of-16-bytes", "at most 15"),
    ] {
        check_refused(&network, field, advice);
    }
    for (device, field, advice) in [
        (json!({ "auth": { "password": "secret" } }), "auth", "802.1X"),
        (json!({ "link": "b" }), "link", "SR-IOV"),
        (json!({ "openvswitch": {} }), "openvswitch", "Open vSwitch"),
        (json!({ "adresses": [] }), "adresses", " addresses, "),
        (json!({ "gateway4": "2001:db8::1" }), "gateway4", "an IPv4 address"),
        (json!({ "gateway6": "192.0.2.1" }), "gateway6", "an IPv6 address"),
        (json!({ "macaddress": "01:00:5e:00:00:01" }), "macaddress", "no multicast"),
        (json!({ "match": { "macaddress": "52:54:00:12:34:+6" } }), "match.macaddress", "in quotes"),
        (json!({ "match": { "driver": "ice\n[Network]" } }), "match.driver", "one driver"),
        (json!({ "addresses": ["192.0.2.1"] }), "addresses[0]", "prefix length"),
        (json!({ "addresses": ["192.0.2.1/33"] }), "addresses[0]", "prefix length"),
        (json!({ "addresses": ["{name}/24"] }), "addresses[0]", "prefix length"),
        (json!({ "routes": [{ "to": "10.0.0.0/8", "via": null }] }), "routes[0].via", "an IP address"),
        (json!({ "routing-policy": [{ "to": "default" }] }), "routing-policy[0].to", "0.0.0.0/0"),
        (json!({ "nameservers": { "search": ["a b"] } }), "nameservers.search[0]", "a domain"),
        (json!({ "mtu": 100 }), "mtu", "from 1280"),
    ] {
        check_refused(&mk_port(device), &format!(".ethernets.a.{field}"), advice);
    }
}

#[test]
fn keys_of_a_port_that_do_not_fit_together_are_refused() {
    let route = |entry: Value| json!({ "routes": [entry] });
    let rule = |entry: Value| json!({ "routing-policy": [entry] });
    let dhcp = |overrides: Value| json!({ "dhcp4": true, "dhcp6": true, "dhcp4-overrides": overrides });
    let rules = json!([{ "from": "192.0.2.1", "priority": 1 }, { "from": "192.0.2.2" }]);
    for (device, field, advice) in [
        (json!({ "match": {} }), "match", "set macaddress"),
        (json!({ "set-name": "a" }), "set-name", "by macaddress or driver"),
        (json!({ "set-name": "lan0", "match": { "name": "eno1" } }), "set-name", "not by name"),
        (route(json!({ "via": "192.0.2.1" })), "routes[0]", "needs `to`"),
        (route(json!({ "to": "default" })), "routes[0]", "0.0.0.0/0"),
        (route(json!({ "to": "10.0.0.0/8", "scope": "global" })), "routes[0]", "needs `via`"),
        (route(json!({ "to": "10.0.0.0/8", "via": "2001:db8::1" })), "routes[0]", "mixes IPv4 and IPv6"),
        (rule(json!({ "table": 100 })), "routing-policy[0]", "needs `from` or `to`"),
        (rule(json!({ "from": "192.0.2.1", "to": "::/0" })), "routing-policy[0]", "mixes IPv4 and IPv6"),
        (json!({ "routing-policy": rules }), "routing-policy[1]", "needs a `priority`"),
        (dhcp(json!({ "use-dns": false })), "dhcp6-overrides.use-dns", "the same in dhcp4-overrides"),
        (dhcp(json!({ "route-metric": 100 })), "dhcp6-overrides.route-metric", "the same in dhcp4-overrides"),
    ] {
        check_refused(&mk_port(device), &format!(".ethernets.a.{field}"), advice);
    }
}

#[test]
fn devices_that_do_not_fit_together_are_refused() {
    let bond = |port: &str, parameters: Value| json!({ "ethernets": { "a": {} }, "bonds": { "b": { "interfaces": [port], "parameters": parameters } } });
    let with = |path: [&str; 2], device: Value| {
        let mut network = bond("a", json!({ "mode": "802.3ad" }));
        network[path[0]][path[1]] = device;
        network
    };
    let bridge = |device: Value| with(["bridges", "br0"], device);
    let mut cycle = bridge(json!({ "interfaces": ["v"] }));
    cycle["vlans"]["v"] = json!({ "id": 2, "link": "br0" });
    let rules = json!({ "routing-policy": [{ "from": "192.0.2.1", "table": 100, "priority": 100 }] });
    let renamed = json!({ "match": { "driver": "ice" }, "set-name": "b" });
    let spellings = json!({ "mode": "802.3ad", "gratuitous-arp": 1, "gratuitious-arp": 2 });
    for (network, field, advice) in [
        (json!({ "ethernets": { "a": rules, "b": rules } }), "ethernets.b.routing-policy[0]", "no other rule has"),
        (bond("c", json!({ "mode": "802.3ad" })), "bonds.b.interfaces", "devices of ethernets"),
        (bond("a", Value::Null), "bonds.b.parameters.mode", "use active-backup"),
        (bond("a", json!({ "mode": "active-backup", "primary": "c" })), "bonds.b.parameters.primary", "one of"),
        (bond("a", json!({ "mode": "802.3ad", "arp-interval": 500 })), "bonds.b.parameters.arp-ip-targets", "required"),
        (bond("a", spellings), "bonds.b.parameters.gratuitious-arp", "remove it"),
        (json!({ "vlans": { "v": { "id": 2, "link": "a" } } }), "vlans.v.link", "a device of ethernets"),
        (with(["ethernets", "a"], json!({ "macaddress": "52:54:00:12:34:56" })), "ethernets.a.macaddress", "the bond"),
        (with(["ethernets", "a"], renamed), "ethernets.a.set-name", "another device"),
        (bridge(json!({ "interfaces": ["c"] })), "bridges.br0.interfaces", "devices of ethernets"),
        (bridge(json!({ "interfaces": ["a"] })), "bridges.br0.interfaces", "already in a bond"),
        (bridge(json!({ "parameters": { "forward-delay": 0 } })), "bridges.br0.parameters.forward-delay", "stp: false"),
        (cycle, "bridges.br0.interfaces", "a VLAN of a bridge"),
    ] {
        check_refused(&network, &format!(".{field}"), advice);
    }
}

#[test]
fn a_route_must_be_of_the_family_of_each_nodes_address() {
    let route = json!({ "to": "default", "via": "192.0.2.1", "from": "{address}" });
    let mut spec = mk_spec(&json!({}), &json!({ "network": mk_port(json!({ "routes": [route] })) }), &json!({}));
    spec.pools[0].nodes[0].address = "192.0.2.7".into();
    assert_eq!(spec.faults(), []);
    spec.pools[0].nodes[0].address = "2001:db8::7".into();
    let fields: Vec<String> = spec.faults().into_iter().map(|fault| fault.field).collect();
    assert_eq!(fields, ["spec.pools[0].host.network.ethernets.a.routes[0]"]);
}

#[test]
fn the_files_of_installers_are_accepted() {
    let network = json!({
        "version": 2,
        "ethernets": {
            "eno1": { "match": { "macaddress": "52:54:00:12:34:56" }, "set-name": "eno1", "mtu": 9000 },
            "eno2": { "macaddress": "52:54:00:12:34:57", "generic-receive-offload": false, "renderer": "networkd",
                "dhcp4": true, "dhcp6": true, "dhcp4-overrides": { "use-dns": true, "use-domains": "route" },
                "dhcp6-overrides": { "use-domains": "route" } },
            "ib": { "match": { "macaddress": (["0a"; 20].join(":")) }, "infiniband-mode": "connected" },
        },
        "bonds": { "bond0": { "interfaces": ["eno1"], "parameters": { "mode": "802.3ad", "gratuitious-arp": 3 } } },
        "vlans": { "bond0.20": { "id": 20, "link": "bond0" }, "br0.30": { "id": 30, "link": "br0" } },
        "bridges": {
            "br0": { "interfaces": ["bond0"], "parameters": { "stp": false, "forward-delay": 0 },
                "addresses": ["192.0.2.7/24"], "gateway4": "192.0.2.1", "gateway6": "2001:db8::1" },
            "br20": { "interfaces": ["bond0.20"], "routing-policy": [{ "from": "198.51.100.0/24", "table": 20 }] },
            "isolated": {},
        },
    });
    assert_eq!(of_cluster(&json!({ "network": network })).faults(), []);
}

#[test]
fn gateways_become_routes_and_rules_without_priorities_are_numbered() {
    let (route, rule) = (json!({ "to": "10.0.0.0/8", "via": "192.0.2.9" }), json!({ "to": "10.0.0.0/8" }));
    let numbered = |priority: u32| json!({ "to": "10.0.0.0/8", "priority": priority });
    let default = |via: &str| json!({ "to": "default", "via": via });
    let pasted = json!({
        "ethernets": { "a": { "gateway4": "192.0.2.1", "routes": [route], "routing-policy": [rule, rule] } },
        "bridges": { "br0": { "gateway6": "2001:db8::1", "routing-policy": [rule] } },
    });
    let expected = json!({
        "ethernets": {
            "a": { "routes": [route, default("192.0.2.1")], "routing-policy": [numbered(10_000), numbered(10_001)] },
        },
        "bridges": { "br0": { "routes": [default("2001:db8::1")], "routing-policy": [numbered(10_002)] } },
    });
    assert_eq!(network::normalise(&pasted), expected);
    for unchanged in [Value::Null, mk_port(json!({ "routing-policy": [numbered(7)] }))] {
        assert_eq!(network::normalise(&unchanged), unchanged);
    }
}
