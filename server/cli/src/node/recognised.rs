//! Finds pending machines that Muster recognises as former workers or from a cluster file, and
//! decides which of them are eligible for bulk approval. Used by the CLI and the web dashboard.

use std::collections::BTreeMap;

use muster_model::Facts;
use muster_model::{ClusterSpec, NodeName, Role, claim};
use muster_proto::admin::v1::{ApproveNodeRequest, Node};
use muster_trust::Pin;

use super::approval;

/// Key fingerprints by node name, as read from the machines' consoles.
pub(crate) type Fingerprints = BTreeMap<String, Pin>;

/// A pending machine that is a former worker or is listed in a cluster file, with the node name
/// that it would get.
pub struct RecognisedMachine<'a> {
    /// The pending machine.
    pub machine: &'a Node,
    /// The name under which it is known.
    pub name: &'a str,
    /// Whether the machine is a former worker that is enrolling again and takes over its previous
    /// node record.
    pub replaces: bool,
    /// How the machine differs from its cluster file entry or from the node that it replaces. Empty
    /// if it matches.
    pub(crate) differs: String,
    /// A description of what proves the machine's identity, or `None` if it is identified only by
    /// self-reported facts.
    pub proof: Option<&'static str>,
    /// The reason why this machine is skipped during bulk approval, if it is.
    pub excluded: Option<String>,
}

/// Returns the pending machines that are former workers or are listed in a cluster file, sorted by
/// cluster and name.
pub fn recognised_machines<'a>(
    nodes: impl Iterator<Item = &'a Node> + Clone,
    specs: &[ClusterSpec],
    fingerprints: Option<&Fingerprints>,
) -> Vec<RecognisedMachine<'a>> {
    let placed = nodes.clone().filter(|node| !node.name.is_empty());
    let placed: BTreeMap<_, _> = placed.map(|node| ((node.cluster.as_str(), node.name.as_str()), node)).collect();
    let mut by_name: BTreeMap<(&str, &str), Vec<RecognisedMachine<'a>>> = BTreeMap::new();
    for machine in nodes.filter(|node| !node.previous_name.is_empty() || !node.suggested_name.is_empty()) {
        let replaces = !machine.previous_name.is_empty();
        let name: &str = if replaces { &machine.previous_name } else { &machine.suggested_name };
        let differs = match placed.get(&(machine.previous_cluster.as_str(), name)).filter(|_| replaces) {
            Some(former) => {
                former.facts.as_ref().zip(machine.facts.as_ref()).map(|(was, is)| diff_from_former_node(was, is))
            }
            None => diff_from_cluster_file(machine, specs),
        };
        let is_listed =
            fingerprints.and_then(|all| all.get(name)).map(|key| key.to_string() == machine.key_fingerprint);
        let has_token = machine.has_own_token && machine.suggested_name == name;
        let proof = if is_listed == Some(true) { Some("fingerprint") } else { has_token.then_some("own token") };
        let mut known =
            RecognisedMachine { machine, name, replaces, differs: differs.unwrap_or_default(), proof, excluded: None };
        let is_unlisted = fingerprints.is_some() && proof.is_none();
        known.excluded = known
            .exclusion_reason(is_listed, placed.contains_key(&(machine.cluster.as_str(), name)))
            .or_else(|| is_unlisted.then(|| "the fingerprint file does not list it".to_owned()));
        by_name.entry((&machine.cluster, name)).or_default().push(known);
    }
    by_name
        .values_mut()
        .filter(|contenders| contenders.len() > 1)
        .for_each(|contenders| exclude_name_conflicts(contenders));
    by_name.into_values().flatten().collect()
}

/// Finds pending machines that match only some hardware identifiers of a node that is listed in a
/// cluster file but has not enrolled. Returns (ID, explanation) pairs.
pub(super) fn partial_matches<'a>(nodes: &'a [Node], specs: &[ClusterSpec]) -> Vec<(&'a str, String)> {
    let mut found = Vec::new();
    for machine in nodes.iter().filter(|node| !node.from.is_empty() && node.suggested_name.is_empty()) {
        for (spec, facts) in specs.iter().filter_map(|spec| Some((spec, machine.facts.as_deref()?))) {
            let is_missing = |name: &str| !nodes.iter().any(|node| node.cluster == spec.name && node.name == name);
            let near = spec.near_matches(facts).into_iter().filter(|near| is_missing(near.node.name.as_str()));
            found.extend(near.map(|near| (machine.id.as_str(), near.sentence())));
        }
    }
    found
}

/// Excludes `contenders`, which all claim the same node name, from bulk approval. If exactly one of
/// them has proved its identity, that one stays eligible.
fn exclude_name_conflicts(contenders: &mut [RecognisedMachine<'_>]) {
    let is_proved = |contender: &RecognisedMachine<'_>| contender.proof.is_some() && contender.excluded.is_none();
    let (all, proved) = (contenders.len(), contenders.iter().filter(|contender| is_proved(contender)).count());
    for contender in contenders.iter_mut().filter(|contender| proved != 1 || !is_proved(contender)) {
        contender.excluded =
            Some(format!("{all} machines claim this name: compare their fingerprints with its console"));
    }
}

impl RecognisedMachine<'_> {
    /// Returns the reason why bulk approval must skip this machine, if any. `is_listed` is whether
    /// the machine's key matches its entry in the `--fingerprints` file, or `None` if there is no
    /// entry.
    fn exclusion_reason(&self, is_listed: Option<bool>, is_name_taken: bool) -> Option<String> {
        let machine = self.machine;
        let why = if is_listed == Some(false) {
            "its fingerprint is not the one in the file"
        } else if self.replaces && machine.previous_cluster != machine.cluster {
            return Some(format!("it was in cluster {}: approve it alone to move it", machine.previous_cluster));
        } else if machine.probed {
            "a liveness probe is still in progress"
        } else if !machine.restorable_name.is_empty() {
            "a user removed it: approve it alone"
        } else if !self.replaces && (machine.has_duplicate_hardware || is_name_taken) {
            "another node has the same name or hardware identifiers: approve it alone"
        } else if machine.role == Role::ControlPlane.word() && self.proof.is_none() {
            "a control plane gets its cluster's keys: it needs its fingerprint, or a token of its own"
        } else {
            return None;
        };
        Some(why.to_owned())
    }

    /// Returns the remarks shown for this machine before bulk approval: why it is skipped, and any
    /// unexpected facts that it reports.
    pub fn remarks(&self) -> String {
        let excluded = self.excluded.as_ref().map(|why| format!("SKIPPED: {why}"));
        let differs = Some(self.differs.clone()).filter(|differs| !differs.is_empty());
        excluded.into_iter().chain(differs).collect::<Vec<_>>().join("; ")
    }

    /// Builds the request that approves this machine. The server rejects the request if the
    /// machine's key or reported facts have changed since they were fetched.
    pub fn approval(&self) -> ApproveNodeRequest {
        let Self { machine, name, replaces, .. } = self;
        ApproveNodeRequest {
            cluster: machine.cluster.clone(),
            pool: machine.pool.clone(),
            name: (*name).to_owned(),
            replace: *replaces,
            ..approval(machine)
        }
    }
}

/// Describes how a machine differs from its cluster file entry, by listing the IP addresses that it
/// lacks. Also reports a wrong clock. Returns `None` if there is nothing to report.
fn diff_from_cluster_file(node: &Node, specs: &[ClusterSpec]) -> Option<String> {
    let name = NodeName::parse(&node.suggested_name).ok()?;
    let (_, named) = specs.iter().find(|spec| spec.name == node.cluster)?.named_node(&name)?;
    let facts = node.facts.as_ref()?;
    let has = |address: &std::net::IpAddr| facts.addresses.iter().any(|own| own.parse() == Ok(*address));
    let missing: Vec<String> =
        named.addresses().filter(|address| !has(address)).map(|address| address.to_string()).collect();
    let address = (!missing.is_empty()).then(|| format!("it does not have {}", missing.join(", ")));
    let clock = (!facts.wrong_clock.is_empty()).then(|| format!("its clock shows {}", facts.wrong_clock));
    let all: Vec<String> = address.into_iter().chain(clock).collect();
    (!all.is_empty()).then(|| all.join("; "))
}

/// Describes how a machine's hardware identifiers differ from those of the node that it would
/// replace. A difference may indicate an impostor.
fn diff_from_former_node(was: &Facts, is: &Facts) -> String {
    let (was_macs, is_macs) = (was.macs.join("+"), is.macs.join("+"));
    let identifiers = [
        ("UUID", &was.uuid, &is.uuid),
        ("serial", &was.serial, &is.serial),
        ("product", &was.product, &is.product),
        ("board", &was.board_serial, &is.board_serial),
        ("MAC", &was_macs, &is_macs),
    ];
    let other = identifiers.iter().filter(|(_, was, is)| was != is);
    let all: Vec<String> =
        other.map(|(what, was, is)| format!("{what} was {:?}, is {:?}", claim::word(was), claim::word(is))).collect();
    all.join("; ")
}
