//! Hashes the state, so that servers can detect divergence between their replicas.

use std::collections::BTreeSet;

use serde::Serialize;
use sha2::{Digest as _, Sha256};

use crate::{
    Change, State,
    record::{Identity, Node},
};

/// The number of parts into which the state is split for hashing. Servers compare one part at a
/// time, in rotation.
pub(crate) const PARTS: u64 = 64;

impl State {
    /// Adds the current content of the records listed in `changes` to `hash`. The result is the
    /// same on all replicas whose states are equal.
    pub fn hash_changed(&self, changes: &BTreeSet<Change>, hash: &mut Sha256) {
        let counters = (self.version, self.now_ms, self.last_event, self.last_job, self.last_server, self.audit.head);
        add(hash, &(counters, self.last_operation));
        for change in changes {
            match change {
                Change::Node(id) => add(hash, &self.nodes.get(id).map(computed_fields)),
                Change::Cluster(id) => add(hash, &self.clusters.get(id)),
                Change::Server(id) => add(hash, &self.servers.get(id)),
                // Covered by the counters above, or by `hash_part`.
                Change::InCluster(_)
                | Change::Event(_)
                | Change::TokenGone(_)
                | Change::UserGone(_)
                | Change::Fleet
                | Change::StateHash
                | Change::Other => {}
            }
        }
    }

    /// Hashes one numbered part of the state. All [`PARTS`] together cover the whole state.
    pub fn hash_part(&self, part: u64, hash: &mut Sha256) {
        let part = part % PARTS;
        if part == 0 {
            add(
                hash,
                &(&self.fleet, &self.rollback, self.left_certified_until_ms, &self.queue_events, self.clock_lead_ms),
            );
        }
        add_part(hash, part, &self.clusters);
        add_part(hash, part, self.nodes.keys().zip(self.nodes.values()));
        add_part(hash, part, &self.removed_nodes);
        add_part(hash, part, self.operations.values().flatten());
        add_part(hash, part, &self.enrolment_tokens);
        add_part(hash, part, &self.bootstrap_tokens);
        add_part(hash, part, &self.servers);
        add_part(hash, part, &self.server_tokens);
        add_part(hash, part, &self.users);
        add_part(hash, part, &self.issuers);
        add_part(hash, part, &self.authors);
        add_part(hash, part, &self.events);
        add_part(hash, part, &self.replies);
    }
}

/// Returns the node fields that are hashed after every change, to detect diverged replicas. Large
/// fields that are copied unchanged from commands are hashed only by [`State::hash_part`].
///
/// A new field may be hashed only once its state version is active.
#[rustfmt::skip]
fn computed_fields(node: &Node) -> impl Serialize {
    let Node {
        id, created_ms, facts: _, facts_revision, identity, approval_status, enrolment_token, phase, message, timeline, locked,
        preflight, preflight_revision, preflight_judged, preflight_passed, boot_id, instances, agent_version, simulated,
        last_seen_ms, attempt, steps, jobs, job_kinds, labelling, drift, maintenance, failure, failures,
        bootstrap_token, observation, attached, departure, probed_ms, other_than, api, requests, revision, install,
        serves_logs, former_labellings, pki_reached,
    } = node;
    let Identity { generation, key, csr: _, sealing_key: _, certificate: _, next, previous, device_key, forced_renewal } = identity;
    let next = next.as_ref().map(|next| (&next.key, &next.device_key));
    let findings = preflight.as_ref().map(|report| &report.findings);
    (
        (id, created_ms, facts_revision, approval_status, enrolment_token, phase, message, timeline, locked, revision),
        (generation, key, identity.certified_until_ms(), next, previous, device_key, forced_renewal, pki_reached),
        (findings, preflight_revision, preflight_judged, preflight_passed),
        (boot_id, instances, agent_version, simulated, last_seen_ms, attached, departure, probed_ms, other_than),
        (attempt, steps, jobs, job_kinds, failure, failures, bootstrap_token),
        (labelling, former_labellings, drift, maintenance, observation, api, requests, install, serves_logs),
    )
}

fn add_part<T: Serialize>(hash: &mut Sha256, part: u64, all: impl IntoIterator<Item = T>) {
    let [skip, step] = [part, PARTS].map(|number| usize::try_from(number).unwrap_or(usize::MAX));
    all.into_iter().skip(skip).step_by(step).for_each(|one| add(hash, &one));
}

fn add(hash: &mut Sha256, what: &impl Serialize) {
    // Records are stored in snapshots, so serialisation cannot fail. Hashing one buffer is cheaper
    // than hashing each JSON token.
    let mut json = Vec::with_capacity(8 * 1024);
    let _written = serde_json::to_writer(&mut json, what);
    json.push(0);
    hash.update(json);
}
