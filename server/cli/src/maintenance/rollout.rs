//! `muster cluster upgrade`, `pause` and `resume`. A rollout runs on the servers, so it
//! continues after these commands exit.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use muster_model::{maintenance::upgrade::NamedFile, release::VersionNumbers};
use muster_proto::admin::v1::{Cluster, MaintenanceRequest, RolloutPlan, UpgradeClusterRequest, UpgradeRelease};

use crate::client::{Session, first_message, request_id};
use crate::console::{Console, plain, plain_lines, read_file};
use crate::exit::{Exit, Failure};
use crate::maintenance::args::{RolloutArgs, UpgradeArgs};
use crate::maintenance::binaries_url::{PublishedBinaries, architectures};
use crate::maintenance::output::rollout_plan;
use crate::selection::ChangeArgs;
use crate::selection::change::{self, Change, Plan, PlanVerdict, Submitted, Until};
use crate::{operation, show};

/// The types of the operations that are rollouts.
pub const TYPES: &[&str] = operation::ROLLOUT_TYPES;
/// The maximum size in bytes of a file that lists the files of releases.
const FILES_BYTES_MAX: u64 = 4 << 20;

/// The binaries and images of each Kubernetes version.
pub(crate) type Files = BTreeMap<String, Vec<NamedFile>>;

pub(crate) async fn upgrade(
    args: &UpgradeArgs,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let upgrade = Upgrade { args, sources: Sources::read(&args.rollout, console)? };
    if args.change.clusters.is_of_several() {
        let until = Until::unless(args.no_wait);
        return Box::pin(change::run_on_selection(&upgrade, (&args.change, chosen), until, session, console)).await;
    }
    let cluster = session.chosen_cluster(args.change.clusters.name.as_deref().or(chosen)).await?;
    let (name, request) = (plain(&show::cluster_name(&cluster)), Box::pin(upgrade.request(&cluster, session)).await?);
    let spinner = console.spinner("inspecting the cluster");
    let (plan, resource) = (plan(&request, session).await?, format!("cluster/{name}"));
    drop(spinner);
    if args.change.dry_run || !plan.blockers.is_empty() {
        console.print_result("RolloutPlan", &plan, &resource, &rollout_plan(&name, &plan))?;
        return check_blockers(&plan);
    }
    if !plan.unchanged {
        console.warn(&rollout_plan(&name, &plan));
        console.confirm("Begin?", args.change.yes)?;
    }
    // Send an unchanged request too, because it updates the options of a running rollout.
    let started = session.call_slow(async |client| client.clusters().upgrade_cluster(request.clone()).await).await?;
    if started.items.is_empty() {
        let text = format!("{resource} already runs {}", plain(&with_v_prefix(&args.to)));
        return console.print_result("Cluster", &cluster, &resource, &text);
    }
    operation::finish(&started.items, args.no_wait, session, console).await
}

/// The upgrade that a command line requests.
struct Upgrade<'a> {
    args: &'a UpgradeArgs,
    sources: Sources,
}

impl Upgrade<'_> {
    async fn request(&self, cluster: &Cluster, session: &Session) -> Result<UpgradeClusterRequest, Failure> {
        let (args, from) = (self.args, show::spec(cluster).kubernetes.version);
        Ok(UpgradeClusterRequest {
            request_id: request_id(),
            releases: self.sources.releases(cluster, &from, &args.to, session).await?,
            cluster: cluster.id.clone(),
            options: Some(args.rollout.options()),
        })
    }
}

impl Change for Upgrade<'_> {
    type Target = Cluster;
    type Request = UpgradeClusterRequest;

    fn verb(&self) -> &'static str {
        "Upgrade"
    }

    async fn plan(
        &self,
        cluster: Cluster,
        session: &Session,
        console: &mut Console,
    ) -> Result<Plan<Self::Request>, Failure> {
        let request = Box::pin(self.request(&cluster, session)).await?;
        let _spinner = console.spinner("inspecting the cluster");
        let planned = Box::pin(plan(&request, session)).await?;
        let verdict = match check_blockers(&planned) {
            Err(blocked) => PlanVerdict::Blocked(blocked),
            Ok(()) if planned.unchanged => PlanVerdict::Proceed(request),
            Ok(()) => PlanVerdict::Confirm(request),
        };
        let text = rollout_plan(&show::cluster_name(&cluster), &planned);
        Ok(Plan { text, details: change::details(&planned, console)?, verdict })
    }

    async fn submit(&self, request: Self::Request, session: &Session, _: &mut Console) -> Result<Submitted, Failure> {
        let started =
            session.call_slow(async |client| client.clusters().upgrade_cluster(request.clone()).await).await?;
        let message = if started.items.is_empty() {
            format!("already runs {}", with_v_prefix(&self.args.to))
        } else {
            String::new()
        };
        Ok(Submitted { message, operations: started.items, ..Submitted::default() })
    }
}

/// Checks that nothing blocks `plan`.
///
/// # Errors
/// Fails if `plan` has blockers. The error lists them, and any lines that the user can add to the
/// cluster file to keep changes that were made directly on the nodes.
pub(crate) fn check_blockers(plan: &RolloutPlan) -> Result<(), Failure> {
    if plan.blockers.is_empty() {
        return Ok(());
    }
    let reasons: String = plan.blockers.iter().map(|why| format!("\n  {}", plain(&why.to_string()))).collect();
    let keep = match plan.keep.as_str() {
        "" => String::new(),
        keep => format!("\nTo keep the local changes, add these lines to the cluster file:\n{}", plain_lines(keep)),
    };
    Err(Failure::new(Exit::Invalid, format!("the rollout cannot begin:{reasons}{keep}")))
}

/// The intermediate versions and the files that a command line names for its upgrades.
pub(crate) struct Sources {
    via: Vec<String>,
    /// The content of `--files`.
    files: Option<Files>,
    binaries: Option<PublishedBinaries>,
}

impl Sources {
    /// Reads the file that `--files` names, if any.
    ///
    /// # Errors
    /// Fails if it is unreadable or invalid.
    pub(crate) fn read(args: &RolloutArgs, console: &mut Console) -> Result<Self, Failure> {
        let files = args.files.as_deref().map(|path| read_files(path, console)).transpose()?;
        Ok(Self { via: args.via.clone(), files, binaries: args.binaries_url.clone().map(PublishedBinaries::new) })
    }

    /// Returns the [`releases`] of an upgrade of `cluster`, with the binaries of `--binaries-url`.
    ///
    /// # Errors
    /// Fails if a version has no files, or a checksum cannot be downloaded.
    pub(crate) async fn releases(
        &self,
        cluster: &Cluster,
        from: &str,
        to: &str,
        session: &Session,
    ) -> Result<Vec<UpgradeRelease>, Failure> {
        let mut all = releases(from, &self.via, to, self.files.as_ref())?;
        if let Some(binaries) = &self.binaries {
            let nodes = Box::pin(session.nodes_in(&cluster.id)).await?;
            binaries.add_to(&mut all, &architectures(&nodes)?).await?;
        }
        Ok(all)
    }
}

fn with_v_prefix(version: &str) -> String {
    format!("v{}", version.trim_start_matches('v'))
}

fn read_files(path: &Path, console: &mut Console) -> Result<Files, Failure> {
    let content = read_file(path, FILES_BYTES_MAX, console)?;
    let files: Files = serde_saphyr::from_str(&String::from_utf8_lossy(&content)).map_err(|error| {
        Failure::new(Exit::Invalid, format!("{}: {error}", path.display()))
            .with_next("use this format for each version: v1.34.3: [{ name: kubeadm, url: https://…, sha256: … }, …]")
    })?;
    Ok(files.into_iter().map(|(version, files)| (with_v_prefix(&version), files)).collect())
}

/// Returns the Kubernetes releases that an upgrade from `from` to `to` installs, in order.
///
/// `via` lists the intermediate versions. If it is empty, the latest patch release of each
/// intermediate minor version is taken from `files` (the `--files` option).
pub fn releases(from: &str, via: &[String], to: &str, files: Option<&Files>) -> Result<Vec<UpgradeRelease>, Failure> {
    let minor = |version: &str| VersionNumbers::of(version).map(|numbers| numbers.minor);
    let mut versions: Vec<String> = via.iter().map(|version| with_v_prefix(version)).collect();
    if let (Some(files), Some(from), Some(to), true) = (files, minor(from), minor(to), via.is_empty()) {
        let newest = |of: u32| files.keys().filter(|it| minor(it) == Some(of)).max_by_key(|it| VersionNumbers::of(it));
        let between: BTreeSet<u32> =
            files.keys().filter_map(|it| minor(it)).filter(|it| from < *it && *it < to).collect();
        versions.extend(between.into_iter().filter_map(newest).cloned());
    }
    versions.sort_by_key(|version| VersionNumbers::of(version));
    let release = |version: String| match files.map(|files| files.get(&version).filter(|files| !files.is_empty())) {
        Some(None) => Err(Failure::new(Exit::Invalid, format!("--files has no entry for {}", plain(&version)))),
        named => Ok(UpgradeRelease {
            version,
            files: named.flatten().into_iter().flatten().cloned().map(Into::into).collect(),
        }),
    };
    versions.into_iter().chain([with_v_prefix(to)]).map(release).collect()
}

/// Has a server inspect the cluster and plan the upgrade.
pub async fn plan(request: &UpgradeClusterRequest, session: &Session) -> Result<RolloutPlan, Failure> {
    let responses = session.call_slow(async |client| client.clusters().plan_upgrade(request.clone()).await).await?;
    let plan = first_message(responses).await?;
    plan.ok_or_else(|| Failure::new(Exit::Unreachable, "the server ended the call without sending an upgrade plan"))
}

/// An action that applies to all maintenance in a cluster, rather than to one node.
#[derive(Clone, Copy)]
pub(crate) enum Action {
    Pause,
    Resume,
}

impl Action {
    /// Returns the cluster's state after the action.
    fn result(self) -> &'static str {
        match self {
            Self::Pause => "paused; operations in progress run to completion",
            Self::Resume => "resumed",
        }
    }

    async fn send(self, cluster: String, session: &Session) -> Result<Cluster, Failure> {
        let request = MaintenanceRequest { request_id: request_id(), cluster };
        session
            .call(async |client| match self {
                Self::Pause => client.clusters().pause_maintenance(request.clone()).await,
                Self::Resume => client.clusters().resume_maintenance(request.clone()).await,
            })
            .await
    }
}

impl Change for Action {
    type Target = Cluster;
    /// The cluster's ID.
    type Request = String;

    fn verb(&self) -> &'static str {
        match self {
            Self::Pause => "Pause",
            Self::Resume => "Resume",
        }
    }

    async fn plan(&self, cluster: Cluster, _: &Session, _: &mut Console) -> Result<Plan<String>, Failure> {
        let mut lines = vec![format!("{} rollouts, reboots and drains", self.verb())];
        // A user who resumes many clusters may not know that Muster has paused one of them.
        let pauses =
            cluster.maintenance.iter().filter(|_| matches!(self, Self::Resume)).flat_map(|it| &it.safety_pauses);
        lines.extend(
            pauses.map(|pause| format!("  warning: Muster has paused this cluster: {}", plain(&pause.message))),
        );
        Ok(Plan::confirm(&cluster, &lines.join("\n"), cluster.id.clone()))
    }

    async fn submit(&self, cluster: String, session: &Session, _: &mut Console) -> Result<Submitted, Failure> {
        Box::pin(self.send(cluster, session)).await?;
        Ok(Submitted { message: self.result().to_owned(), ..Submitted::default() })
    }
}

/// Pauses or resumes the selected clusters. `chosen` is the value of `--cluster`.
pub(crate) async fn control(
    action: Action,
    args: &ChangeArgs,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    if args.needs_plan() {
        return Box::pin(change::run_on_selection(&action, (args, chosen), Until::Submitted, session, console)).await;
    }
    let id = session.chosen_cluster(args.clusters.name.as_deref().or(chosen)).await?.id;
    let cluster = Box::pin(action.send(id, session)).await?;
    let name = plain(&format!("cluster/{}", show::cluster_name(&cluster)));
    console.print_result("Cluster", &cluster, &name, &format!("{name} is {}", action.result()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upgrade_goes_through_the_newest_available_patch_release_of_each_intermediate_minor_version() {
        let files = ["v1.32.9", "v1.33.4", "v1.33.10", "v1.34.3", "v1.35.0"];
        let files: Files = files.into_iter().map(|it| (it.to_owned(), vec![NamedFile::default()])).collect();
        let versions = |via: &[String], to: &str| {
            releases("v1.32.1", via, to, Some(&files))
                .map(|all| all.into_iter().map(|it| it.version).collect::<Vec<_>>())
        };
        assert_eq!(versions(&[], "1.34.3").unwrap(), ["v1.33.10", "v1.34.3"]);
        assert_eq!(versions(&["v1.33.4".into()], "v1.34.3").unwrap(), ["v1.33.4", "v1.34.3"]);
        assert!(versions(&[], "v1.34.4").unwrap_err().message.contains("no entry for v1.34.4"));
    }
}
