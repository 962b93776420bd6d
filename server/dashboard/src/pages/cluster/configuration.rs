//! A cluster's settings and local changes.

use maud::{Html, html};
use muster_cli::console::{plain, plain_lines};
use muster_model::ClusterSpec;
use muster_proto::admin::v1::Cluster;

/// Renders the main settings of the cluster file, and the local changes that differ from it.
pub(super) fn card(cluster: &Cluster, spec: &ClusterSpec) -> Html {
    let settings = [
        ("Pod subnet", spec.kubernetes.pod_subnet.as_str()),
        ("Service subnet", spec.service_subnets()),
        ("Virtual IP", spec.kubernetes.virtual_ip.as_str()),
        ("DNS domain", spec.kubernetes.dns_domain.as_str()),
        ("Origin", cluster.origin.as_str()),
    ];
    html! {
        div.card {
            dl {
                @if let Some(it) = &cluster.configuration {
                    dt { "Generation" }
                    dd { (it.generation) @if it.published_generation == it.generation { ", rolled out" } @else { "; the last to be rolled out was " (it.published_generation) } }
                }
                @for (name, value) in settings { @if !value.is_empty() { dt { (name) } dd { (plain(value)) } } }
            }
            @if let Some(it) = &cluster.configuration {
                @for line in &it.drift { p.ask { "Local change: " (plain(line)) } }
                @if !it.keep.is_empty() {
                    p { "To keep the local changes, add these lines to the cluster file:" }
                    pre tabindex="0" { (plain_lines(&it.keep)) }
                }
            }
        }
    }
}
