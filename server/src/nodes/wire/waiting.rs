//! Renders the details of a machine that awaits approval, including a suggested `muster node
//! approve` command. The suggestion never replaces a node that is still responding.

use muster_model::inventory_validation::NearMatch;
use muster_proto::admin::v1::{NameSuggestion, Node as Wire};
use muster_state::{
    ClaimedName, DeviceKeyOutcome, HardwareMatch, Likeness, State,
    record::{ApprovalStatus, Cluster, Node, Suggestion},
};

/// Adds the details that a user needs to approve `machine` to its rendered form. Adds nothing if
/// the machine does not await approval.
pub(super) fn render(state: &State, machine: &Node, rendered: Wire) -> Wire {
    let ApprovalStatus::Pending { suggested, from, conflict } = &machine.approval_status else { return rendered };
    let claim = state.device_key_outcome(machine);
    if claim.is_some_and(|(node, claim)| claim == DeviceKeyOutcome::Rejoins && node.locked.is_none()) {
        // Suggest no command, because an approval would replace the node's existing record.
        return Wire { from: from.clone(), has_duplicate_hardware: true, rejoins_automatically: true, ..rendered };
    }
    if let Some(node) = state.contested_node_of(machine) {
        return render_claimant(node, Wire { from: from.clone(), ..rendered });
    }
    let (duplicate, restorable, former) =
        (state.hardware_match_of(machine), state.restorable_node(machine), state.previous_name(machine));
    let to = suggested.as_ref();
    let (message, options) = match (restorable, duplicate) {
        _ if rendered.probed => ("it is being probed; this entry is removed if it does not respond".to_owned(), None),
        (Some(was), _) => {
            let why = state.removed_nodes.get(&was.id).map(|removed| removed.reason.clone()).unwrap_or_default();
            let text = format!(
                "it was removed as {} ({why}), and holds etcd data: an approval restores that node",
                was.label()
            );
            (text, Some(String::new()))
        }
        (None, Some(duplicate)) => describe_duplicate(state, machine, duplicate, to),
        (None, None) if conflict.is_some() => (
            "no single node matches its hardware identifiers: compare the fingerprint, then approve it".to_owned(),
            Some(if name_holder(state, to).is_some() {
                beside_options(state, to)
            } else {
                placement_options(state, to)
            }),
        ),
        (None, None) => (rendered.message.clone(), Some(placement_options(state, to))),
    };
    let command =
        |options| format!("muster node approve {} --fingerprint {}{options}", machine.id, machine.identity.key);
    let replacement = || replacement_command(state, machine, duplicate.filter(|_| !rendered.probed)?);
    let refused = state.why_token_was_refused(&machine.facts);
    let device = claim.map(|(node, claim)| why_approval_is_needed(node, claim));
    let lacked = duplicate.map(|duplicate| duplicate.node).filter(|node| state.lacks_device_key(machine, node));
    let device =
        device.or(lacked.map(|node| format!("it has not proved that it holds the device key of {}", node.label())));
    let notes = [
        device,
        rollback_note(state, machine, duplicate),
        removed_match_note(state, machine),
        partial_match_note(state, machine),
    ];
    let was_removed = state.removed_like(&machine.identity.key, &machine.facts).is_some();
    let has_note = was_removed || notes.iter().any(Option::is_some);
    let token = machine.enrolment_token.as_ref().and_then(|id| state.enrolment_tokens.get(id));
    let bound = token.filter(|token| token.revoked_ms.is_none() && to.is_some_and(|to| to.cluster == token.cluster));
    let named = state.named_for(machine);
    Wire {
        message: refused.into_iter().chain(notes.into_iter().flatten()).chain([message]).collect::<Vec<_>>().join("; "),
        next: options.map(command).or_else(replacement).unwrap_or_default(),
        from: from.clone(),
        suggested_name: named.map(ToString::to_string).unwrap_or_default(),
        has_own_token: named.is_some() && bound.is_some_and(|token| token.node_name.as_ref() == named),
        has_duplicate_hardware: duplicate.is_some() && restorable.is_none(),
        previous_name: former.map(Node::label).unwrap_or_default(),
        previous_cluster: former.map(|former| cluster_name(state, former)).unwrap_or_default(),
        restorable_name: restorable.map(Node::label).unwrap_or_default(),
        matches_removed_node: restorable.is_some() || was_removed,
        offer: Some(offer(state, machine, None)),
        has_caveat: has_note,
        ..rendered
    }
}

/// Returns the command for a control plane that is back with an empty disk, while etcd still has its member.
fn replacement_command(state: &State, machine: &Node, duplicate: HardwareMatch<'_>) -> Option<String> {
    let HardwareMatch { node, likeness, .. } = duplicate;
    let is_lost = matches!(likeness, Likeness::Same) && node.locked.is_none() && !state.is_only_control_plane(node);
    // After a restore of the fleet, the other control planes must be approved first.
    let is_connected = state.clusters.get(&node.placement()?.cluster)?.is_connected();
    (is_lost && is_connected && state.why_not_replaceable(&node.id).is_some()).then(|| {
        let (old, new, key, name) = (&node.id, &machine.id, machine.identity.key, node.label());
        format!("muster node replace {old} --with {new} --fingerprint {key} --name {name} --powered-off")
    })
}

/// Adds the advice for a machine that claims to be `node`, whose keys are contested.
fn render_claimant(node: &Node, rendered: Wire) -> Wire {
    let message = format!(
        "it claims to be {}, whose keys 2 machines hold: use the fingerprint on the real machine's console, and deny \
         any other",
        node.label()
    );
    Wire { has_duplicate_hardware: true, has_caveat: true, message, next: super::rebind_command(node), ..rendered }
}

/// Explains why a machine still needs approval although it has the same TPM or firmware key as an
/// existing node.
fn why_approval_is_needed(node: &Node, claim: DeviceKeyOutcome) -> String {
    let why = match claim {
        DeviceKeyOutcome::Rejoins => "that node is locked",
        DeviceKeyOutcome::Copied => "that key was copied",
        DeviceKeyOutcome::NotAllowed => "its pool no longer allows device keys that are stored in firmware",
        DeviceKeyOutcome::NobodyToAsk => {
            "the agent of that node ran with --once, so Muster cannot check whether it is gone"
        }
    };
    format!("it has the device key of {}, but {why}", node.label())
}

/// Suggests a node name for a machine that awaits approval. Uses the cluster and pool in
/// `placement`, or by default those suggested for the machine.
pub fn offer(state: &State, machine: &Node, placement: Option<(&Cluster, &str)>) -> NameSuggestion {
    let to = if let ApprovalStatus::Pending { suggested, .. } = &machine.approval_status {
        suggested.as_ref()
    } else {
        None
    };
    if let Some(was) = state.restorable_node(machine) {
        return NameSuggestion { name: was.label(), ..NameSuggestion::default() };
    }
    let placement = placement.or_else(|| to.and_then(|to| Some((state.clusters.get(&to.cluster)?, to.pool.as_str()))));
    let is_same_pool =
        |to: &&Suggestion| placement.is_some_and(|(cluster, pool)| cluster.id == to.cluster && pool == to.pool);
    if let Some(name) =
        to.filter(is_same_pool).and_then(|to| to.name.as_ref()).filter(|_| name_holder(state, to).is_none())
    {
        return NameSuggestion { name: name.to_string(), by_pool: true, note: String::new() };
    }
    let claimed = |cluster, pool| state.claimed_name(cluster, pool, &machine.identity.key, &machine.facts);
    let claimed = match placement {
        Some((cluster, pool)) => Some(claimed(cluster, cluster.spec.pool(pool))),
        // The machine may join any cluster, so its name must be free in all of them.
        None => {
            let all = state.clusters.values().map(|cluster| claimed(cluster, pool_for_all(cluster)));
            all.min_by_key(|name| !matches!(name, ClaimedName::Refused(_)))
        }
    };
    match claimed {
        Some(ClaimedName::Given(name)) => {
            NameSuggestion { name: name.into(), by_pool: placement.is_some(), note: String::new() }
        }
        Some(ClaimedName::Offered(name, note)) => {
            NameSuggestion { name: name.into(), by_pool: false, note: note.to_string() }
        }
        Some(ClaimedName::Refused(note)) => NameSuggestion { note: note.to_string(), ..NameSuggestion::default() },
        None => NameSuggestion::default(),
    }
}

/// Returns a pool to suggest node names from when the machine's pool is unknown. Returns `None`
/// unless all the cluster's pools name their nodes the same way.
fn pool_for_all(cluster: &Cluster) -> Option<&muster_model::Pool> {
    let pools = &cluster.spec.pools;
    pools.first().filter(|first| pools.iter().all(|pool| pool.names == first.names))
}

/// Returns a note if the machine's hardware identifiers partly match a node in a cluster file. Only
/// nodes that have not enrolled yet are considered.
fn partial_match_note(state: &State, machine: &Node) -> Option<String> {
    let near = state.clusters.values().flat_map(|cluster| {
        let is_missing = |near: &NearMatch<'_>| state.node_named(&cluster.id, &near.node.name).is_none();
        cluster.spec.near_matches(&machine.facts).into_iter().filter(is_missing)
    });
    let sentences: Vec<String> = near.map(|near| near.sentence()).collect();
    (!sentences.is_empty()).then(|| sentences.join("; "))
}

fn cluster_name(state: &State, node: &Node) -> String {
    let cluster = node.placement().and_then(|placement| state.clusters.get(&placement.cluster));
    cluster.map(|cluster| cluster.spec.name.clone()).unwrap_or_default()
}

/// Describes a machine that shares hardware identifiers with an existing node. Returns the message,
/// and the approval options if a command can be suggested.
fn describe_duplicate(
    state: &State,
    machine: &Node,
    duplicate: HardwareMatch<'_>,
    to: Option<&Suggestion>,
) -> (String, Option<String>) {
    let HardwareMatch { node, what, likeness: similarity } = duplicate;
    let replace = || format!("{} --replace", placement_options(state, to));
    let blocker = state.why_not_replaceable(&node.id);
    // A machine that resumes as its node from a backup keeps its etcd member.
    let is_approvable = blocker.is_none() || machine.facts.was_node == node.id.as_str();
    let (verdict, options) = match similarity {
        Likeness::Same | Likeness::Unclear if !node.has_verified_key() && is_approvable => {
            return (machine.message.to_string(), Some(replace()));
        }
        Likeness::Probed => ("is being probed".to_owned(), None),
        Likeness::Another => ("has responded since: they are two machines".to_owned(), Some(beside_options(state, to))),
        Likeness::ReadyInCluster => {
            let text = "is not responding, but its Node is Ready: after a reboot, that changes within about a minute. If \
                 both machines exist, approve it with --alongside";
            (text.to_owned(), None)
        }
        Likeness::Same | Likeness::Unclear if state.is_only_control_plane(node) => (
            "is not responding, and is the only control plane of its cluster: see \
             docs/clusters/replace-control-plane.md"
                .to_owned(),
            None,
        ),
        Likeness::Same if blocker.is_some() => (
            format!(
                "is not responding: it seems to be that machine, with new keys. But {}",
                blocker.unwrap_or_default()
            ),
            None,
        ),
        Likeness::Same if node.locked.is_none() && name_holder(state, to).is_none_or(|holder| holder.id == node.id) => {
            (
                format!(
                    "is not responding: it seems to be that machine of cluster {}, with new keys",
                    cluster_name(state, node)
                ),
                Some(replace()),
            )
        }
        Likeness::Same | Likeness::Unclear => {
            let text = "is not responding, but that is inconclusive: compare the two, then approve it with --alongside if \
                 both machines exist, or with --replace if it is the same one";
            (text.to_owned(), None)
        }
    };
    (format!("it shows the same {what} as {}, which {verdict}", node.label()), options)
}

/// Returns the existing node, if any, that already has the name suggested for a machine that awaits
/// approval.
fn name_holder<'a>(state: &'a State, to: Option<&Suggestion>) -> Option<&'a Node> {
    to.and_then(|to| state.node_named(&to.cluster, to.name.as_ref()?))
}

/// Returns the `muster node approve` options that add a machine as a separate node (`--alongside`),
/// although an existing node has the same hardware identifiers.
///
/// If the suggested name is taken, it is omitted. If a control-plane node has that name, the
/// suggested pool is omitted too.
fn beside_options(state: &State, to: Option<&Suggestion>) -> String {
    let holder = name_holder(state, to);
    let to = to.filter(|_| !holder.is_some_and(Node::is_control_plane));
    let to = to.map(|to| Suggestion { name: to.name.clone().filter(|_| holder.is_none()), ..to.clone() });
    format!("{} --alongside", placement_options(state, to.as_ref()))
}

/// Returns a note if the machine has the hardware identifiers of a removed node but a different
/// key.
fn removed_match_note(state: &State, machine: &Node) -> Option<String> {
    let key = &machine.identity.key;
    let was = state.removed_like(key, &machine.facts).filter(|was| !was.keys.contains(key))?;
    Some(format!(
        "a machine with the same hardware identifiers and another key was removed as {} ({})",
        was.label, was.reason
    ))
}

/// Returns a note that Muster's data was rolled back and no longer includes this machine's node or
/// key. Returns `None` unless the machine has presented proof of the rollback.
fn rollback_note(state: &State, machine: &Node, duplicate: Option<HardwareMatch<'_>>) -> Option<String> {
    let has_proved = state.rollback.as_ref().is_some_and(|rollback| rollback.keys.contains(&machine.identity.key));
    let lost =
        if duplicate.is_some() { "its current key" } else { "this node, which may still be running in its cluster" };
    has_proved.then(|| {
        format!(
            "the fleet's data was rolled back and has no record of {lost} (docs/troubleshooting/disaster-recovery.md)"
        )
    })
}

/// Returns the `muster node approve` options that set the machine's cluster, pool and name.
/// Upper-case placeholders mark values that the user must choose.
fn placement_options(state: &State, to: Option<&Suggestion>) -> String {
    if let Some((to, cluster)) = to.and_then(|to| Some((to, state.clusters.get(&to.cluster)?))) {
        let name = to.name.as_ref().map(|name| format!(" --name {name}")).unwrap_or_default();
        return format!(" --cluster {} --pool {}{name}", cluster.spec.name, to.pool);
    }
    let mut clusters = state.clusters.values();
    match (clusters.next(), clusters.next()) {
        (Some(only), None) if only.spec.pools.len() == 1 => String::new(),
        (Some(_), None) => " --pool POOL".into(),
        _ => " --cluster CLUSTER --pool POOL".into(),
    }
}
