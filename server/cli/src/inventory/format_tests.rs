//! Tests with realistic inventories, both handwritten and exported from other tools.

use super::tests::named;
use super::*;

const MAC: &str = "mac=52:54:00:12:34:17";

/// Imports `text` and formats each node as `POOL/NAME TERM… ADDRESS`.
fn listed(text: &str) -> String {
    let spec = named(text).unwrap_or_else(|why| panic!("{text}: {why}"));
    let line = |(pool, node): (&Pool, &NamedNode)| {
        format!("{}/{} {} {}", pool.name, node.name, node.selector.terms().join(" "), node.address).trim().to_owned()
    };
    spec.named_nodes().map(line).collect::<Vec<_>>().join("; ").replace(MAC, "MAC")
}

#[test]
fn common_variations_of_the_inventory_format_are_accepted() {
    for (text, nodes) in [
        ("\u{feff}Name;Pool;MAC;Address\r\nn1;w;52-54-00-12-34-17;192.0.2.27\r\n", "w/n1 MAC 192.0.2.27"),
        (
            "name,status,mac_address,primary_ip4,serial\nn1,active,52:54:00:12:34:17,192.0.2.27/24,SN0017\n",
            "w/n1 serial=SN0017 MAC 192.0.2.27",
        ),
        ("name,mac,address\nn1,5254.0012.3417,192.0.2.27\n", "w/n1 MAC 192.0.2.27"),
        ("name,mac\nn1,525400123417\n", "w/n1 MAC"),
        ("name,mac,address\nn1,52:54:00:12:34:17,192.0.2.27/24\n", "w/n1 MAC 192.0.2.27"),
        (
            r#"{ "nodes": [ { "name": "n1", "pm_type": "ipmi", "pm_user": "root", "pm_password": "x",
                "pm_addr": "198.51.100.17", "mac": ["52:54:00:12:34:17"] } ] }"#,
            "w/n1 MAC",
        ),
        ("name\tmac\taddress\nn1\t52:54:00:12:34:17\t192.0.2.27\n", "w/n1 MAC 192.0.2.27"),
    ] {
        assert_eq!(listed(text), nodes, "{text}");
    }
}

#[test]
fn invalid_inventories_give_helpful_errors_without_leaking_secrets() {
    for (text, why) in [
        (
            "name,mac\nn1,52:54:00:12:34:17\nn2,52:54:00:12:34:17\n",
            "line 3: n2 has the same hardware identifiers as n1 in line 2",
        ),
        (
            "name,mac\r\nn1,52:54:00:12:34:17\r\n\r\nN1,52:54:00:12:34:19\r\n",
            "line 4: the name n1 is also used in line 2",
        ),
        ("Kiste;MAC;Ort\nn1;525400123417;r7\n", "rename one of these to \"name\": Kiste, MAC, Ort"),
        ("name,Karte,BMC MAC\nn1,525400123417,525400123418\n", "rename it accordingly: BMC MAC, Karte"),
        ("name;mac\nn1;5,254E+11\n", "line 2: column mac: a spreadsheet converted the value to the number"),
        ("name,serial\nn1,1.23457E+11\n", "format the column as text"),
        (
            "name,MAC Address\nn1,1122334455\n",
            "column MAC Address: \"1122334455\" is not a MAC address; use the format",
        ),
        ("name,mac,ip\nn1,525400123417,192.0.2\n", "column ip: \"192.0.2\" is not an IP address"),
        ("name,mac\nn1,525400123417,525400123418\n", "line 2: the row has more cells"),
        ("name,serial\nn1,To Be Filled By O.E.M.\n", "no hardware identifier for n1"),
        ("[workers]\nnode[01:20]\n", "ansible-inventory"),
        ("[workers]\n192.0.2.27\n", "a node needs a name"),
        (
            "{\"nodes\": [{\"pm_password\": \"canary\", \"mac\": [\"525400123417\"]}]}",
            "rename it to \"name\": pm_password",
        ),
        ("nodes:\n- name: n1\n  password: \"canary\n", "YAML at line"),
        ("n1,root,canary\n", "must name the columns"),
    ] {
        let message = named(text).unwrap_err();
        assert!(message.contains(why) && !message.contains("canary"), "{text}: {message}");
    }
    assert!(decode(b"PK\x03\x04").unwrap_err().contains("as CSV"));
    let notes = read("Hostname,Rack,MAC,Password\nn1,7,525400123417,canary\n").unwrap().notes;
    assert_eq!(notes, ["read: Hostname as name, MAC as mac, Rack as rack", "not read: Password"]);
}

/// Test cases: the tool, a sample of its output, and the expected nodes.
const TOOLS: [(&str, &str, &str); 17] = [
    (
        "NetBox, devices",
        "Name,Status,Role,Manufacturer,Type,IP Address,OOB IP,Serial number,Asset tag\n\
         N1,Active,Control plane,Dell,R640,192.0.2.27/24,198.51.100.7/24,SN1,A-1\n",
        "cp/n1 serial=SN1 192.0.2.27",
    ),
    (
        "NetBox, interfaces",
        "Name,Device,Enabled,MAC Address\neno1,n1,True,52:54:00:12:34:17\niDRAC,n1,True,52:54:00:12:34:99\n\
         eno2,n1,True,52:54:00:12:34:18\nbond0,n1,True,\n",
        "w/n1 MAC mac=52:54:00:12:34:18",
    ),
    (
        "NetBox, API",
        r#"{"count":1,"next":null,"results":[{"id":7,"name":"n1","serial":"SN1","asset_tag":null,"platform":{"name":"debian"},
            "role":{"slug":"server"},"primary_ip4":{"id":3,"address":"192.0.2.27/24"},"oob_ip":{"address":"198.51.100.7/24"}}]}"#,
        "w/n1 serial=SN1 192.0.2.27",
    ),
    (
        "Excel, with a title",
        "Rack 7: new servers;;;\n;;;\n#;Host name;iLO MAC;NIC 1 MAC;S/N\n1;N1;52:54:00:12:34:99;\"=\"\"525400123417\"\"\";n/a\n",
        "w/n1 MAC",
    ),
    (
        "TripleO",
        "nodes:\n- name: n1\n  pm_type: ipmi\n  ports:\n  - address: 52:54:00:12:34:17\n    physical_network: ctlplane\n",
        "w/n1 MAC",
    ),
    (
        "Bifrost",
        r#"{"n1":{"uuid":"00000000-0000-4000-8000-000000000017","driver":"ipmi","driver_info":{"ipmi_address":"198.51.100.7"},
            "nics":[{"mac":"52:54:00:12:34:17"}],"ipv4_address":"192.0.2.27"}}"#,
        "w/n1 MAC 192.0.2.27",
    ),
    (
        "MAAS",
        r#"[{"hostname":"n1","fqdn":"n1.maas","pool":{"name":"default"},"hardware_uuid":null,
            "boot_interface":{"name":"eno1","mac_address":"52:54:00:12:34:17"},"ip_addresses":["192.0.2.27","10.0.0.7"],
            "interface_set":[{"mac_address":"52:54:00:12:34:17"},{"mac_address":"06:1a:2b:3c:4d:5e"}],
            "hardware_info":{"system_vendor":"Dell Inc.","system_serial":"Unknown"}}]"#,
        "w/n1 MAC",
    ),
    (
        "Tinkerbell",
        "apiVersion: tinkerbell.org/v1alpha1\nkind: Hardware\nmetadata: {name: n1}\nspec:\n  interfaces:\n  - dhcp:\n      \
         mac: 52:54:00:12:34:17\n      ip: {address: 192.0.2.27, gateway: 192.0.2.1}\n",
        "w/n1 MAC 192.0.2.27",
    ),
    (
        "EKS Anywhere",
        "hostname,bmc_ip,bmc_username,bmc_password,mac,ip_address,netmask,gateway,nameservers,labels,disk\n\
         n1,198.51.100.7,root,x,52:54:00:12:34:17,192.0.2.27,255.255.255.0,192.0.2.1,192.0.2.2|192.0.2.3,type=cp,/dev/sda\n",
        "cp/n1 MAC 192.0.2.27",
    ),
    (
        "Metal3",
        "---\napiVersion: v1\nkind: Secret\nmetadata: {name: n1-bmc}\ndata: {password: eA==}\n---\n\
         apiVersion: metal3.io/v1alpha1\nkind: BareMetalHost\nmetadata: {name: n1}\n\
         spec: {online: true, bootMACAddress: '52:54:00:12:34:17', bmc: {address: 'ipmi://198.51.100.7'}}\n",
        "w/n1 MAC",
    ),
    (
        "OpenShift",
        "apiVersion: v1\nmetadata: {name: prod}\nplatform:\n  baremetal:\n    hosts:\n    \
         - {name: n1, role: master, bootMACAddress: '52:54:00:12:34:17'}\n",
        "cp/n1 MAC",
    ),
    (
        "Kubespray, INI",
        "[kube_control_plane]\nn1 ansible_host=203.0.113.7 ip=192.0.2.27 # etcd_member_name=etcd1\n\n[etcd:children]\n\
         kube_control_plane\n\n[kube_node]\nn2\n[all:vars]\nansible_user=root\n",
        "cp/n1 hostname=n1 192.0.2.27; w/n2 hostname=n2",
    ),
    (
        "Ansible, YAML",
        "all:\n  hosts:\n    n1: {mac_address: '52:54:00:12:34:17', ipmi_mac: '52:54:00:12:34:99'}\n  children:\n    \
         masters:\n      hosts:\n        n1:\n",
        "cp/n1 MAC",
    ),
    (
        "ansible-inventory --list",
        r#"{"_meta":{"hostvars":{"n1":{"mac":"52:54:00:12:34:17"}}},"all":{"children":["cp"]},"cp":{"hosts":["n1"]}}"#,
        "cp/n1 MAC",
    ),
    ("Warewulf", "nodes:\n  n1:\n    network devices:\n      default: {hwaddr: '52:54:00:12:34:17'}\n", "w/n1 MAC"),
    (
        "Foreman's hammer",
        "---|------|------------|------------------\nID | NAME | IP         | MAC\n---|------|------------|---\n\
         1  | n1   | 192.0.2.27 | 52:54:00:12:34:17\n",
        "w/n1 MAC 192.0.2.27",
    ),
    ("PowerShell", "#TYPE Selected.Row\n\"Name\",\"MacAddress\"\n\"n1\",\"52-54-00-12-34-17\"\n", "w/n1 MAC"),
];

#[test]
fn inventories_exported_by_other_tools_are_parsed() {
    for (tool, text, nodes) in TOOLS {
        assert_eq!(listed(text), nodes, "{tool}");
    }
}

#[test]
fn mac_addresses_in_any_common_notation_are_parsed_from_any_csv_dialect() {
    let forms = [
        "52:54:00:12:34:17",
        "52-54-00-12-34-17",
        "5254.0012.3417",
        "5254-0012-3417",
        "525400-123417",
        "525400123417",
        "52 54 00 12 34 17",
        "52:54:0:12:34:17",
        "01-52-54-00-12-34-17",
        "0x525400123417",
        "'525400123417",
        "\u{a0}52:54:00:12:34:17\u{a0}",
    ];
    let encodings: [fn(&str) -> Vec<u8>; 4] = [
        |text| text.into(),
        |text| text.chars().map(|letter| u8::try_from(letter).unwrap()).collect(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for (mac, between) in forms.iter().flat_map(|mac| [",", ";", "\t", "|"].map(|between| (mac, between))) {
        for (end, encode) in ["\n", "\r\n", "\r"].iter().flat_map(|end| encodings.map(|encode| (end, encode))) {
            let text = format!("Name{between}Größe{between}MAC{end}n1{between}groß{between}{mac}{end}");
            assert_eq!(listed(&decode(&encode(&text)).unwrap()), "w/n1 MAC", "{text:?}");
        }
    }
}
