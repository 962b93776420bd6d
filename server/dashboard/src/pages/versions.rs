//! Which Kubernetes version has reached which cluster, and which versions a cluster can be upgraded to.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Html, html};
use muster_cli::console::plain;
use muster_cli::show;
use muster_model::release::versions::{MINOR_VERSIONS, MinorVersion, Source};
use muster_model::release::{VersionNumbers, minor};
use muster_proto::admin::v1::{Cluster, ClusterSummary};

use super::{View, parts, problems};
use crate::auth::Role;
use crate::cache::now;
use crate::machines::StatusCategory;

/// Renders a row for each version, newest first. It has the clusters that run the version, and those that
/// are being upgraded to it. The section is empty unless there are several clusters.
pub(super) fn section(view: &View<'_>) -> Html {
    let clusters = muster_cli::verdict::cluster_summaries(view.clusters.values());
    let all: BTreeSet<&str> = clusters
        .iter()
        .flat_map(|it| [it.version.as_str(), it.target_version.as_str()])
        .filter(|it| !it.is_empty())
        .collect();
    let mut versions = Vec::from_iter(all);
    versions.sort_by_key(|version| std::cmp::Reverse(VersionNumbers::of(version)));
    let rows = html! { @for version in &versions { (row(view, version, &clusters)) } };
    html! {
        section #fleet-versions data-live {
            @if clusters.len() > 1 && !versions.is_empty() {
                h2 { "Versions" }
                (parts::table("Versions", &["Kubernetes", "Runs in", "Being upgraded to it"], &rows))
            }
        }
    }
}

fn row(view: &View<'_>, version: &str, clusters: &[ClusterSummary]) -> Html {
    let running = clusters.iter().filter(|it| it.version == version);
    let upgrading = clusters.iter().filter(|it| it.target_version == version);
    html! {
        tr {
            th scope="row" { (plain(version)) }
            td.text { @for (at, it) in running.enumerate() { @if at > 0 { ", " } (parts::cluster_link(&it.name)) } }
            td.text {
                @for it in upgrading {
                    div { (parts::cluster_link(&it.name)) @if !problems::is_stated(view, &it.name, &it.waits_for) { small { (parts::prose(&it.waits_for)) } } }
                }
            }
        }
    }
}

/// A version that is newer than a cluster's, and the clusters of the fleet that run it.
pub(super) struct Release {
    pub(super) version: String,
    clusters: Vec<String>,
}

/// Returns the versions in the fleet that are newer than that of `cluster`, oldest first.
pub(super) fn newer_releases(view: &View<'_>, cluster: &Cluster) -> Vec<Release> {
    let Some(own) = VersionNumbers::of(&cluster.running_version) else { return Vec::new() };
    let mut all: BTreeMap<VersionNumbers, Release> = BTreeMap::new();
    for other in view.clusters.values() {
        if let Some(numbers) = VersionNumbers::of(&other.running_version).filter(|numbers| *numbers > own) {
            let new = || Release { version: other.running_version.clone(), clusters: Vec::new() };
            all.entry(numbers).or_insert_with(new).clusters.push(show::cluster_name(other));
        }
    }
    all.into_values().collect()
}

/// Returns the released minor versions after that of `cluster`, oldest first.
fn newer_minors(cluster: &Cluster) -> Vec<&'static MinorVersion> {
    let Some(own) = minor(&cluster.running_version) else { return Vec::new() };
    MINOR_VERSIONS.iter().filter(|it| it.minor > own && !matches!(it.source, Source::PreRelease(_))).collect()
}

/// Renders the note below a cluster's version, which names a newer one if there is one.
pub(super) fn hint(view: &View<'_>, cluster: &Cluster) -> Html {
    let release = newer_releases(view, cluster).pop().map(|it| plain(&it.version));
    let newer = release.or_else(|| newer_minors(cluster).last().map(|it| format!("1.{}", it.minor)));
    html! {
        @if let Some(rollout) = show::running_rollout(cluster).filter(|it| show::is_upgrade(it)) { "Being upgraded to " (plain(&rollout.to)) }
        @else if let Some(newer) = newer { a href="#available" { (newer) " is available" } }
        @else if !cluster.running_version.is_empty() { "No newer version is known" }
    }
}

/// Renders a cluster's version, the newer ones that other clusters run, and the newer minor versions.
pub(super) fn available(view: &View<'_>, cluster: &Cluster) -> Html {
    let Some(own) = minor(&cluster.running_version) else {
        return html! { p.empty { "No API server has reported its version." } };
    };
    let name = show::cluster_name(cluster);
    let desired = cluster.spec.as_ref().and_then(|spec| spec.kubernetes.as_ref()).map_or("", |it| it.version.as_str());
    html! {
        ul.card.items {
            li {
                div {
                    strong { (plain(&cluster.running_version)) }
                    @if !desired.is_empty() && desired != cluster.running_version { span.quiet { " (desired: " (plain(desired)) ")" } }
                    @if let Some(known) = MinorVersion::known(own) { small { (support(known)) } }
                }
                @if muster_health::end_of_life_warning(&cluster.running_version, now()).is_some() { (parts::badge(StatusCategory::Bad, "End of life")) }
                span.badge.quiet { "Running" }
            }
            @for release in newer_releases(view, cluster) {
                li {
                    div {
                        strong { (plain(&release.version)) }
                        small { "Runs in " @for (at, other) in release.clusters.iter().enumerate() { @if at > 0 { ", " } (parts::cluster_link(other)) } }
                    }
                    @if view.may(Role::Admin) { a.button href=(parts::link("/upgrade", &[("cluster", &name), ("to", &release.version)])) { "Plan upgrade" } }
                }
            }
            @for known in newer_minors(cluster) {
                li { div {
                    strong { "1." (known.minor) }
                    small { @if known.minor == own + 1 { "The next minor version. " } @else { "After 1." (known.minor - 1) ". " } (support(known)) }
                } }
            }
            li { small { "Muster knows the minor versions, and the releases in this fleet. It does not look for new patch releases." } }
        }
    }
}

/// Renders when the Kubernetes project's support for a minor version ends.
fn support(version: &MinorVersion) -> Html {
    let Ok(end) = format!("{}T23:59:59Z", version.end_of_life).parse::<jiff::Timestamp>() else { return html! {} };
    let at = muster_proto::Timestamp { seconds: end.as_second(), nanos: 0 };
    html! { @if end > now() { "Its support ends " } @else { "Its support ended " } (parts::until(Some(&at))) "." }
}
