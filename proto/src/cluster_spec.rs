//! Converts between a cluster spec and its protobuf message. The message is generated from the spec's
//! type (proto/model/tests/spec_proto.rs), so both have the same JSON form.

use muster_model::{artifact, maintenance::upgrade::NamedFile};
use serde_json::Value;

use crate::admin::v1::{ArtifactFile, ClusterSpec, UpgradeFile};

/// Returns each pool's `maxUnavailable`. The spec has a number or a percentage, and the message has a
/// string for both.
fn budgets(spec: &mut Value) -> impl Iterator<Item = &mut Value> {
    let pools = spec.get_mut("pools").and_then(Value::as_array_mut).into_iter().flatten();
    pools.filter_map(|pool| pool.get_mut("maxUnavailable"))
}

/// Yields an empty message, which servers reject, if kubeadm fields of `spec` are not objects.
impl From<&muster_model::ClusterSpec> for ClusterSpec {
    fn from(spec: &muster_model::ClusterSpec) -> Self {
        let mut json = spec.to_json();
        budgets(&mut json).filter(|it| it.is_number()).for_each(|count| *count = count.to_string().into());
        serde_json::from_value(json).unwrap_or_default()
    }
}

impl ClusterSpec {
    /// Returns the spec as it is written in a cluster file.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let mut json = serde_json::to_value(self).unwrap_or_default();
        for budget in budgets(&mut json) {
            if let Some(count) = budget.as_str().and_then(|text| text.parse::<u64>().ok()) {
                *budget = count.into();
            }
        }
        json
    }

    /// Converts the spec in a server's response. Returns an empty spec if it has an unknown value.
    #[must_use]
    pub fn read(&self) -> muster_model::ClusterSpec {
        serde_json::from_value(self.to_json()).unwrap_or_default()
    }
}

impl From<NamedFile> for UpgradeFile {
    fn from(NamedFile { name, url, sha256, architecture, control_planes_only, .. }: NamedFile) -> Self {
        Self { name, url, sha256, architecture, control_planes_only }
    }
}

impl From<UpgradeFile> for NamedFile {
    fn from(UpgradeFile { name, url, sha256, architecture, control_planes_only }: UpgradeFile) -> Self {
        Self { name, url, sha256, architecture, control_planes_only, ..Self::default() }
    }
}

impl From<artifact::ArtifactFile> for ArtifactFile {
    fn from(file: artifact::ArtifactFile) -> Self {
        let artifact::ArtifactFile { name, sha256, size, uncompressed_sha256, uncompressed_size } = file;
        Self { name, sha256, size, uncompressed_sha256, uncompressed_size }
    }
}

impl From<ArtifactFile> for artifact::ArtifactFile {
    fn from(ArtifactFile { name, sha256, size, uncompressed_sha256, uncompressed_size }: ArtifactFile) -> Self {
        Self { name, sha256, size, uncompressed_sha256, uncompressed_size }
    }
}
