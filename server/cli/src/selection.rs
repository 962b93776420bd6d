//! Selects clusters by name or by label, and changes several of them with one command.

pub(crate) mod change;
mod report;

use clap::Args;
use muster_model::maintenance::label_selector::LabelSelector;
use muster_proto::admin::v1::Cluster;

use crate::client::Session;
use crate::exit::Failure;
use crate::show;

/// The clusters that a command acts on.
#[derive(Debug, Args)]
pub struct Selection {
    /// Cluster name or ID; optional if there is only one cluster
    pub name: Option<String>,
    /// Select clusters by their labels, e.g. env=staging
    #[arg(short = 'l', long, value_name = "LABELS", value_parser = parse_selector, conflicts_with = "name")]
    pub selector: Option<LabelSelector>,
    /// Select all clusters
    #[arg(long, conflicts_with_all = ["name", "selector"])]
    pub all: bool,
}

/// The arguments of every command that can change several clusters.
#[derive(Debug, Args)]
pub struct ChangeArgs {
    /// The clusters to change.
    #[command(flatten)]
    pub clusters: Selection,
    /// Print the plan without changing anything
    #[arg(long)]
    pub dry_run: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
}

impl Selection {
    /// Checks whether the arguments can select more than one cluster.
    pub(crate) fn is_of_several(&self) -> bool {
        self.all || self.selector.is_some()
    }

    /// Returns the selected clusters, sorted by name. `chosen` is the value of `--cluster`.
    ///
    /// # Errors
    /// Fails if no cluster is selected.
    pub(crate) async fn resolve(&self, chosen: Option<&str>, session: &Session) -> Result<Vec<Cluster>, Failure> {
        match &self.selector {
            Some(selector) => matching(selector, session).await,
            None if self.all => {
                let mut clusters = session.clusters("").await?;
                clusters.sort_by_key(|cluster| show::spec(cluster).name);
                if clusters.is_empty() {
                    Err(Failure::not_found("there are no clusters".to_owned()))
                } else {
                    Ok(clusters)
                }
            }
            None => Ok(vec![session.chosen_cluster(self.name.as_deref().or(chosen)).await?]),
        }
    }
}

impl ChangeArgs {
    /// Checks whether a command that changes one cluster without a plan needs one.
    pub(crate) fn needs_plan(&self) -> bool {
        self.dry_run || self.clusters.is_of_several()
    }
}

/// Parses the value of `--selector`.
pub(crate) fn parse_selector(text: &str) -> Result<LabelSelector, String> {
    LabelSelector::try_from(text.to_owned())
}

/// Returns the user's clusters that `selector` matches, sorted by name.
///
/// # Errors
/// Fails if there are none.
pub(crate) async fn matching(selector: &LabelSelector, session: &Session) -> Result<Vec<Cluster>, Failure> {
    let mut clusters = session.clusters("").await?;
    clusters.retain(|cluster| selector.matches(&show::cluster_labels(cluster)));
    if clusters.is_empty() { Err(no_match(selector)) } else { Ok(clusters) }
}

/// Returns the failure for a selector that matches none of the user's clusters.
pub(crate) fn no_match(selector: &LabelSelector) -> Failure {
    Failure::not_found(format!("no cluster matches the selector {:?}", selector.as_str()))
        .with_next("to list the labels: muster get clusters -o wide")
}
