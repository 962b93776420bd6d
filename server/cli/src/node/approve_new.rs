//! `muster node approve` with several machines, `--all` or `-l`: approves new machines after a
//! single review of their keys and names.

use std::collections::BTreeMap;

use muster_model::{NodeName, Role};
use muster_proto::admin::v1::{ApproveNodeRequest, ListNodesRequest, Node};
use muster_proto::enrolment::v1::Phase;

use super::approve::{TargetPool, target};
use super::approve_known::{approve_each, read_fingerprints};
use super::{approval, recognised::Fingerprints};
use crate::client::Session;
use crate::common_args::values::has_labels;
use crate::console::{Console, Table, plain};
use crate::exit::{Exit, Failure};
use crate::node::args::ApproveArgs;

/// A pending machine, with the pool and name that it would get.
struct Candidate {
    machine: Node,
    to: TargetPool,
    name: String,
    /// A note for the user about the machine's proposed node name.
    note: String,
    /// The reason why this machine is skipped during bulk approval, if it is.
    excluded: Option<&'static str>,
}

pub(crate) async fn run(
    args: &ApproveArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let fingerprints = args.fingerprints.as_deref().map(|file| read_fingerprints(file, console)).transpose()?;
    let mut all = candidates(args, session, cluster).await?;
    if all.is_empty() {
        console.info("No matching machine is pending approval.");
        console.next("muster get nodes");
        return Ok(Exit::Done);
    }
    all.iter_mut().for_each(|one| one.excluded = one.exclusion_reason(fingerprints.as_ref(), !args.nodes.is_empty()));
    resolve_name_conflicts(&mut all);
    all.sort_by_cached_key(|one| (one.to.cluster.clone(), one.name.clone()));
    console.warn(table(&all).render_within(console.table_width(), false).trim_end());
    let approvals: Vec<_> = all.iter().filter(|one| one.excluded.is_none()).map(Candidate::approval).collect();
    let question = format!(
        "Do the machines' own consoles show exactly these keys? Approve these {} with the listed names?",
        approvals.len()
    );
    console.confirm(&question, args.yes || approvals.is_empty())?;
    approve_each(&approvals, all.len() - approvals.len(), "muster get nodes", session, console).await
}

async fn waiting(session: &Session, suggest_name_for: String) -> Result<BTreeMap<String, Node>, Failure> {
    let request =
        ListNodesRequest { phase: Phase::PendingApproval.into(), suggest_name_for, ..ListNodesRequest::default() };
    let nodes = session.nodes(&request).await?;
    // A node restored from a backup is also in this phase, but has no machine yet.
    let machines = nodes.into_iter().filter(|node| node.phase() == Phase::PendingApproval && node.name.is_empty());
    Ok(machines.map(|node| (node.id.clone(), node)).collect())
}

/// Returns the pending machines that the command-line arguments select, each with its target pool.
///
/// `--pool` and `--role` override a machine's existing pool only if the machine is named on the
/// command line.
async fn candidates(args: &ApproveArgs, session: &Session, cluster: Option<&str>) -> Result<Vec<Candidate>, Failure> {
    let mut machines = waiting(session, String::new()).await?;
    if !args.nodes.is_empty() {
        let mut named = BTreeMap::new();
        for text in &args.nodes {
            let node = if args.yes { session.node_to_change(text, None).await } else { session.node(text, None).await };
            let id = node?.id;
            let not_pending = || Failure::new(Exit::Conflict, plain(&format!("{text} is not pending approval")));
            named.insert(
                id.clone(),
                machines.get(&id).cloned().ok_or_else(|| not_pending().with_next("muster get nodes"))?,
            );
        }
        machines = named;
    }
    let target = target(args, session, cluster).await?;
    let mut existing = match &target {
        Some(to) => waiting(session, to.path()).await?,
        None => BTreeMap::new(),
    };
    let is_in_other_cluster =
        |node: &Node| !node.cluster.is_empty() && cluster.is_some_and(|name| name != node.cluster);
    let is_selected =
        |node: &Node| has_labels(node, args.selector.as_ref()) && !(args.nodes.is_empty() && is_in_other_cluster(node));
    let all = machines.into_values().filter(is_selected).filter_map(|machine| {
        match target.clone().filter(|_| machine.pool.is_empty() || !args.nodes.is_empty()) {
            Some(to) => Some(Candidate::new(existing.remove(&machine.id)?, to, args.yes)),
            None => {
                let [cluster, pool, role] = [&machine.cluster, &machine.pool, &machine.role].map(String::clone);
                Some(Candidate::new(machine, TargetPool { cluster, pool, role }, args.yes))
            }
        }
    });
    Ok(all.collect())
}

impl Candidate {
    /// Creates an approval candidate and chooses its node name.
    ///
    /// If `yes` (`--yes`) is set, the user does not review names. A generated name is then used
    /// instead of the machine's self-reported one, unless the pool's naming pattern determines the
    /// name.
    fn new(machine: Node, to: TargetPool, yes: bool) -> Self {
        let offer = machine.offer.clone().unwrap_or_default();
        let (name, mut note) = (offer.name, offer.note);
        let is_unread = yes && !offer.by_pool && !name.is_empty();
        if is_unread && note.is_empty() {
            note = format!("without --yes, the suggested name is {name}");
        }
        let name = if is_unread || name.is_empty() { NodeName::generate(&to.pool, &machine.id).into() } else { name };
        Self { machine, to, name, note, excluded: None }
    }

    /// Returns the reason why bulk approval must skip this machine, if any. `is_named` is true if
    /// the machine was named on the command line.
    fn exclusion_reason(&self, fingerprints: Option<&Fingerprints>, is_named: bool) -> Option<&'static str> {
        let machine = &self.machine;
        let has_key_of = |name: &str| Some(fingerprints?.get(name)?.to_string() == machine.key_fingerprint);
        let is_listed = has_key_of(&self.name);
        // With `--yes`, the assigned name may differ from the suggested name that the file lists.
        let as_offered = machine.offer.as_ref().and_then(|offer| has_key_of(&offer.name));
        let is_proved = is_named || is_listed == Some(true) || machine.has_own_token;
        Some(if !machine.previous_name.is_empty() {
            "it was a node before: approve it with muster node approve --returned"
        } else if machine.has_duplicate_hardware || !machine.restorable_name.is_empty() || machine.probed {
            "it resembles an existing or removed node: see muster get nodes"
        } else if self.to.pool.is_empty() {
            "it has no pool: give --role or --pool"
        } else if is_listed == Some(false) || as_offered == Some(false) {
            "its fingerprint is not the one in the file"
        } else if fingerprints.is_some() && as_offered.is_none() && !is_proved {
            "the fingerprint file does not list it"
        } else if self.to.role == Role::ControlPlane.word() && !is_proved {
            "a control plane gets its cluster's keys: name it on the command line, or give --fingerprints"
        } else if machine.has_caveat && !is_named {
            "read its note in muster get nodes, then name it on the command line to approve it"
        } else {
            return None;
        })
    }

    fn approval(&self) -> ApproveNodeRequest {
        ApproveNodeRequest {
            cluster: self.to.cluster.clone(),
            pool: self.to.pool.clone(),
            name: self.name.clone(),
            ..approval(&self.machine)
        }
    }
}

/// Resolves conflicts between machines that would get the same node name, by giving each a
/// generated name. If a cluster file reserves the conflicting name, the machines are not approved
/// at all, because at least one is an impostor.
fn resolve_name_conflicts(all: &mut [Candidate]) {
    let name_key = |one: &Candidate| (one.to.cluster.clone(), one.name.clone());
    let mut claims: BTreeMap<(String, String), usize> = BTreeMap::new();
    all.iter().filter(|one| one.excluded.is_none()).for_each(|one| *claims.entry(name_key(one)).or_default() += 1);
    for one in all.iter_mut().filter(|one| one.excluded.is_none()) {
        let Some(count) = claims.get(&name_key(one)).filter(|count| **count > 1) else { continue };
        one.note = format!("{count} machines claim the name {}", one.name);
        if one.machine.suggested_name == one.name {
            one.excluded = Some("compare their fingerprints with its console");
        } else {
            one.name = NodeName::generate(&one.to.pool, &one.machine.id).into();
        }
    }
}

fn table(all: &[Candidate]) -> Table {
    let mut table = Table::new(["NAME", "HOSTNAME", "CLUSTER", "POOL", "ID", "FINGERPRINT", "REMARK"]);
    for Candidate { machine, to, name, note, excluded } in all {
        let host = machine.facts.as_ref().map(|facts| muster_model::claim::word(&facts.hostname)).unwrap_or_default();
        let excluded = excluded.map(|why| format!("SKIPPED: {why}"));
        let name = if excluded.is_some() { "" } else { name.as_str() };
        let remarks: Vec<&str> =
            excluded.iter().chain([note]).map(String::as_str).filter(|it| !it.is_empty()).collect();
        let cells = [name, &host, &to.cluster, &to.pool, &machine.id, &machine.key_fingerprint, &remarks.join("; ")];
        table.row(cells.map(plain));
    }
    table
}
