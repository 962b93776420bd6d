//! Changes bridges and their ports.
//!
//! An existing bridge is changed in place, because a new one would lack the ports of Pods and virtual machines.

use std::collections::BTreeMap;

use muster_model::host::network::{devices, items};
use serde_json::Value;

use super::Trial;
use super::links::{self, Link};
use crate::host::Host;

/// The name of the parameter that turns STP on.
const STP: &str = "stp_state";

/// A numeric parameter of a bridge.
struct Parameter {
    /// Its key in netplan.
    key: &'static str,
    /// Its name in sysfs and for `ip link`.
    name: &'static str,
    /// The kernel's default, in netplan's unit.
    default: u64,
    /// How many of the kernel's units make one of netplan's.
    scale: u64,
}

const PARAMETERS: [Parameter; 5] = [
    Parameter { key: "forward-delay", name: "forward_delay", default: 15, scale: 100 },
    Parameter { key: "hello-time", name: "hello_time", default: 2, scale: 100 },
    Parameter { key: "max-age", name: "max_age", default: 20, scale: 100 },
    Parameter { key: "ageing-time", name: "ageing_time", default: 300, scale: 100 },
    Parameter { key: "priority", name: "priority", default: 32768, scale: 1 },
];

/// The parameters of a bridge, by the kernel's names and in its units.
type Parameters = BTreeMap<&'static str, u64>;

/// The parameters of the bridges that stay in a trial, by their names.
#[derive(Default)]
pub(super) struct Bridges(BTreeMap<String, Parameters>);

/// Returns the parameters that a boot with this `device` of the settings gives a bridge.
fn parameters_of(device: &Value) -> Parameters {
    let listed = &device["parameters"];
    let numbers = PARAMETERS.iter().map(|it| (it.name, listed[it.key].as_u64().unwrap_or(it.default) * it.scale));
    // netplan turns STP on for a bridge that has `parameters`.
    numbers.chain([(STP, u64::from(listed.is_object() && listed["stp"] != false))]).collect()
}

/// Returns the commands that change the parameters of `bridge`.
fn change(bridge: &str, from: &Parameters, to: &Parameters) -> Vec<String> {
    let mut changed: Vec<_> = to.iter().filter(|(name, value)| from.get(*name) != Some(*value)).collect();
    // The kernel refuses a short forward delay while STP is on.
    changed.sort_by_key(|(name, value)| (**name, **value) != (STP, 0));
    changed.iter().map(|(name, value)| format!("ip link set dev {bridge} type bridge {name} {value}")).collect()
}

/// Returns the bridge of `settings` that lists `link`.
fn bridge_of<'a>(link: &Link, settings: &'a Value) -> Option<&'a String> {
    let (id, _) = link.entry_in(settings)?;
    let mut bridges = devices(settings, "bridges");
    bridges.find(|(_, bridge)| items(&bridge["interfaces"]).any(|port| port == id)).map(|(name, _)| name)
}

impl Bridges {
    /// Reads the parameters of the bridges that the change from `old` to `new` can keep.
    pub(super) fn read(host: &dyn Host, links: &[Link], old: &Value, new: &Value) -> Self {
        let can_stay = |link: &&Link| {
            let (before, after) = (&old["bridges"][&link.name], &new["bridges"][&link.name]);
            // Only a bridge that never had an MTU of its own follows that of its ports.
            after.is_object() && (before["mtu"].is_null() || after["mtu"].is_number())
        };
        let read = |link: &Link| {
            let value =
                |name| Some((name, links::attribute(host, &link.name, &format!("bridge/{name}")).parse().ok()?));
            (link.name.clone(), PARAMETERS.iter().map(|it| it.name).chain([STP]).filter_map(value).collect())
        };
        Self(links.iter().filter(can_stay).map(read).collect())
    }

    /// Checks whether the trial changes the device with this name in place.
    pub(super) fn keeps(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Makes the `trial` change what systemd-networkd would leave of a bridge or its port, and restore it at its end.
    pub(super) fn plan(&self, link: &Link, old: &Value, new: &Value, trial: &mut Trial) {
        let name = &link.name;
        if let Some(present) = self.0.get(name) {
            let device = &new["bridges"][name];
            let wanted = parameters_of(device);
            trial.begin.commands.extend(change(name, present, &wanted).into_iter().map(|it| it + " || status=1"));
            trial.end.commands.extend(change(name, &wanted, present));
            trial.end.commands.push(format!("ip link set dev {name} address {}", link.mac));
            if device["mtu"].is_number() {
                trial.end.commands.push(format!("ip link set dev {name} mtu {}", link.mtu));
            }
        }
        // systemd-networkd releases only a port for which it has a file.
        let release = format!("ip link set dev {name} nomaster 2>/dev/null");
        match (bridge_of(link, old), bridge_of(link, new)) {
            (Some(_), None) => trial.begin.commands.push(release),
            (_, Some(bridge)) if *bridge != link.master => trial.end.commands.push(release),
            _ => return,
        }
        // A reload attaches nothing if the trial has ended before its own reload.
        trial.end.needs_restart = true;
    }
}

/// Checks that each bridge of `settings` has its ports.
///
/// # Errors
/// Returns a message that names the port.
pub(super) fn check_ports(settings: &Value, links: &[Link]) -> Result<(), String> {
    links.iter().try_for_each(|link| match bridge_of(link, settings) {
        Some(bridge) if *bridge != link.master => {
            Err(format!("{} does not join the bridge {bridge}: see `networkctl status`", link.name))
        }
        _ => Ok(()),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn parameters_return_to_their_defaults_in_an_order_that_the_kernel_accepts() {
        let with_stp = parameters_of(&json!({ "parameters": { "priority": 4096 } }));
        let without = parameters_of(&json!({ "parameters": { "stp": false, "forward-delay": 0 } }));
        let changed = |from, to| change("br0", from, to).join(", ").replace("ip link set dev br0 type bridge ", "");
        assert_eq!(changed(&with_stp, &without), "stp_state 0, forward_delay 0, priority 32768");
        assert_eq!(changed(&without, &with_stp), "forward_delay 1500, priority 4096, stp_state 1");
        assert_eq!(parameters_of(&json!({}))[STP], 0);
    }

    #[test]
    fn a_port_must_join_its_bridge_and_is_released_without_it() {
        let bridged = json!({ "ethernets": { "eth0": {} }, "bridges": { "br0": { "interfaces": ["eth0"] } } });
        let port = |master: &str| Link { name: "eth0".into(), master: master.into(), ..Link::default() };
        assert_eq!(check_ports(&bridged, &[port("br0")]), Ok(()));
        assert!(check_ports(&bridged, &[port("")]).unwrap_err().starts_with("eth0 does not join the bridge br0"));
        let releases = |master: &str, old: &Value, new: &Value| {
            let mut trial = Trial::default();
            Bridges::default().plan(&port(master), old, new, &mut trial);
            [trial.begin, trial.end].map(|it| it.script().contains("eth0 nomaster"))
        };
        assert_eq!(releases("", &Value::Null, &bridged), [false, true]);
        assert_eq!(releases("br0", &bridged, &Value::Null), [true, false]);
        assert_eq!(releases("br0", &Value::Null, &bridged), [false, false]);
    }
}
