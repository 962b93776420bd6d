//! Creates bootstrap tokens, and checks that their nodes' names are free.

use super::Kubectl;
use crate::instruction::Payload;
use crate::report::{Ended, Seen};

impl Kubectl<'_> {
    /// Applies the payload's token Secrets, and reports which of its `node_names` are Ready Nodes.
    /// A server issues no kubelet certificate for those.
    ///
    /// # Errors
    /// The failure of kubectl. No token is created if the Nodes cannot be listed.
    pub async fn apply_tokens(&self, payload: &Payload) -> Result<Ended, Ended> {
        let mut ready = Vec::new();
        if !payload.node_names.is_empty() {
            // One request for a table. The lines are filtered as they arrive, because the collected
            // output is truncated in a large cluster.
            let mut filter =
                |line: &str| ready.extend(ready_name(line).filter(|name| payload.node_names.contains(name)));
            let output = self.run(&["get", "nodes", "--no-headers"], None, &mut filter).await?;
            if !output.succeeded() {
                return Err(Ended::Failed(self.failure(&output)));
            }
        }
        Ok(match self.apply(payload).await {
            Ended::Succeeded(seen) if !ready.is_empty() => {
                Ended::Succeeded(Seen { result_json: serde_json::json!(ready).to_string(), ..seen })
            }
            ended => ended,
        })
    }
}

/// Returns the name in a row of `kubectl get nodes`, if its status includes `Ready`.
fn ready_name(row: &str) -> Option<String> {
    let mut columns = row.split_whitespace();
    let (name, status) = (columns.next()?, columns.next()?);
    status.split(',').any(|word| word == "Ready").then(|| name.to_owned())
}
