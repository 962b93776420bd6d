//! A custodian applies the cluster's manifests, such as its network plugin.

use muster_cluster::job::APPLIED_FIRST;
use serde::Deserialize;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::Kubectl;
use crate::kubeadm::Cause;
use crate::report::{Ended, Failure, Seen};

/// Conflicts are forced: the operator's files say how these objects are to be.
const APPLY: [&str; 6] = ["apply", "--server-side", "--force-conflicts", "--field-manager=muster", "-f", "-"];
/// Waits until the API server serves the kinds of CustomResourceDefinitions. That takes a second.
const ESTABLISHED: [&str; 5] = ["wait", "--for=condition=Established", "--timeout=25s", "-f", "-"];

#[derive(Deserialize)]
struct List {
    items: Vec<Value>,
}

impl Kubectl<'_> {
    /// Applies a JSON `List`: Namespaces and CustomResourceDefinitions first, then the rest.
    pub async fn apply_manifests(&self, list: &[u8]) -> Ended {
        let Ok(List { items }) = serde_json::from_slice(list) else {
            return Ended::Failed(Failure::untouched(Cause::PayloadUnreadable, "the manifests can't be read"));
        };
        let (first, rest): (Vec<&Value>, Vec<&Value>) =
            items.iter().partition(|item| APPLIED_FIRST.iter().any(|kind| item["kind"] == *kind));
        let definitions = first.iter().copied().filter(|item| item["kind"] == "CustomResourceDefinition").collect();
        for (arguments, objects) in [(&APPLY[..], first), (&ESTABLISHED[..], definitions), (&APPLY[..], rest)] {
            if !objects.is_empty()
                && let Err(ended) = self.with_objects(arguments, &objects).await
            {
                return ended;
            }
        }
        Ended::Succeeded(Seen { summary: format!("objects: {}", items.len()), ..Seen::default() })
    }

    async fn with_objects(&self, arguments: &[&str], objects: &[&Value]) -> Result<(), Ended> {
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": objects });
        let stdin = Some(Zeroizing::new(list.to_string().into_bytes()));
        let output = self.run(arguments, stdin, &mut |line| self.feed.line(self.scrubber.line(line))).await?;
        if output.succeeded() {
            return Ok(());
        }
        // kubectl goes on after an object that is refused, and the last of its lines says little.
        let errors = output.lines.iter().filter(|line| !output.stdout.contains(line) && !line.starts_with("Warning:"));
        let errors: Vec<String> = errors.map(|line| self.scrubber.line(line)).collect();
        let failure = self.failure(&output);
        Err(Ended::Failed(if errors.is_empty() {
            failure
        } else {
            Failure::untouched(failure.cause, errors.join(" "))
        }))
    }
}
