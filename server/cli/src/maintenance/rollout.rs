//! `muster cluster upgrade`, `pause` and `resume`. A rollout runs on the servers, so it
//! continues after these commands exit.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use muster_model::{maintenance::upgrade::NamedFile, release::VersionNumbers};
use muster_proto::admin::v1::{MaintenanceRequest, RolloutPlan, UpgradeClusterRequest, UpgradeRelease};

use crate::client::{Session, first_message, request_id};
use crate::console::{Console, plain, plain_lines, read_file};
use crate::exit::{Exit, Failure};
use crate::maintenance::args::{RolloutArgs, UpgradeArgs};
use crate::maintenance::output::rollout_plan;
use crate::{operation, show};

/// The types of the operations that are rollouts.
pub const TYPES: &[&str] = &["upgrade", "configuration-change", "ca-rotation"];
/// The maximum size in bytes of a file that lists the files of releases.
const FILES_BYTES_MAX: u64 = 4 << 20;

type Files = BTreeMap<String, Vec<NamedFile>>;

pub(crate) async fn upgrade(
    args: &UpgradeArgs,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let cluster = session.chosen_cluster(args.name.as_deref().or(chosen)).await?;
    let name = plain(&show::cluster_name(&cluster));
    let request = UpgradeClusterRequest {
        request_id: request_id(),
        releases: read_releases(&args.rollout, &show::spec(&cluster).kubernetes.version, &args.to, console)?,
        cluster: cluster.id.clone(),
        options: Some(args.rollout.options()),
    };
    let spinner = console.spinner("inspecting the cluster");
    let (plan, resource) = (plan(&request, session).await?, format!("cluster/{name}"));
    drop(spinner);
    if args.dry_run || !plan.blockers.is_empty() {
        console.print_result("RolloutPlan", &plan, &resource, &rollout_plan(&name, &plan))?;
        return check_blockers(&plan);
    }
    if !plan.unchanged {
        console.warn(&rollout_plan(&name, &plan));
        console.confirm("Begin?", args.yes)?;
    }
    // Send an unchanged request too, because it updates the options of a running rollout.
    let started = session.call_slow(async |client| client.clusters().upgrade_cluster(request.clone()).await).await?;
    if started.items.is_empty() {
        let text = format!("{resource} already runs {}", plain(&with_v_prefix(&args.to)));
        return console.print_result("Cluster", &cluster, &resource, &text);
    }
    operation::finish(&started.items, args.no_wait, session, console).await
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

/// Returns the Kubernetes releases to install for an upgrade from version `from` to version `to`,
/// based on the `--via` and `--files` options.
///
/// # Errors
/// Fails if `--files` is unreadable, invalid or lacks one of the versions.
pub(crate) fn read_releases(
    args: &RolloutArgs,
    from: &str,
    to: &str,
    console: &mut Console,
) -> Result<Vec<UpgradeRelease>, Failure> {
    let files = args.files.as_deref().map(|path| read_files(path, console)).transpose()?;
    releases(from, &args.via, to, files.as_ref())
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

pub(crate) async fn send_maintenance_action(
    name: Option<&str>,
    action: Action,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let cluster = session.chosen_cluster(name).await?.id;
    let request = MaintenanceRequest { request_id: request_id(), cluster };
    let cluster = session
        .call(async |client| match action {
            Action::Pause => client.clusters().pause_maintenance(request.clone()).await,
            Action::Resume => client.clusters().resume_maintenance(request.clone()).await,
        })
        .await?;
    let name = plain(&format!("cluster/{}", show::cluster_name(&cluster)));
    let done = match action {
        Action::Pause => "is paused; operations in progress run to completion",
        Action::Resume => "is resumed",
    };
    console.print_result("Cluster", &cluster, &name, &format!("{name} {done}"))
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
