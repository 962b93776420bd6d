//! Spreads the DNS replicas before kubelets restart without a drain.
//!
//! kubeadm leaves both replicas on the first control plane. Before Kubernetes 1.35, a kubelet that starts
//! reports its Pods as not Ready until their next readiness probe (KEP-4781), so DNS would have no endpoint.

use k8s_openapi::api::core::v1::Pod;
use kube::{Client, ResourceExt as _};
use muster_cluster::maintenance::{drain::DrainOptions, gates::AddonProblem};

use super::{
    drain::{evict, pods::BlockReason},
    pod,
};
use crate::kubernetes::{
    error::LinkError,
    http_calls::{full_name, node_rows},
};

/// Moves one replica in each run. It does not try again, because the scheduler may have no other Node for it.
#[derive(Default)]
pub(super) struct Spreader {
    /// The run of the rollout that `evicted` belongs to.
    run: u64,
    /// The UID of the evicted replica, and the number of replicas at that time.
    evicted: Option<(Option<String>, usize)>,
}

/// Returns a replica that can move, if several are Ready and all are on one Node.
fn colocated(replicas: &[Pod]) -> Option<&Pod> {
    let [first, _, ..] = replicas else { return None };
    let is_beside = |it: &Pod| pod::is_ready(it) && pod::node_name(it) == pod::node_name(first);
    (replicas.iter().all(is_beside) && pod::controller(first).is_some()).then_some(first)
}

impl Spreader {
    /// Takes the next step, and returns what maintenance must wait for. `held` returns why no Pod may be evicted now.
    pub(super) async fn step(
        &mut self,
        api: &Client,
        run: u64,
        replicas: &[Pod],
        held: impl FnOnce() -> Option<String>,
    ) -> Result<Option<AddonProblem>, LinkError> {
        if self.run != run {
            *self = Self { run, evicted: None };
        }
        let moving = || "a DNS replica is moving to another Node".to_owned();
        let wait = match (&self.evicted, colocated(replicas)) {
            (Some((uid, count)), _) => {
                let is_settled = |it: &Pod| pod::is_ready(it) || pod::is_unschedulable(it);
                let is_replaced = replicas.iter().filter(|it| is_settled(it)).count() >= *count;
                // An autoscaler may have lowered the number of replicas.
                let is_over = replicas.iter().all(|it| it.uid() != *uid && is_settled(it));
                (!is_replaced && !is_over).then(moving)
            }
            (None, Some(replica)) if node_rows(api).await?.iter().filter(|row| row.ready).count() > 1 => match held() {
                Some(why) => Some(why),
                None => match evict(api, replica, &DrainOptions::default(), false).await {
                    None | Some(BlockReason::Terminating) => {
                        self.evicted = Some((replica.uid(), replicas.len()));
                        Some(moving())
                    }
                    // All replicas are Ready, so waiting would not change a budget's answer.
                    Some(BlockReason::Budget(_) | BlockReason::TwoBudgets) => None,
                    Some(why) => Some(why.describe(&full_name(&replica.metadata))),
                },
            },
            (None, _) => None,
        };
        Ok(wait.map(|message| AddonProblem { message, is_of_rollout: true, ..AddonProblem::default() }))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::http_calls::parse;

    #[test]
    fn replica_moves_only_if_another_keeps_serving_on_the_same_node() {
        let replica = |(node, ready): &(&str, &str)| -> Pod {
            let owner =
                json!({ "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "a", "uid": "1", "controller": true });
            let status = json!({ "conditions": [{ "type": "Ready", "status": ready }] });
            let spec = json!({ "nodeName": node, "containers": [] });
            parse(json!({ "metadata": { "ownerReferences": [owner] }, "spec": spec, "status": status })).unwrap()
        };
        let moves = |all: &[(&str, &str)]| colocated(&Vec::from_iter(all.iter().map(replica))).is_some();
        assert!(moves(&[("a", "True"), ("a", "True")]));
        assert!(!moves(&[("a", "True"), ("b", "True")]));
        assert!(!moves(&[("a", "True"), ("a", "False")]));
        assert!(!moves(&[("a", "True")]));
    }
}
