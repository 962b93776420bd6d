//! Regression tests with realistic data centre network setups, modelled as fake `/sys/class/net`
//! directories.

use muster_model::{Facts, Selector};

use super::*;

const ONE: &str = "fc:15:b4:00:00:01";
const TWO: &str = "fc:15:b4:00:00:02";

/// Returns the MAC addresses reported for a fake `/sys/class/net`. Each line of `interfaces` has a
/// name, an address, and then any of `FILE`, `FILE=TEXT` and `driver:NAME`.
fn reported_macs(interfaces: &str, boot_mac: &str) -> Vec<String> {
    let net = tempfile::tempdir().unwrap();
    for line in interfaces.replace("ONE", ONE).replace("TWO", TWO).lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        let write_file = |file: &str, text: &str| {
            let path = net.path().join(words[0]).join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{text}\n")).unwrap();
        };
        write_file("address", words[1]);
        for word in &words[2..] {
            if let Some(driver) = word.strip_prefix("driver:") {
                write_file("device/uevent", "");
                let link = net.path().join(words[0]).join("device/driver");
                std::os::unix::fs::symlink(format!("../../drivers/{driver}"), link).unwrap();
            } else {
                let (file, text) = word.split_once('=').unwrap_or((word, ""));
                write_file(file, text);
            }
        }
    }
    macs(net.path(), boot_mac, &BTreeMap::new())
}

#[test]
fn physical_network_interfaces_are_reported_but_sriov_virtual_functions_are_not() {
    let boot = |seed: u8, port: &str, function: &str| {
        let line = |n| {
            format!(
                "{}\n",
                function.replace("NUMBER", &format!("{n}")).replace("MAC", &format!("02:{seed:02x}:00:01:02:{n:02x}"))
            )
        };
        reported_macs(&format!("eno1 ONE {port}\nens1f0 TWO {port}\n{}", (0..180).map(line).collect::<String>()), "")
    };
    for (port, function) in [("driver:ice", "ethNUMBER MAC driver:iavf device/physfn"), ("", "ens1f0vNUMBER MAC")] {
        let macs = boot(1, port, function);
        assert_eq!(macs, [ONE, TWO]);
        assert_eq!(boot(2, port, function), macs, "after a reboot");
        assert!(Facts { macs, ..Facts::default() }.fit(&Selector::from_terms(&[format!("mac={TWO}")]).unwrap()));
    }
    let macs = boot(1, "", "netNUMBER MAC");
    assert!(
        macs.len() == LIST_MAX && macs.ends_with(&[ONE.into(), TWO.into()]),
        "unidentifiable interfaces must not displace physical ports: {macs:?}"
    );
}

#[test]
fn mac_addresses_are_ignored_if_they_may_change_or_be_shared_with_other_machines() {
    for other in [
        "lo 00:00:00:00:00:00",
        "docker0 02:42:00:00:00:01",
        "veth12ab34c 02:42:00:00:00:02",
        "cni0 02:42:00:00:00:03",
        "macvtap0 52:54:00:12:34:17",
        "guest7 52:54:00:12:34:17 lower_eno1",
        "br0 aa:00:00:00:00:01 uevent=DEVTYPE=bridge",
        "bond0 aa:00:00:00:00:01 uevent=DEVTYPE=bond",
        "vrrp.51 00:00:5e:00:01:33 lower_eno1",
        "vusb0 06:1a:2b:3c:4d:5e",
        "enp0s20f0u1u6 0a:94:ef:00:00:01 driver:cdc_ether",
        "usb0 3c:ec:ef:00:00:01 driver:rndis_host",
        "enxb03af2b6059f b0:3a:f2:b6:05:9f driver:cdc_ether",
        "wwan0 02:80:37:ec:02:00 driver:qmi_wwan",
        "eth1 aa:00:00:00:00:01 driver:stmmac addr_assign_type=1",
        "eth7 aa:00:00:00:00:01 driver:mlx5_core phys_port_name=pf0vf3",
        "sit0 00:00:00:01",
    ] {
        for port in ["eno1 ONE driver:igb", "eth0 ONE"].into_iter().take(if other.contains("driver") { 1 } else { 2 }) {
            assert_eq!(reported_macs(&format!("{port}\n{other}"), ""), [ONE], "{port} and {other}");
        }
    }
}

#[test]
fn every_kind_of_physical_network_interface_is_reported() {
    let guid = "00:02:c9:03:00:31:78:f2";
    let infiniband = format!("ib0 80:00:02:08:fe:80:00:00:00:00:00:00:{guid} driver:mlx5_core");
    for (interfaces, boot_mac, macs) in [
        ("eth0 FC:15:B4:00:00:02\nens1 ONE", "", &[ONE, TWO][..]),
        ("bond0 ONE\neno1 ONE bonding_slave/perm_hwaddr=ONE\neno2 ONE bonding_slave/perm_hwaddr=TWO", "", &[ONE, TWO]),
        ("eno1 ONE driver:igb\nenx1 TWO driver:cdc_ncm", "", &[ONE, TWO]),
        (
            "ens1f0np0 ONE driver:mlx5_core phys_port_name=p0\nwlan0 TWO driver:iwlwifi uevent=DEVTYPE=wlan",
            "",
            &[ONE, TWO],
        ),
        ("eth0 ONE driver:hv_netvsc\nenP1s1 ONE driver:mlx5_core", "", &[ONE]),
        ("eno1 ONE driver:igb\nens1f0v1 TWO device/physfn", TWO, &[ONE, TWO]),
        ("eth0 aa:00:00:00:00:01 driver:stmmac addr_assign_type=1", "", &["aa:00:00:00:00:01"]),
        (&infiniband, "", &[guid]),
    ] {
        assert_eq!(reported_macs(interfaces, boot_mac), macs, "{interfaces}");
    }
    let facts = Facts { macs: reported_macs(&infiniband, ""), ..Facts::default() };
    let other_boot = format!("mac=00:00:10:49:FE:80:00:00:00:00:00:00:{guid}");
    assert!(facts.fit(&Selector::from_terms(&[other_boot]).unwrap()));
}
