//! A cluster's add-ons.

use maud::{Html, html};
use muster_cli::console::plain;
use muster_proto::admin::v1::{AddonStatus, Cluster, addon_status::Phase};

use crate::machines::StatusCategory;
use crate::pages::parts;

/// Renders the add-ons in the order in which they are applied.
pub(super) fn list(cluster: &Cluster) -> Html {
    html! {
        @if cluster.addons.is_empty() {
            p.empty { "Muster applies no add-ons. List manifests and charts under " code { "addons" } " in the cluster file." }
        } @else { ul.card.items { @for addon in &cluster.addons { (item(addon)) } } }
    }
}

fn item(addon: &AddonStatus) -> Html {
    let (kind, state) = match addon.phase() {
        Phase::Ready => (StatusCategory::Good, "Ready"),
        Phase::HandedOver => (StatusCategory::Good, "Handed over"),
        Phase::Pending => (StatusCategory::InProgress, "Pending"),
        Phase::Progressing => (StatusCategory::InProgress, "Rolling out"),
        Phase::Degraded => (StatusCategory::Bad, "Degraded"),
        Phase::Failed => (StatusCategory::Bad, "Failed"),
        Phase::Unspecified => (StatusCategory::AwaitingDecision, "Unknown"),
    };
    html! {
        li #{ "addon-" (addon.name) } {
            div {
                strong { (plain(&addon.name)) }
                @if !addon.namespace.is_empty() { span.quiet { " in " (plain(&addon.namespace)) } }
                @if !addon.message.is_empty() { p { (parts::prose(&addon.message)) } }
                small {
                    (addon.objects) @if addon.objects == 1 { " object" } @else { " objects" } " from " (plain(&addon.sources.join(", ")))
                    " · revision " (addon.revision)
                    @if addon.since.is_some() { " · changed " (parts::ago(addon.since.as_ref())) }
                }
            }
            (parts::badge(kind, state))
        }
    }
}
