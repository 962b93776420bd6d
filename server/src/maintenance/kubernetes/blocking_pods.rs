//! Finds the Pods that can block a drain, so that a rollout plan can list them.

use std::collections::BTreeMap;

use k8s_openapi::api::{core::v1::Pod, policy::v1::PodDisruptionBudget};
use kube::{
    Client, ResourceExt as _,
    core::{Selector, SelectorExt as _},
};
use muster_model::{
    claim::{CLAIM_MAX, clip_to},
    maintenance::drain::{BLOCKING_PODS_MAX, BlockingPod, Obstacle},
};

use super::{
    drain::pods::{has_empty_dir, is_never_evicted},
    pod::{self, NOT_TERMINATED},
};
use crate::clock::now_ms;
use crate::kubernetes::{
    error::LinkError,
    http_calls::{count, for_each, full_name, list, or_empty},
};

/// The maximum number of PodDisruptionBudgets that are named for one Pod.
const BUDGETS_MAX: usize = 3;

/// A PodDisruptionBudget and its parsed selector.
type Budget = (PodDisruptionBudget, Selector);

/// Lists the Pods that can block a drain, up to [`BLOCKING_PODS_MAX`] for each cause.
pub(super) async fn find(api: &Client) -> Result<Vec<BlockingPod>, LinkError> {
    let mut budgets: BTreeMap<String, Vec<Budget>> = BTreeMap::new();
    for budget in list::<PodDisruptionBudget>(api, "/apis/policy/v1/poddisruptionbudgets").await? {
        // A budget without a selector selects no Pod.
        if let Some(selector) = budget.spec.as_ref().and_then(|spec| pod::parse_selector(spec.selector.as_ref()?)) {
            budgets.entry(or_empty(&budget.metadata.namespace).to_owned()).or_default().push((budget, selector));
        }
    }
    let (mut found, now_ms) = (BTreeMap::<Obstacle, Vec<BlockingPod>>::new(), now_ms());
    for_each(api, &format!("/api/v1/pods?fieldSelector={NOT_TERMINATED}"), |object: &Pod| {
        let of_namespace = budgets.get(or_empty(&object.metadata.namespace)).map_or(&[][..], Vec::as_slice);
        for (obstacle, budgets) in obstacles(object, of_namespace, now_ms) {
            let listed = found.entry(obstacle).or_default();
            if listed.len() < BLOCKING_PODS_MAX {
                let node = clip_to(pod::node_name(object), CLAIM_MAX);
                listed.push(BlockingPod { pod: full_name(&object.metadata), node, obstacle, budgets });
            }
        }
    })
    .await?;
    Ok(found.into_values().flatten().collect())
}

/// Returns the reasons why one Pod can block a drain, each with the names of the budgets involved.
/// `budgets` are the disruption budgets in the Pod's namespace.
fn obstacles(object: &Pod, budgets: &[Budget], now_ms: u64) -> Vec<(Obstacle, Vec<String>)> {
    let mut all = Vec::new();
    if is_never_evicted(object) || pod::node_name(object).is_empty() {
        return all;
    }
    if pod::is_terminating(object) {
        all.extend(pod::is_stuck(object, now_ms).then(|| (Obstacle::StuckTerminating, Vec::new())));
        return all;
    }
    all.extend(pod::controller(object).is_none().then(|| (Obstacle::NoController, Vec::new())));
    all.extend(has_empty_dir(object).then(|| (Obstacle::EmptyDir, Vec::new())));
    // The API server evicts a pending Pod regardless of its budgets.
    let applies = |selector: &Selector| pod::phase(object) != "Pending" && selector.matches(object.labels());
    let own: Vec<&PodDisruptionBudget> =
        budgets.iter().filter(|(_, selector)| applies(selector)).map(|(budget, _)| budget).collect();
    let of_budgets = match own[..] {
        [] => None,
        [budget] => refuses(budget, object).then_some(Obstacle::ExhaustedBudget),
        _ => Some(Obstacle::SeveralBudgets),
    };
    let names = own.into_iter().take(BUDGETS_MAX).map(|budget| full_name(&budget.metadata));
    all.extend(of_budgets.map(|obstacle| (obstacle, names.collect())));
    all
}

/// Checks whether `budget` currently refuses the eviction of a Pod that it selects.
fn refuses(budget: &PodDisruptionBudget, object: &Pod) -> bool {
    let counts = budget.status.as_ref().map(|it| [it.disruptions_allowed, it.current_healthy, it.desired_healthy]);
    let [allowed, healthy, desired] = counts.unwrap_or_default().map(count);
    let policy = budget.spec.as_ref().map_or("", |spec| or_empty(&spec.unhealthy_pod_eviction_policy));
    let evicts_unready = policy == "AlwaysAllow" || (healthy >= desired && desired > 0);
    allowed == 0 && (pod::is_ready(object) || !evicts_unready)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::kubernetes::http_calls::parse;

    fn mk_budget(app: &str, allowed: u32) -> Budget {
        let selector = pod::parse_selector(&parse(json!({ "matchLabels": { "app": app } })).unwrap()).unwrap();
        let budget =
            json!({ "metadata": { "namespace": "ns", "name": app }, "status": { "disruptionsAllowed": allowed } });
        (parse(budget).unwrap(), selector)
    }

    fn obstacles_of(pod: &Value, budgets: &[Budget], now_ms: u64) -> Vec<(Obstacle, Vec<String>)> {
        obstacles(&parse(pod.clone()).unwrap(), budgets, now_ms)
    }

    #[test]
    fn pod_that_blocks_a_drain_is_listed_with_the_reason_and_the_disruption_budgets_involved() {
        let mut pod = json!({ "metadata": { "labels": { "app": "db" } }, "spec": { "nodeName": "w1" } });
        assert_eq!(obstacles_of(&pod, &[], 0), [(Obstacle::NoController, vec![])]);
        pod["metadata"]["ownerReferences"] = json!([{ "kind": "StatefulSet", "controller": true }]);
        assert_eq!(obstacles_of(&pod, &[mk_budget("db", 1), mk_budget("web", 0)], 0), []);
        assert_eq!(
            obstacles_of(&pod, &[mk_budget("db", 0)], 0),
            [(Obstacle::ExhaustedBudget, vec!["ns/db".to_owned()])]
        );
        assert_eq!(obstacles_of(&pod, &[mk_budget("db", 1), mk_budget("db", 1)], 0)[0].0, Obstacle::SeveralBudgets);
        pod["metadata"]["deletionTimestamp"] = "1970-01-01T00:00:00Z".into();
        assert_eq!(obstacles_of(&pod, &[mk_budget("db", 0)], 60_000), [(Obstacle::StuckTerminating, vec![])]);
        pod["metadata"]["ownerReferences"][0]["kind"] = "DaemonSet".into();
        assert_eq!(obstacles_of(&pod, &[], 60_000), []);
    }
}
