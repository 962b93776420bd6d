//! The file changes and restarts that an update plans.

use std::collections::BTreeMap;
use std::io;

use muster_model::configuration::{APPLIED_PATH, NodeConfiguration};
use zeroize::Zeroizing;

use crate::host::Host;
use crate::host::content::{Content, read_content};
use crate::host::static_pods::Pod;
use crate::jobs::configuration::baseline::Baseline;
use crate::jobs::configuration::{BASELINE, Scope};
use crate::jobs::kubeadm::units::KUBEADM_DROP_IN;
use crate::jobs::write_failure;
use crate::report::JobResult;

/// A planned set of file changes and restarts for a node's control plane or kubelet.
pub(crate) struct Change {
    pub(crate) scope: Scope,
    /// The permissions and content of each file to write, by path. `None` deletes the file.
    pub(crate) files: BTreeMap<String, Option<(u32, Content)>>,
    /// The static Pods to restart.
    pub(crate) pods: Vec<Pod>,
    /// Whether the kubelet must be restarted, even if no static Pod is.
    pub(super) restarts_kubelet: bool,
    /// The expected content of the node's files after this change, for drift detection.
    pub(super) baseline: Baseline,
    /// The node's configuration after the change, or `None` if it stays the same.
    pub(super) applied: Option<NodeConfiguration>,
}

impl Change {
    /// Creates a change that does nothing.
    pub(super) fn new(scope: Scope, baseline: Baseline) -> Self {
        Self { scope, files: BTreeMap::new(), pods: Vec::new(), restarts_kubelet: false, baseline, applied: None }
    }

    /// Creates a change that does nothing, for a job that renders no files.
    pub(in crate::jobs) fn keeping_baseline(host: &dyn Host, scope: Scope) -> Self {
        let stored = Baseline::load(host);
        Self::new(scope, if stored.is_current(host) { stored } else { stored.without_rendered() })
    }

    /// Adds a file to write.
    pub(in crate::jobs) fn write(&mut self, path: &str, mode: u32, content: &[u8]) {
        self.files.insert(path.to_owned(), Some((mode, Zeroizing::new(content.to_vec()))));
    }

    /// Adds a file to write, or to delete if `content` is empty, unless that would change nothing.
    pub(in crate::jobs) fn ensure(&mut self, host: &dyn Host, path: &str, mode: u32, content: &[u8]) {
        if self.read(host, path).unwrap_or_default().as_slice() != content {
            self.files.insert(path.to_owned(), (!content.is_empty()).then(|| (mode, Zeroizing::new(content.to_vec()))));
        }
    }

    /// Adds a static Pod to restart.
    pub(in crate::jobs) fn restart(&mut self, pod: Pod) {
        if !self.pods.contains(&pod) {
            self.pods.push(pod);
        }
    }

    /// Returns the names of the components that the change restarts, or `nothing`.
    pub(in crate::jobs) fn describe_restarts(&self) -> String {
        let mut restarted: Vec<&str> = self.pods.iter().map(|pod| pod.name).collect();
        restarted.extend(self.restarts_kubelet.then_some("kubelet"));
        if restarted.is_empty() { "nothing".to_owned() } else { restarted.join(", ") }
    }

    /// Returns the content that a file has after the change.
    pub(crate) fn read(&self, host: &dyn Host, path: &str) -> Option<Content> {
        match self.files.get(path) {
            Some(file) => file.as_ref().map(|(_, content)| content.clone()),
            None => read_content(host, path),
        }
    }

    /// Adds the agent's own records to the files to write: the expected file contents (the
    /// baseline) and the applied configuration.
    pub(super) fn add_records(&mut self) -> io::Result<()> {
        let baseline = Zeroizing::new(serde_json::to_vec(&self.baseline)?);
        self.write(BASELINE, 0o600, &baseline);
        if let Some(applied) = self.applied.take() {
            self.write(APPLIED_PATH, 0o600, &serde_json::to_vec(&applied)?);
        }
        Ok(())
    }

    /// Writes the changed files. The record of the applied configuration is written last, because
    /// it marks the change as complete. kubeadm's drop-in comes before it, because with the drop-in, a
    /// boot makes the kubelet read the other files.
    pub(in crate::jobs) fn write_files(&self, host: &dyn Host) -> Result<(), JobResult> {
        let mut files: Vec<_> = self.files.iter().collect();
        files.sort_by_key(|(path, _)| (*path == APPLIED_PATH, *path == KUBEADM_DROP_IN));
        files.into_iter().try_for_each(|(path, file)| {
            let written = match file {
                Some((mode, content)) => host.write_atomic(path, *mode, content),
                None => host.remove(path),
            };
            written.map_err(write_failure(path))
        })
    }
}
