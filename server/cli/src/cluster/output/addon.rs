//! Formatting of add-ons.

use jiff::Timestamp;
use muster_proto::admin::v1::{AddonStatus, Cluster, addon_status::Phase};
use serde::Serialize;

use crate::console::{CellColour, Table, age};
use crate::show::cluster_name;
use crate::show::listing::Item;

/// An add-on and the name of its cluster.
#[derive(Clone, Serialize)]
pub(crate) struct AddonItem {
    cluster: String,
    #[serde(flatten)]
    status: AddonStatus,
}

impl AddonItem {
    /// Lists the add-ons of all `clusters`.
    pub(crate) fn of_clusters(clusters: &[Cluster]) -> Vec<Self> {
        let mut items = Vec::new();
        for cluster in clusters {
            items.extend(cluster.addons.iter().cloned().map(|status| Self { cluster: cluster_name(cluster), status }));
        }
        items
    }
}

impl Item for AddonItem {
    const KIND: &'static str = "Addon";
    const LIST: &'static str = "AddonList";
    const CLUSTER: Option<fn(&Self) -> &str> = Some(|item| item.cluster.as_str());

    fn name(&self) -> String {
        format!("addon/{}/{}", self.cluster, self.status.name)
    }

    fn table(items: &[Self], _: bool, now: Timestamp) -> Table {
        let mut table = Table::new(["NAME", "PHASE", "SINCE", "MODE", "REVISION", "OBJECTS"]);
        for Self { status, .. } in items {
            let cells = [
                status.name.clone(),
                status.phase().as_str_name().to_owned(),
                age(status.since.as_ref(), now),
                status.mode.clone(),
                status.revision.to_string(),
                status.objects.to_string(),
            ];
            let is_bad = matches!(status.phase(), Phase::Failed | Phase::Degraded);
            table.row(cells).highlight("PHASE", is_bad.then_some(CellColour::Bad));
        }
        table
    }

    fn note(&self) -> Option<String> {
        let AddonStatus { name, message, .. } = &self.status;
        (!message.is_empty()).then(|| format!("{name} in cluster {}: {message}", self.cluster))
    }
}
