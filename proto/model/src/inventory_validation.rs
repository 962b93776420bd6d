//! Detects mistakes in the inventory, which is the list of named nodes in a cluster file. It finds
//! two entries that describe the same machine, and entries with a wrong hardware identifier.

use crate::facts::is_same_uuid;
use crate::{ClusterSpec, Facts, NamedNode, Selector};

/// The maximum number of near matches to report for a machine. A near match is a node in the
/// cluster file that has only some of the machine's hardware identifiers. If there are more near
/// matches, none is reported, because the shared identifier is probably not unique.
const NEAR_MATCHES_MAX: usize = 2;

/// A node in the cluster file whose selector almost matches a machine: they share a hardware
/// identifier, but another field differs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NearMatch<'a> {
    /// The name of the entry's pool.
    pub pool: &'a str,
    /// The inventory entry.
    pub node: &'a NamedNode,
    /// The terms of the inventory entry's selector that the machine does not match, as `KEY=VALUE`.
    pub missing: Vec<String>,
}

impl NearMatch<'_> {
    /// Returns a message that explains how the machine differs from the inventory entry. The
    /// message contains only values from the cluster file, none reported by the machine.
    #[must_use]
    pub fn sentence(&self) -> String {
        format!("it matches part of the hardware listed for {}, but not {}", self.node.name, self.missing.join(", "))
    }
}

fn same(one: &str, other: &str) -> bool {
    !one.is_empty() && one.eq_ignore_ascii_case(other)
}

fn share_mac(one: &[String], other: &[String]) -> bool {
    one.iter().any(|mac| other.iter().any(|has| same(mac, has)))
}

impl Selector {
    /// Returns whether both selectors identify the same machine. They do if they share a MAC
    /// address, or if they share another hardware identifier and no field distinguishes them.
    #[must_use]
    pub fn is_same_machine(&self, other: &Self) -> bool {
        let other_uuid = if is_same_uuid(&self.uuid, &other.uuid) { &self.uuid } else { &other.uuid };
        let marks = [
            (&self.uuid, other_uuid),
            (&self.serial, &other.serial),
            (&self.board_serial, &other.board_serial),
            (&self.asset, &other.asset),
            (&self.hostname, &other.hostname),
        ];
        let differs = |(one, other): &(&String, &String)| !one.is_empty() && !other.is_empty() && !same(one, other);
        let are_apart = || {
            let mut labels = self.labels.iter().filter_map(|(key, value)| Some((value, other.labels.get(key)?)));
            marks.iter().chain(&[(&self.product, &other.product)]).any(differs)
                || labels.any(|pair| differs(&pair))
                || (!self.macs.is_empty() && !other.macs.is_empty())
        };
        share_mac(&self.macs, &other.macs) || (marks.iter().any(|(one, other)| same(one, other)) && !are_apart())
    }

    /// Returns the selector terms that `facts` does not match, as `KEY=VALUE`.
    fn missing_in(&self, facts: &Facts) -> Vec<String> {
        let has_mac = share_mac(&self.macs, &facts.macs);
        let fits = |term: &String| Self::from_terms(&[term]).is_ok_and(|part| facts.fit(&part));
        self.terms().into_iter().filter(|term| !(fits(term) || (has_mac && term.starts_with("mac=")))).collect()
    }
}

impl ClusterSpec {
    /// Returns the pairs of nodes in the cluster file whose selectors identify the same machine.
    /// Each pair is in file order.
    #[must_use]
    pub fn duplicate_entries(&self) -> Vec<(&NamedNode, &NamedNode)> {
        let all = self.named_nodes().map(|(_, node)| node);
        let all: Vec<&NamedNode> = all.filter(|node| !node.selector.is_empty()).collect();
        let pairs = all.iter().enumerate().filter_map(|(at, node)| {
            let earlier = all.iter().take(at).find(|earlier| earlier.selector.is_same_machine(&node.selector))?;
            Some((*earlier, *node))
        });
        pairs.collect()
    }

    /// Returns the nodes in the cluster file that almost match a machine: they share its UUID,
    /// serial number or a MAC address, but differ in another field. Returns nothing if one such
    /// node matches the machine exactly.
    #[must_use]
    pub fn near_matches(&self, facts: &Facts) -> Vec<NearMatch<'_>> {
        let has_mark = |it: &Selector| {
            is_same_uuid(&it.uuid, &facts.uuid) || same(&it.serial, &facts.serial) || share_mac(&it.macs, &facts.macs)
        };
        let near: Vec<_> = self.named_nodes().filter(|(_, node)| has_mark(&node.selector)).collect();
        if near.len() > NEAR_MATCHES_MAX || near.iter().any(|(_, node)| facts.fit(&node.selector)) {
            return Vec::new();
        }
        let near = near.into_iter();
        near.map(|(pool, node)| NearMatch { pool: &pool.name, node, missing: node.selector.missing_in(facts) })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{NodeName, Pool, Role};

    fn selector(terms: &str) -> Selector {
        Selector::from_terms(&terms.split(' ').collect::<Vec<_>>()).unwrap()
    }

    #[test]
    fn two_selectors_refer_to_the_same_machine_if_they_share_a_hardware_id_and_do_not_conflict() {
        for (one, other, is_same) in [
            ("mac=m1 serial=a", "mac=m1 serial=b", true),
            ("serial=a", "serial=A mac=m1", true),
            ("uuid=u serial=a", "uuid=u serial=b", false),
            ("uuid=00112233-4455-6677-8899-aabbccddeeff", "uuid=33221100-5544-7766-8899-aabbccddeeff", true),
            ("uuid=u mac=m1", "uuid=u mac=m2", false),
            ("serial=a label.slot=1", "serial=a label.slot=2", false),
            ("product=box", "product=box", false),
        ] {
            assert_eq!(selector(one).is_same_machine(&selector(other)), is_same, "{one} and {other}");
        }
    }

    #[test]
    fn machine_with_a_swapped_nic_partially_matches_both_inventory_entries() {
        let entry =
            |name, terms| NamedNode { selector: selector(terms), ..NamedNode::new(NodeName::generate(name, "")) };
        let nodes = vec![entry("a", "serial=a mac=m1"), entry("b", "serial=b mac=m2 mac=m3")];
        let spec = ClusterSpec {
            pools: vec![Pool { nodes: nodes.into(), ..Pool::new("w", Role::Worker) }],
            ..ClusterSpec::default()
        };
        let missing = |serial: &str, mac: &str| {
            let facts = Facts { serial: serial.into(), macs: vec![mac.into()], ..Facts::default() };
            spec.near_matches(&facts).into_iter().map(|near| near.missing.concat()).collect::<Vec<_>>()
        };
        assert_eq!(missing("a", "m2"), ["mac=m1", "serial=b"]);
        assert!(missing("a", "m1").is_empty() && missing("c", "m9").is_empty());
    }

    #[test]
    fn uuid_in_the_other_byte_order_matches_fully_or_nearly() {
        let selector = selector("uuid=33221100-5544-7766-8899-AABBCCDDEEFF serial=a");
        let uuid = "00112233-4455-6677-8899-aabbccddeeff";
        let facts = |serial: &str| Facts { uuid: uuid.into(), serial: serial.into(), ..Facts::default() };
        assert!(facts("a").fit(&selector));
        let nodes = [NamedNode { selector, ..NamedNode::new(NodeName::generate("a", "")) }].into();
        let spec =
            ClusterSpec { pools: vec![Pool { nodes, ..Pool::new("w", Role::Worker) }], ..ClusterSpec::default() };
        assert_eq!(spec.near_matches(&facts("b"))[0].missing, ["serial=a"]);
    }
}
