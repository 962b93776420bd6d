//! The model of the tile view: one tile per machine, grouped by rack.
//!
//! A machine's rack comes from its `rack` label in the cluster file, or else from the one that its
//! agent reports. Machines without a rack are grouped by pool.

use std::collections::BTreeMap;

use muster_cli::console::plain;
use muster_cli::show;
use muster_cli::verdict::{MachineState, Verdict};
use muster_proto::admin::v1::Node;
use muster_proto::enrolment::v1::Phase;

use super::cache::Records;
use super::machines::display_name;
use super::table::Search;

/// Maximum number of racks for grouping machines by rack. With more, the rack names would leave no
/// room for tiles, so machines are grouped by pool.
const RACKS_MAX: usize = 120;
/// Labels that give a machine's position in its rack, in order of precedence.
const POSITION_LABELS: [&str; 3] = ["unit", "slot", "position"];

/// All machine states with their labels, in legend order.
const STATES: [(MachineState, &str); 5] = [
    (MachineState::Ready, "ready"),
    (MachineState::Joining, "joining"),
    (MachineState::NeedsAttention, "needs action"),
    (MachineState::Disconnection, "disconnected"),
    (MachineState::Denied, "denied"),
];

/// One machine in the tile view.
pub(super) struct Tile {
    pub(super) id: String,
    /// The display name, with control and invisible characters escaped.
    pub(crate) name: String,
    pub(super) state: MachineState,
}

/// The machines of a rack or pool, or the unapproved machines in one phase. Never empty.
pub(super) struct Group {
    /// The group's title, with control and invisible characters escaped.
    pub(super) title: String,
    /// The filter that selects this group's machines in the table.
    pub(super) search: Search,
    pub(super) tiles: Vec<Tile>,
}

/// The key by which machines are grouped. Groups are shown in this order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum GroupKey<'a> {
    Rack(&'a str),
    /// A pool, identified by cluster name and pool name.
    Pool(&'a str, &'a str),
    /// The unapproved machines in one phase. They are not grouped by rack, because their
    /// self-reported labels are untrusted.
    Unapproved(Phase),
}

/// Rack assignments and node order from the cluster files.
pub(super) struct Racks {
    /// Each pool's rack and node order, keyed by cluster name and then by pool name.
    pools: BTreeMap<String, BTreeMap<String, PoolLayout>>,
}

/// A pool's rack, and the position and own rack of each named node.
type PoolLayout = (Option<String>, BTreeMap<String, (usize, Option<String>)>);

impl Racks {
    pub(super) fn of(records: &Records) -> Self {
        let of_pool = |pool: &muster_model::Pool| {
            let names = pool
                .nodes
                .iter()
                .enumerate()
                .map(|(at, node)| (node.name.to_string(), (at, label(&node.labels, "rack").map(str::to_owned))));
            (pool.name.clone(), (label(&pool.labels, "rack").map(str::to_owned), names.collect()))
        };
        let specs = records.clusters.values().map(show::spec);
        Self { pools: specs.map(|spec| (spec.name.clone(), spec.pools.iter().map(of_pool).collect())).collect() }
    }

    fn pool(&self, node: &Node) -> Option<&PoolLayout> {
        self.pools.get(&node.cluster)?.get(&node.pool)
    }

    /// Returns the rack of an approved machine, if a label specifies one.
    pub(super) fn rack<'a>(&'a self, node: &'a Node) -> Option<&'a str> {
        let listed = self
            .pool(node)
            .and_then(|(rack, names)| names.get(&node.name).and_then(|(_, own)| own.as_deref()).or(rack.as_deref()));
        listed.or_else(|| label(&node.facts.as_ref()?.labels, "rack")).filter(|_| is_approved(node))
    }

    /// Returns the sort key of a machine within its group.
    fn sort_key(&self, node: &Node, name: &str) -> (bool, String, usize, String) {
        let unit =
            node.facts.as_ref().and_then(|facts| POSITION_LABELS.iter().find_map(|key| label(&facts.labels, key)));
        let listed = self.pool(node).and_then(|(_, names)| names.get(&node.name).map(|(at, _)| *at));
        (
            unit.is_none(),
            natural_sort_key(unit.unwrap_or_default()),
            listed.unwrap_or(usize::MAX),
            natural_sort_key(name),
        )
    }

    fn group_nodes<'a>(&'a self, records: &'a Records, by_rack: bool) -> BTreeMap<GroupKey<'a>, Vec<&'a Node>> {
        let mut members: BTreeMap<GroupKey<'a>, Vec<&Node>> = BTreeMap::new();
        for node in records.machines() {
            let group_key = match self.rack(node).filter(|_| by_rack) {
                Some(rack) => GroupKey::Rack(rack),
                None if is_approved(node) => GroupKey::Pool(&node.cluster, &node.pool),
                None => GroupKey::Unapproved(node.phase()),
            };
            members.entry(group_key).or_default().push(node);
        }
        members
    }
}

fn is_approved(node: &Node) -> bool {
    !node.pool.is_empty() && !matches!(node.phase(), Phase::PendingApproval | Phase::Denied)
}

/// Returns the value of the label `name`. The key may have a prefix, as in
/// `topology.example.org/rack`.
fn label<'a>(labels: &'a BTreeMap<String, String>, name: &str) -> Option<&'a str> {
    let found = labels.iter().find(|(key, value)| key.rsplit('/').next() == Some(name) && !value.is_empty());
    found.map(|(_, value)| value.as_str())
}

/// Returns a natural sort key, so that `r2` sorts before `r10`. Each number is prefixed with its
/// length.
pub(super) fn natural_sort_key(text: &str) -> String {
    let mut key = String::with_capacity(text.len() + 4);
    let mut rest = text;
    while let Some(first) = rest.as_bytes().first() {
        let is_number = first.is_ascii_digit();
        let length = rest.as_bytes().iter().position(|byte| byte.is_ascii_digit() != is_number).unwrap_or(rest.len());
        if is_number {
            key.push(char::from(u8::try_from(length).unwrap_or(u8::MAX)));
        }
        let (run, after) = rest.split_at(length);
        key.push_str(run);
        rest = after;
    }
    key
}

/// Groups all machines: racks first, then pools, then unapproved machines.
pub(super) fn groups(records: &Records, verdict: &Verdict) -> Vec<Group> {
    let racks = Racks::of(records);
    let mut members = racks.group_nodes(records, true);
    if members.keys().filter(|group_key| matches!(group_key, GroupKey::Rack(_))).count() > RACKS_MAX {
        members = racks.group_nodes(records, false);
    }
    let group = |(group_key, nodes): (GroupKey<'_>, Vec<&Node>)| {
        let mut named: Vec<(&Node, String)> = nodes.into_iter().map(|node| (node, display_name(node))).collect();
        named.sort_by_cached_key(|(node, name)| racks.sort_key(node, name));
        let tiles =
            named.into_iter().map(|(node, name)| Tile { id: node.id.clone(), name, state: verdict.state(node) });
        let mut search = Search::default();
        let title = match group_key {
            GroupKey::Rack(rack) => search.rack.insert(rack.to_owned()).clone(),
            GroupKey::Pool(cluster, pool) => {
                (search.cluster, search.pool) = (cluster.to_owned(), Some(pool.to_owned()));
                if records.clusters.len() > 1 { format!("{cluster}/{pool}") } else { pool.to_owned() }
            }
            GroupKey::Unapproved(phase) => {
                search.phase = phase.as_str_name().to_owned();
                if phase == Phase::PendingApproval { "new".to_owned() } else { search.phase.to_lowercase() }
            }
        };
        Group { title: plain(&title), search, tiles: tiles.collect() }
    };
    let mut groups: Vec<Group> = members.into_iter().map(group).collect();
    groups
        .sort_by_cached_key(|group| (group.search.rack.is_none(), group.search.rack.as_deref().map(natural_sort_key)));
    groups
}

/// Counts the tiles in each state, in the order of [`STATES`]. States without tiles are omitted.
pub(super) fn counts<'a>(tiles: impl Iterator<Item = &'a Tile> + Clone) -> Vec<(MachineState, String)> {
    let count = |(state, word): (MachineState, &str)| {
        let count = tiles.clone().filter(|tile| tile.state == state).count();
        (count > 0).then(|| (state, format!("{count} {word}")))
    };
    STATES.into_iter().filter_map(count).collect()
}

#[cfg(test)]
mod tests {
    use muster_model::{Pool, Role};

    use super::*;
    use crate::FleetCache;
    use crate::tests::{add, add_with, mk_node, mk_racked};

    fn picture(fleet_cache: &FleetCache) -> Vec<String> {
        let ids = |group: &Group| group.tiles.iter().map(|tile| format!(" {}", &tile.id[5..])).collect::<String>();
        let records = fleet_cache.read_records();
        groups(&records, &records.verdict()).iter().map(|group| format!("{}:{}", group.title, ids(group))).collect()
    }

    #[test]
    fn machines_are_grouped_by_rack_and_those_without_a_rack_are_grouped_by_pool() {
        let fleet_cache = FleetCache::default();
        let mut gpu = Pool::new("gpu", Role::Worker);
        gpu.labels.insert("example.org/rack".into(), "r3".into());
        let nodes = [
            mk_racked(1, "r10", 1),
            mk_racked(2, "r2", 10),
            mk_racked(3, "r2", 9),
            Node { pool: "gpu".into(), ..mk_racked(4, "its pool knows better", 1) },
            mk_node(5, "Ready"),
            Node { phase: Phase::PendingApproval.into(), ..mk_racked(6, "a stranger's word", 1) },
        ];
        add_with(&fleet_cache, vec![gpu, Pool::new("w", Role::Worker)], nodes);
        assert_eq!(picture(&fleet_cache), ["r2: 3 2", "r3: 4", "r10: 1", "w: 5", "new: 6"]);
    }

    #[test]
    fn machines_without_a_rack_position_are_shown_in_the_order_in_which_their_pool_lists_them() {
        let fleet_cache = FleetCache::default();
        let mut pool = Pool::new("w", Role::Worker);
        pool.nodes = serde_json::from_str(r#"[{"name": "w-000003"}, {"name": "w-000001"}]"#).unwrap();
        add_with(&fleet_cache, vec![pool], (1..4).map(|number| mk_node(number, "Ready")));
        assert_eq!(picture(&fleet_cache), ["w: 3 1 2"]);
    }

    #[test]
    fn machines_are_grouped_by_pool_if_there_are_too_many_racks() {
        let fleet_cache = FleetCache::default();
        add(&fleet_cache, (0..=RACKS_MAX).map(|number| mk_racked(number, &format!("r{number}"), 1)));
        assert_eq!(picture(&fleet_cache).len(), 1);
    }
}
