//! Which Kubernetes version has reached which cluster.

use std::collections::BTreeSet;

use maud::{Markup, html};
use muster_cli::console::plain;
use muster_model::release::VersionNumbers;
use muster_proto::admin::v1::ClusterSummary;

use super::{View, parts};

/// Renders a row for each version, newest first. It has the clusters that run the version, and those that
/// are being upgraded to it. The section is empty unless there are several clusters.
pub(super) fn section(view: &View<'_>) -> Markup {
    let clusters = muster_cli::verdict::cluster_summaries(view.clusters.values());
    let all: BTreeSet<&str> = clusters
        .iter()
        .flat_map(|it| [it.version.as_str(), it.target_version.as_str()])
        .filter(|it| !it.is_empty())
        .collect();
    let mut versions = Vec::from_iter(all);
    versions.sort_by_key(|version| std::cmp::Reverse(VersionNumbers::of(version)));
    let rows = html! { @for version in &versions { (row(version, &clusters)) } };
    html! {
        section #fleet-versions data-live {
            @if clusters.len() > 1 && !versions.is_empty() {
                h2 { "Versions" }
                (parts::table("Versions", &["Kubernetes", "Runs in", "Being upgraded to it"], &rows))
            }
        }
    }
}

fn row(version: &str, clusters: &[ClusterSummary]) -> Markup {
    let running = clusters.iter().filter(|it| it.version == version);
    let upgrading = clusters.iter().filter(|it| it.target_version == version);
    html! {
        tr {
            th scope="row" { (plain(version)) }
            td.text { @for (at, it) in running.enumerate() { @if at > 0 { ", " } (parts::cluster_link(&it.name)) } }
            td.text {
                @for it in upgrading { div { (parts::cluster_link(&it.name)) small { (parts::prose(&it.waits_for)) } } }
            }
        }
    }
}
