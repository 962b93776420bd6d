//! Spreads the DNS replicas before kubelets restart without a drain.
//!
//! kubeadm leaves both replicas on the first control plane. Before Kubernetes 1.35, a kubelet that starts
//! reports its Pods as not Ready until their next readiness probe (KEP-4781), so DNS would have no endpoint.

use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use muster_model::maintenance::drain::DrainOptions;

use super::{
    drain::{evict, pods::BlockReason},
    pod,
};
use crate::kubernetes::{
    error::LinkError,
    http_calls::{full_name, node_rows},
};

/// Moves one replica for each piece of work. It does not try again, because the scheduler may have no other Node for it.
#[derive(Default)]
pub(super) struct Spreader {
    /// When the work that `has_evicted` belongs to began, in Unix milliseconds.
    since_ms: u64,
    /// Whether this leader has evicted a replica.
    has_evicted: bool,
}

/// Returns a replica that can move, if several are Ready and all are on one Node.
fn colocated<'a>(replicas: &[&'a Pod]) -> Option<&'a Pod> {
    let [first, _, ..] = replicas else { return None };
    let is_beside = |it: &&Pod| pod::is_ready(it) && pod::node_name(it) == pod::node_name(first);
    (replicas.iter().all(is_beside) && pod::controller(first).is_some()).then_some(first)
}

/// Checks whether a replica's replacement is missing or still starting. An earlier leader may have evicted it.
fn is_moving(replicas: &[&Pod]) -> bool {
    let (leaving, staying): (Vec<&Pod>, Vec<&Pod>) = replicas.iter().partition(|it| pod::is_terminating(it));
    let is_starting = |it: &&Pod| !pod::is_ready(it) && !pod::is_unschedulable(it);
    staying.iter().any(is_starting) || (!leaving.is_empty() && staying.len() < 2)
}

impl Spreader {
    /// Takes the next step, and returns what maintenance must wait for. `held` returns why no Pod may be evicted now.
    pub(super) async fn step(
        &mut self,
        api: &Client,
        since_ms: u64,
        replicas: &[Pod],
        held: impl FnOnce() -> Option<String>,
    ) -> Result<Option<String>, LinkError> {
        if self.since_ms != since_ms {
            *self = Self { since_ms, has_evicted: false };
        }
        let (ready, down): (Vec<_>, Vec<_>) = node_rows(api).await?.into_iter().partition(|row| row.ready);
        // A replica on a Node that is down neither starts nor ends.
        let replicas =
            Vec::from_iter(replicas.iter().filter(|it| down.iter().all(|row| row.name != pod::node_name(it))));
        let moving = || "a DNS replica is moving to another Node".to_owned();
        let wait = match colocated(&replicas).filter(|_| !self.has_evicted && ready.len() > 1) {
            Some(replica) => match held() {
                Some(why) => Some(why),
                None => match evict(api, replica, &DrainOptions::default(), false).await {
                    None | Some(BlockReason::Terminating) => {
                        self.has_evicted = true;
                        Some(moving())
                    }
                    // All replicas are Ready, so waiting would not change a budget's answer.
                    Some(BlockReason::Budget(_) | BlockReason::TwoBudgets) => None,
                    Some(why) => Some(why.describe(&full_name(&replica.metadata))),
                },
            },
            None => is_moving(&replicas).then(moving),
        };
        Ok(wait)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::http_calls::parse;

    fn replica(&(node, state): &(&str, &str)) -> Pod {
        let owner =
            json!({ "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "a", "uid": "1", "controller": true });
        let deleted = (state == "Terminating").then_some("2026-01-01T00:00:00Z");
        let conditions = match state {
            "Ready" | "Terminating" => json!([{ "type": "Ready", "status": "True" }]),
            "Unschedulable" => json!([{ "type": "PodScheduled", "status": "False", "reason": state }]),
            _ => json!([]),
        };
        let metadata = json!({ "ownerReferences": [owner], "deletionTimestamp": deleted });
        let spec = json!({ "nodeName": node, "containers": [] });
        parse(json!({ "metadata": metadata, "spec": spec, "status": { "conditions": conditions } })).unwrap()
    }

    fn holds(check: impl Fn(&[&Pod]) -> bool, all: &[(&str, &str)]) -> bool {
        check(&Vec::from_iter(&Vec::from_iter(all.iter().map(replica))))
    }

    #[test]
    fn replica_moves_only_if_another_keeps_serving_on_the_same_node() {
        let moves = |all| holds(|it| colocated(it).is_some(), all);
        assert!(moves(&[("a", "Ready"), ("a", "Ready")]));
        assert!(!moves(&[("a", "Ready"), ("b", "Ready")]));
        assert!(!moves(&[("a", "Ready"), ("a", "Pending")]));
        assert!(!moves(&[("a", "Ready")]));
    }

    #[test]
    fn replicas_alone_show_a_move_until_the_replacement_is_ready_or_unschedulable() {
        let waits = |all| holds(is_moving, all);
        assert!(waits(&[("a", "Ready"), ("a", "Terminating")]));
        assert!(waits(&[("a", "Ready"), ("", "Pending")]));
        assert!(waits(&[("a", "Ready"), ("a", "Terminating"), ("b", "Pending")]));
        assert!(!waits(&[("a", "Ready"), ("a", "Terminating"), ("b", "Ready")]));
        assert!(!waits(&[("a", "Ready"), ("", "Unschedulable")]));
        assert!(!waits(&[("a", "Ready")]));
    }
}
