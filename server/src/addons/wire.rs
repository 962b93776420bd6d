//! Parses the add-ons of a request, and renders their status.

use std::io::Read as _;

use flate2::read::GzDecoder;
use muster_kubeadm::addons::{Parsed, Parser, YAML_BYTES_MAX};
use muster_model::{
    addon::{self, AddonSpec},
    check::Faults,
    claim,
    enums::AddonMode,
};
use muster_proto::admin::v1::{AddonFile, AddonSources, AddonStatus, addon_status::Phase};
use muster_state::{
    State,
    record::{Addon, AddonPhase, Cluster},
};
use zeroize::Zeroizing;

use super::Settings;
use crate::{api::wire::time::timestamp, context::OperationError};

pub(super) const FIELD: &str = "spec.addons";

/// An add-on of a request that has been parsed and validated.
pub(crate) struct Submitted {
    pub(super) settings: Settings,
    pub(super) sources: Vec<String>,
    /// The SHA-256 of the chart and its values. Empty for files.
    pub(super) chart_sha256: Vec<u8>,
    pub(super) parsed: Parsed,
}

/// What to do with the content of the add-ons' files.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Content {
    Parse,
    /// Leaves the add-ons without objects. A preview compares only their names and settings.
    Skip,
}

/// Parses and validates add-ons. Call this before storing any other part of a cluster file, so that
/// an invalid add-on changes nothing. It can take seconds, so call it within `cpu_bound`.
///
/// # Errors
/// Returns [`OperationError::Invalid`], naming the add-on and the file.
pub(crate) fn parse(sources: AddonSources, content: Content) -> Result<Vec<Submitted>, OperationError> {
    let (mut specs, mut faults) = (Vec::new(), Faults::default());
    for source in sources.items.iter().take(addon::ADDONS_MAX + 1) {
        let mode = if source.mode.is_empty() { Ok(AddonMode::Managed) } else { claim::word(&source.mode).parse() };
        let mode = mode.map_err(|error| OperationError::invalid(FIELD, format!("mode: {error}")))?;
        let files = source.files.iter().take(addon::FILES_MAX + 1).map(|file| claim::word(&file.name)).collect();
        let (name, namespace) = (source.name.clone(), source.namespace.clone());
        specs.push(AddonSpec { name, namespace, files, mode, ..AddonSpec::default() });
    }
    addon::check(&specs, &mut faults);
    if let Some(fault) = faults.0.into_iter().next() {
        return Err(OperationError::invalid(fault.field, fault.problem));
    }
    let (mut parser, mut all) = (Parser::default(), Vec::new());
    for (source, spec) in sources.items.into_iter().zip(specs) {
        let files = source.files.iter().filter(|_| content == Content::Parse);
        let parsed = parser.parse(&spec.name, spec.namespace(), files.map(decompress));
        let parsed = parsed.map_err(|problem| OperationError::invalid(FIELD, problem))?;
        let (namespace, is_chart) = (spec.namespace().to_owned(), !source.chart_sha256.is_empty());
        let settings = Settings { name: spec.name, namespace, mode: spec.mode, is_chart };
        all.push(Submitted { settings, sources: spec.files, chart_sha256: source.chart_sha256, parsed });
    }
    Ok(all)
}

/// Decompresses at most a little more than an add-on may have, so that the parser refuses the rest.
fn decompress(file: &AddonFile) -> Result<(String, Zeroizing<String>), String> {
    let (name, mut bytes) = (claim::word(&file.name), Zeroizing::new(Vec::new()));
    let read = GzDecoder::new(file.gzip.as_slice()).take(YAML_BYTES_MAX as u64 + 1).read_to_end(&mut bytes);
    read.map_err(|_| format!("{name} is not compressed with gzip"))?;
    Ok((name, Zeroizing::new(muster_common::text::decode(&bytes))))
}

/// Renders the status of an add-on. The content is omitted.
pub(crate) fn render(state: &State, cluster: &Cluster, addon: &Addon) -> AddonStatus {
    let phase = match cluster.addon_phase(addon) {
        AddonPhase::Failed => Phase::Failed,
        AddonPhase::Degraded => Phase::Degraded,
        AddonPhase::Pending => Phase::Pending,
        AddonPhase::Progressing => Phase::Progressing,
        AddonPhase::Ready if addon.is_handed_over => Phase::HandedOver,
        AddonPhase::Ready => Phase::Ready,
    };
    AddonStatus {
        name: addon.name.clone(),
        namespace: addon.content.namespace.clone(),
        mode: addon.content.mode.to_string(),
        sources: addon.content.sources.clone(),
        revision: addon.revision(),
        objects: addon.content.objects,
        phase: phase.into(),
        message: state.addon_message(cluster, addon),
        since: timestamp(addon.since_ms),
    }
}
