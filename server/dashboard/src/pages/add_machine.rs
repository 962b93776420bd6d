//! The page that creates a token or a join command for a new machine.

use maud::{Html, html};
use serde::Deserialize;

use super::layout::{self, Section};
use super::{View, parts};
use crate::auth::Role;
use crate::choices::{clusters, pools};

pub(super) const PATH: &str = "/add-machine";

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct AddQuery {
    /// The only cluster to offer, or empty for all.
    cluster: String,
}

/// Renders the button that opens the page, if the user may add a machine. `cluster` may be empty.
pub(super) fn button(view: &View<'_>, cluster: &str) -> Html {
    let link = if cluster.is_empty() { PATH.to_owned() } else { parts::link(PATH, &[("cluster", cluster)]) };
    html! { @if view.may(Role::Admin) { a.button #add-machine href=(link) { "Add a machine" } } }
}

pub(super) fn page(view: &View<'_>, query: &AddQuery) -> Html {
    let cluster = view.cluster(&query.cluster).map(|_| query.cluster.as_str());
    let content = html! {
        p.crumbs { a href="/machines" { "Machines" } (parts::cluster_link(cluster.unwrap_or_default())) }
        h1 { "Add a machine" }
        @if !view.may(Role::Admin) { p.empty { "Only an administrator can create a token or a join command." } }
        @else if view.clusters.is_empty() { p.empty { "There is no cluster yet." } }
        @else { (forms(view, cluster)) }
    };
    layout::page(Section::Machines, "Add a machine", view, &content)
}

fn forms(view: &View<'_>, cluster: Option<&str>) -> Html {
    html! {
        div.stack {
            section.card {
                h2 { "With Muster's agent" }
                p.quiet { "Create a token that is valid for up to a day, and run the resulting command on each machine as root." }
                form.row method="post" action="/token" {
                    label { "Pool" (parts::select("pool", &pools(view, cluster))) }
                    label { "Machines" input type="number" name="uses" value="1" min="1" max="100000" required; }
                    button.main { "Create token" }
                }
            }
            section.card {
                h2 { "Without an agent" }
                p.quiet { "Create a " code { "kubeadm join" } " command. Muster cannot upgrade, patch or reboot such a machine." }
                form.row method="post" action="/join-line" {
                    label { "Cluster" (parts::select("cluster", &clusters(view, cluster))) }
                    label { "Role" select name="role" { option value="worker" { "worker" } option value="control-plane" { "control plane" } } }
                    label { "Node name" input name="node" placeholder="the machine's host name"; }
                    button { "Create join command" }
                }
            }
        }
    }
}
