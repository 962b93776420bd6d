//! A custodian checks that what was set in its cluster is still so, and that each member of etcd
//! has a Node.

use super::Kubectl;
use crate::report::{Ended, Failure, Seen};

const SYSTEM: &str = "--namespace=kube-system";
/// One line for each Pod, with the fields of [`StaticPod`].
const PODS: &str = r#"jsonpath={range .items[*]}{.spec.nodeName},{.metadata.labels.component},{.metadata.annotations.kubernetes\.io/config\.hash},{.status.conditions[?(@.type=="Ready")].status}{"\n"}{end}"#;

/// One of kubeadm's static Pods, as the cluster's API shows it.
#[derive(Debug)]
pub struct StaticPod {
    /// The name of its Node.
    pub node: String,
    /// Such as `kube-apiserver`.
    pub component: String,
    /// Changes with its file.
    pub hash: String,
    /// Its Ready condition is True.
    pub ready: bool,
}

/// The end of a check that has set these things again. The servers tell of a summary that is not
/// empty.
pub fn set_again(ended: Result<(), Ended>, done: &[String]) -> Ended {
    let summary = done.join(", ");
    match ended {
        Ok(()) => Ended::Succeeded(Seen { summary, ..Seen::default() }),
        Err(Ended::Failed(failure)) if !done.is_empty() => {
            let message = format!("after it had set again {summary}: {}", failure.message);
            Ended::Failed(Failure::untouched(failure.cause, message))
        }
        Err(ended) => ended,
    }
}

impl Kubectl<'_> {
    /// The static Pods of all control planes.
    ///
    /// # Errors
    /// How the call ended, if the cluster can't be asked.
    pub async fn static_pods(&self) -> Result<Vec<StaticPod>, Ended> {
        let lines = self.stdout(&["get", "pods", SYSTEM, "-l", "tier=control-plane", "-o", PODS]).await?;
        let pod = |line: &String| {
            let [node, component, hash, ready] =
                line.split(',').map(str::to_owned).collect::<Vec<_>>().try_into().ok()?;
            Some(StaticPod { node, component, hash, ready: ready == "True" }).filter(|pod| !pod.hash.is_empty())
        };
        Ok(lines.iter().filter_map(pod).collect())
    }
}
