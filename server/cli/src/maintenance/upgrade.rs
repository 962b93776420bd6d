//! `muster cluster upgrade`, `pause` and `resume`, and waiting for an upgrade. The upgrade runs on
//! the servers, so it continues after these commands exit.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::Path;

use muster_cluster::{maintenance::upgrade::NamedFile, release::VersionNumbers};
use muster_proto::admin::v1::{
    Cluster, Kind, MaintenanceRequest, UpgradeClusterRequest, UpgradePlan, UpgradeRelease, WatchRequest, put::Item,
};

use crate::args::UpgradeArgs;
use crate::client::{RetryPolicy, Session, Update, Watch, request_id};
use crate::cluster::{self, file};
use crate::command::pin::read_file;
use crate::console::{Console, plain, span};
use crate::exit::{Exit, Failure};
use crate::show;

type Files = BTreeMap<String, Vec<NamedFile>>;

pub(crate) async fn run(
    args: &UpgradeArgs,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let files = args.files.as_deref().map(|path| read_files(path, console)).transpose()?;
    let cluster = session.chosen_cluster(args.name.as_deref().or(chosen)).await?;
    let name = plain(&show::cluster_name(&cluster));
    let Some(to) = &args.to else {
        console.confirm(&format!("Cancel the upgrade of {name}? Each node keeps its current version."), args.yes)?;
        return send_maintenance_action(Some(&cluster.id), Action::CancelUpgrade, session, console).await;
    };
    let request = UpgradeClusterRequest {
        request_id: request_id(),
        releases: releases(&show::spec(&cluster).kubernetes.version, &args.via, to, files.as_ref())?,
        cluster: cluster.id,
        now: args.now,
        no_snapshot: args.no_snapshot,
    };
    let plan = plan(&request, session, console).await?;
    if args.dry_run || !plan.blockers.is_empty() {
        console.print_result("UpgradePlan", &plan, &format!("cluster/{name}"), &show::upgrade_plan(&name, &plan))?;
    } else {
        console.warn(&show::upgrade_plan(&name, &plan));
    }
    if !plan.blockers.is_empty() {
        let reasons: String = plan.blockers.iter().map(|why| format!("\n  {}", plain(why))).collect();
        return Err(Failure::new(Exit::Invalid, format!("the upgrade can't begin:{reasons}")));
    }
    if args.dry_run {
        return Ok(());
    }
    console.confirm("Begin?", args.yes)?;
    let cluster = session.call(async |mut client| client.upgrade_cluster(request.clone()).await).await?;
    let (to, limit) = (plain(&plan.to), (plan.seconds * 3).div_ceil(3600));
    console.print_result(
        "Cluster",
        &cluster,
        &format!("cluster/{name}"),
        &format!("cluster/{name} is being upgraded to {to}"),
    )?;
    console.next(&format!("muster wait cluster/{name} --for version={to} --timeout {limit}h"));
    Ok(())
}

fn with_v_prefix(version: &str) -> String {
    format!("v{}", version.trim_start_matches('v'))
}

fn read_files(path: &Path, console: &mut Console) -> Result<Files, Failure> {
    let content = read_file(path, file::BYTES_MAX, console)?;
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
fn releases(from: &str, via: &[String], to: &str, files: Option<&Files>) -> Result<Vec<UpgradeRelease>, Failure> {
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
        named => {
            let files_json = named.flatten().map(|files| serde_json::json!(files).to_string()).unwrap_or_default();
            Ok(UpgradeRelease { version, files_json })
        }
    };
    versions.into_iter().chain([with_v_prefix(to)]).map(release).collect()
}

async fn plan(request: &UpgradeClusterRequest, session: &Session, console: &Console) -> Result<UpgradePlan, Failure> {
    let (spinner, mut plan) = (console.spinner("inspecting the cluster"), None);
    let responses = session.call(async |mut client| client.plan_upgrade(request.clone()).await).await?;
    let mut each = |answer: UpgradePlan| {
        plan = Some(answer);
        Ok(ControlFlow::Break(()))
    };
    let _over = session.read(responses, &mut each).await?;
    spinner.finish_and_clear();
    plan.ok_or_else(|| Failure::new(Exit::Unreachable, "the server ended the call without sending an upgrade plan"))
}

/// An action that applies to all maintenance in a cluster, rather than to one node.
#[derive(Clone, Copy)]
pub(crate) enum Action {
    Pause,
    Resume,
    CancelUpgrade,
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
        .call(async |mut client| match action {
            Action::Pause => client.pause_maintenance(request.clone()).await,
            Action::Resume => client.resume_maintenance(request.clone()).await,
            Action::CancelUpgrade => client.cancel_upgrade(request.clone()).await,
        })
        .await?;
    let name = plain(&format!("cluster/{}", show::cluster_name(&cluster)));
    let done = match action {
        Action::Pause => "is paused; operations in progress run to completion",
        Action::Resume => "is resumed",
        Action::CancelUpgrade => "is no longer being upgraded; running jobs run to completion",
    };
    console.print_result("Cluster", &cluster, &name, &format!("{name} {done}"))
}

/// Waits until the cluster runs `version` and no upgrade is in progress, printing each change.
pub(crate) async fn wait(
    name: &str,
    version: &str,
    session: &Session,
    seen: &RefCell<String>,
    console: &mut Console,
) -> Result<(), Failure> {
    let mut cluster: Cluster = session.cluster(name).await?;
    let name = plain(&format!("cluster/{}", show::cluster_name(&cluster)));
    let request = WatchRequest { cluster: cluster.id.clone(), ..WatchRequest::default() };
    let (mut watch, mut printed) = (Watch::new(&[Kind::Cluster], request), Vec::new());
    loop {
        match watch.next(session, RetryPolicy::Endless).await? {
            Update::Put(_, item) => {
                if let Item::Cluster(now) = *item {
                    cluster = now;
                }
            }
            Update::Removed(..) => return Err(Failure::new(Exit::Conflict, format!("{name} was deleted"))),
            Update::Synced => {
                if let Some(end) = wait_outcome(&cluster, version) {
                    cluster::warn(&cluster, console);
                    return console.print_result(
                        "Cluster",
                        &cluster,
                        &name,
                        &format!("{name} runs {}{}", plain(version), end?),
                    );
                }
                let lines: Vec<String> = show::maintenance_lines(&cluster).iter().map(|line| plain(line)).collect();
                lines.iter().filter(|line| !printed.contains(*line)).for_each(|line| console.info(line));
                let idle = || format!("version {}, and no upgrade is running", plain(show::running_version(&cluster)));
                seen.replace(if lines.is_empty() { idle() } else { lines.join("; ") });
                printed = lines;
            }
        }
    }
}

/// Checks whether the cluster's upgrade to `version` has finished or failed. Returns `None` to keep
/// waiting, `Some(Ok(suffix))` with text to append to the success message, or `Some(Err(failure))`.
fn wait_outcome(cluster: &Cluster, version: &str) -> Option<Result<String, Failure>> {
    let maintenance = cluster.maintenance.clone().unwrap_or_default();
    let has_it = cluster.running_version == version;
    let Some(upgrade) = maintenance.upgrade else { return has_it.then(|| Ok(String::new())) };
    let Some(ended) = &upgrade.ended else {
        let stopped = format!("the upgrade has stopped: {}", plain(&maintenance.stopped));
        let failure = || Err(Failure::new(Exit::Failed, stopped).with_next(plain(&maintenance.next)));
        return (!maintenance.stopped.is_empty()).then(failure);
    };
    let seconds = ended.seconds - upgrade.began.as_ref().map_or(ended.seconds, |began| began.seconds);
    match (upgrade.to == version, upgrade.cancelled) {
        (true, true) => Some(Err(Failure::new(Exit::Failed, "the upgrade was cancelled"))),
        (true, false) => has_it.then(|| Ok(format!(", after {}", span(seconds.unsigned_abs())))),
        (false, _) => has_it.then(|| Ok(String::new())),
    }
}

#[cfg(test)]
mod tests {
    use muster_cluster::ClusterSpec;
    use muster_proto::admin::v1::{ClusterMaintenance, ClusterUpgrade};

    use super::*;

    #[test]
    fn waiting_for_an_upgrade_ends_only_when_the_cluster_runs_the_target_version() {
        let mut spec = ClusterSpec::default();
        spec.kubernetes.version = "v1.34.4".into();
        let ended = ClusterUpgrade { to: "v1.34.4".into(), ended: Some(Default::default()), ..Default::default() };
        for upgrade in [None, Some(ended)] {
            let maintenance = Some(ClusterMaintenance { upgrade, ..Default::default() });
            let cluster = Cluster { spec: Some((&spec).into()), maintenance, ..Cluster::default() };
            for (running, ends) in [("", false), ("v1.34.3", false), ("v1.34.4", true)] {
                let cluster = Cluster { running_version: running.into(), ..cluster.clone() };
                assert_eq!(wait_outcome(&cluster, "v1.34.4").is_some(), ends, "{running}");
            }
        }
    }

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
