//! A custodian brings changed labels and taints of a pool to Nodes that exist.

use muster_cluster::{NodeName, Relabel};

use super::Kubectl;
use crate::kubeadm::Cause;
use crate::report::{Ended, Failure, Seen};

/// Tries for one Node. Taints are patched only at the version that was read, and the kubelet
/// writes its status in between now and then.
const TRIES: usize = 3;

impl Kubectl<'_> {
    /// Applies a [`Relabel`], given as JSON. A Node that is not there needs nothing.
    pub async fn label_nodes(&self, argument: &str) -> Ended {
        let Ok(relabel) = serde_json::from_str::<Relabel>(argument) else {
            return Ended::Failed(Failure::untouched(Cause::PayloadUnreadable, "the change of labels can't be read"));
        };
        for name in &relabel.nodes {
            let mut ended = self.label_node(&relabel, name).await;
            for _ in 1..TRIES {
                if matches!(&ended, Err(Ended::Failed(failure)) if failure.cause != Cause::TimedOut) {
                    ended = self.label_node(&relabel, name).await;
                }
            }
            if let Err(ended) = ended {
                return ended;
            }
        }
        Ended::Succeeded(Seen { summary: format!("Nodes: {}", relabel.nodes.len()), ..Seen::default() })
    }

    async fn label_node(&self, relabel: &Relabel, name: &NodeName) -> Result<(), Ended> {
        let look = ["get", "node", name.as_str(), "--ignore-not-found", "-o", "json"];
        let text = self.stdout(&look).await?.concat();
        if text.is_empty() {
            return Ok(());
        }
        let unreadable = |_| Ended::Failed(Failure::untouched(Cause::Unknown, format!("Node {name} can't be read")));
        let Some(patch) = relabel.patch(&serde_json::from_str(&text).map_err(unreadable)?) else { return Ok(()) };
        self.stdout(&["patch", "node", name.as_str(), "--type=merge", "-p", &patch.to_string()]).await.map(drop)
    }
}
