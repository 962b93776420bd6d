//! Links that replace the commands whose output is a page of the dashboard.

use maud::{Html, html};
use muster_cli::console::plain;
use muster_cli::verdict::{Kind, Problem};
use muster_model::unit_log::Unit;

use super::{View, parts};
use crate::auth::Role;
use crate::machines::display_name;

/// A part of the cluster page.
#[derive(Clone, Copy)]
pub(super) enum Part {
    Conditions,
    Maintenance,
    Addons,
    Backups,
    Configuration,
}

impl Part {
    /// Returns the part that has the details of a problem.
    pub(super) fn about(problem: &Problem) -> Self {
        match problem.kind() {
            Kind::AddonNotReady => Self::Addons,
            Kind::SnapshotOld | Kind::RestoreUnverified | Kind::RestorePartlyChecked => Self::Backups,
            // Stopped work refers to its cluster only for the local changes.
            Kind::ConfigurationMismatch | Kind::MaintenanceStopped => Self::Configuration,
            Kind::MaintenanceWaiting | Kind::InProgress => Self::Maintenance,
            _ => Self::Conditions,
        }
    }

    fn link(self, view: &View<'_>, cluster: &str) -> Option<Link> {
        let (id, title) = match self {
            Self::Conditions => ("conditions", "Conditions"),
            Self::Maintenance => ("maintenance", "Maintenance"),
            Self::Addons => ("addons", "Add-ons"),
            Self::Backups => ("backups", "Backups"),
            Self::Configuration => ("configuration", "Configuration"),
        };
        let link = Link { path: format!("/cluster/{cluster}#{id}"), label: format!("{title} of {cluster}") };
        view.cluster(cluster).map(|_| link)
    }
}

/// What a command is about.
#[derive(Clone, Copy)]
pub(super) struct Topic<'a> {
    /// The cluster of the nodes that it names, or empty if that is unknown. Node names are unique only
    /// within a cluster.
    pub(super) cluster: &'a str,
    /// The part of the cluster page that replaces the cluster's description.
    pub(super) part: Part,
}

struct Link {
    path: String,
    label: String,
}

/// Renders a link to the page that shows the output of `command`, or else the command to copy.
pub(super) fn command(view: &View<'_>, topic: Topic<'_>, command: &str) -> Html {
    match find(view, topic, command) {
        Some(Link { path, label }) => html! { p { a.button.open href=(path) { (plain(&label)) } } },
        None => parts::command(command),
    }
}

fn find(view: &View<'_>, topic: Topic<'_>, command: &str) -> Option<Link> {
    let (mut words, mut rest) = (Vec::new(), command.strip_prefix("muster ")?.split_whitespace());
    let (mut cluster, mut pool, mut unit) = (None, None, None);
    while let Some(word) = rest.next() {
        match word {
            "--cluster" => cluster = Some(rest.next()?),
            "--pool" => pool = Some(rest.next()?),
            "--unit" => unit = Some(rest.next()?.parse::<Unit>().ok()?),
            _ => words.push(word),
        }
    }
    let node = |name: &str| view.node_named(cluster.unwrap_or(topic.cluster), name.trim_start_matches("node/"));
    match words[..] {
        ["logs", name] => {
            let machine = node(name)?;
            let (path, name) = (format!("/logs/{}", machine.id), display_name(machine));
            let Some(unit) = unit else { return Some(Link { path, label: format!("Logs of {name}") }) };
            let link = Link { path: format!("{path}?unit={unit}"), label: format!("Log of {unit} on {name}") };
            view.may(Role::Admin).then_some(link)
        }
        ["describe", "node", name] => {
            let machine = node(name)?;
            Some(Link {
                path: format!("/machine/{}#facts", machine.id),
                label: format!("Details of {}", display_name(machine)),
            })
        }
        ["describe", "cluster", name] => topic.part.link(view, name),
        ["describe", "operation", id] => {
            Some(Link { path: format!("/operation/{id}"), label: format!("Operation {id}") })
        }
        ["get", "addons"] => Part::Addons.link(view, cluster?),
        ["get", "snapshots"] => Part::Backups.link(view, cluster?),
        ["get", "nodes"] => {
            let path = parts::link("/machines", &[("cluster", cluster), ("pool", pool)]);
            Some(Link { path, label: "Machines".to_owned() })
        }
        _ => None,
    }
}
