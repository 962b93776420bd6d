//! Runs etcdutl to turn a snapshot's database into the data directory of a new etcd cluster.

use muster_model::Cause;
use muster_model::release::VersionNumbers;
use muster_model::restore::{DATABASE, RestoreTarget};
use serde_json::Value;

use super::{Restore, SNAPSHOT};
use crate::jobs::configuration::render::name_and_tag;
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;

/// The name of the container in which etcdutl runs.
const CONTAINER: &str = "muster-etcdutl";

/// The etcd member whose data etcdutl creates.
pub(super) struct Member<'a> {
    /// The etcd image that will run the member.
    pub(super) image: &'a str,
    pub(super) peer_url: &'a str,
    /// The directory in which etcdutl creates the data directory `data`.
    pub(super) staging: &'a str,
}

/// Returns the arguments of `etcdutl snapshot restore` that follow the database's path.
/// `last_revision` is the revision of the database's newest key, which etcdutl adds the bump to.
fn restore_flags(target: &RestoreTarget, name: &str, member: &Member<'_>, last_revision: u64) -> [String; 7] {
    let Member { peer_url, staging, .. } = member;
    [
        format!("--data-dir={staging}/data"),
        format!("--name={name}"),
        format!("--initial-cluster={name}={peer_url}"),
        format!("--initial-advertise-peer-urls={peer_url}"),
        format!("--initial-cluster-token={}", target.token),
        // etcdutl rejects `--mark-compacted` without a bump.
        format!("--bump-revision={}", target.revision.saturating_sub(last_revision).max(1)),
        "--mark-compacted".to_owned(),
    ]
}

/// Returns the name among containerd's `stored` names of the image that the kubelet calls `image`.
/// containerd adds the default registry to a short name, and drops a tag that precedes a digest.
pub(crate) fn containerd_name(image: &str, stored: &[String]) -> String {
    let by_digest = image.split_once('@').map(|(_, digest)| format!("{}@{digest}", name_and_tag(image).0));
    let name = by_digest.unwrap_or_else(|| image.to_owned());
    let longer = stored.iter().find(|it| it.ends_with(&format!("/{name}")));
    longer.filter(|_| !stored.contains(&name)).cloned().unwrap_or(name)
}

impl Restore<'_> {
    /// Creates the data of `member` from the unpacked snapshot, and flushes it to disk. Uses the etcdutl
    /// in the etcd image or, if that fails, the machine's. `etcd` is the version that will run.
    pub(super) async fn restore_database(
        &self,
        member: &Member<'_>,
        etcd: Option<VersionNumbers>,
    ) -> Result<(), JobResult> {
        let failure = match Box::pin(self.restore_with(member, true)).await {
            Err(JobResult::Failed(failure)) => failure,
            other => return other,
        };
        let problem = format!("etcdutl in {} failed: {}", member.image, failure.message);
        let printed = self.run("etcdutl", &["version"]).await.unwrap_or_default();
        let installed = printed.first().and_then(|line| VersionNumbers::of(line.rsplit(' ').next()?));
        // A newer etcdutl may write a storage format that the cluster's etcd cannot read.
        if installed.is_some_and(|own| etcd.is_none_or(|etcd| (own.major, own.minor) == (etcd.major, etcd.minor))) {
            self.reporter.line(format!("{problem}; using the etcdutl of this machine"));
            return Box::pin(self.restore_with(member, false)).await;
        }
        let fix = "If the container could not be started, install the etcdutl of the same etcd release on this machine";
        Err(failed(Cause::ContainerRuntime, format!("{problem}. {fix}")))
    }

    async fn restore_with(&self, member: &Member<'_>, in_container: bool) -> Result<(), JobResult> {
        let (database, staging) = (self.path(&format!("{SNAPSHOT}/{DATABASE}")), member.staging);
        self.remove_all(staging)?;
        self.host.make_private_dir(staging).map_err(write_failure(staging))?;
        let container = in_container.then_some(member);
        // The database's own revision is higher if nothing was written since a compaction.
        let status = self.etcdutl(container, &["snapshot", "status", &database, "--write-out=json"]).await?;
        let last_revision =
            status.iter().find_map(|line| serde_json::from_str::<Value>(line).ok()?["revision"].as_u64());
        let last_revision = last_revision
            .ok_or_else(|| failed(Cause::EtcdUnhealthy, "`etcdutl snapshot status` printed no revision"))?;
        let flags = restore_flags(&self.target, &self.job.node_name, member, last_revision);
        let words = ["snapshot", "restore", &database].into_iter().chain(flags.iter().map(String::as_str));
        self.etcdutl(container, &words.collect::<Vec<_>>()).await?;
        self.host.sync_dirs(&[staging]).map_err(write_failure(staging))
    }

    /// Runs etcdutl in the image of `container`, or else on the machine, and returns its stdout. The
    /// runtime's own CLI is used, because the CRI can run a container only in a Pod.
    async fn etcdutl(&self, container: Option<&Member<'_>>, words: &[&str]) -> Result<Vec<String>, JobResult> {
        let Some(Member { image, staging, .. }) = container else { return self.run("etcdutl", words).await };
        let (socket, snapshot) = (self.kubeadm.image_pulls().await.socket, self.path(SNAPSHOT));
        let directories = [snapshot.as_str(), staging];
        // A container outlives a CLI that was killed, so any earlier one is removed first.
        let program = match socket.rsplit('/').next() {
            Some("crio.sock") => "podman",
            Some("cri-dockerd.sock") => "docker",
            _ => {
                let ctr = ["--address", &socket, "--namespace=k8s.io"];
                for removal in
                    [&["tasks", "delete", "--force"][..], &["containers", "delete"], &["snapshots", "delete"]]
                {
                    drop(self.run("ctr", &[&ctr[..], removal, &[CONTAINER]].concat()).await);
                }
                let [one, other] =
                    directories.map(|dir| format!("--mount=type=bind,src={dir},dst={dir},options=rbind:rw"));
                let stored = self.run("ctr", &[&ctr[..], &["images", "list", "--quiet"]].concat()).await?;
                let run = ["run", "--rm", &one, &other, &containerd_name(image, &stored), CONTAINER, "etcdutl"];
                return self.run("ctr", &[&ctr[..], &run, words].concat()).await;
            }
        };
        drop(self.run(program, &["rm", "--force", CONTAINER]).await);
        let [one, other] = directories.map(|dir| format!("--volume={dir}:{dir}"));
        let run = ["run", "--rm", "--name", CONTAINER, "--network=none", "--security-opt=label=disable", &one, &other];
        self.run(program, &[&run[..], &["--entrypoint=etcdutl", image], words].concat()).await
    }
}
