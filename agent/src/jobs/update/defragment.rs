//! The `defragment-etcd` job, which returns the free space of the local etcd member's database to the file system.
//!
//! It makes no request to the Kubernetes API and stores nothing in etcd, so it works despite the `NOSPACE` alarm.

use muster_model::Cause;
use muster_model::etcd::{DEFAULT_QUOTA_BYTES, MemberReport, MemberStatus};
use muster_model::maintenance::upgrade::Target;
use tokio::time::Instant;

use super::{OUTAGE_TIMEOUT, Upgrade};
use crate::clients::etcd::{Compaction, EtcdError};
use crate::host::content::read_text;
use crate::host::manifests::flag_values;
use crate::host::static_pods::ETCD;
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::kubeadm::membership::ETCD_DIR;
use crate::jobs::update::effects::Goal;
use crate::jobs::{Job, JobReporter, failed};
use crate::report::{JobResult, Observations};

/// The disk space that must remain for the write-ahead log, whose files have 64 MB each.
const SPARE_DISK_BYTES: u64 = 128 << 20;

fn mebibytes(bytes: u64) -> u64 {
    bytes.div_ceil(1 << 20)
}

impl Kubeadm {
    /// Compacts etcd, defragments the local member, and clears the `NOSPACE` alarm if all members then have room.
    pub(crate) async fn defragment_etcd(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let upgrade = Upgrade::new(self, job, reporter, Target::default());
        JobResult::of(Box::pin(upgrade.defragment()).await)
    }
}

impl Upgrade<'_> {
    async fn defragment(&self) -> Result<Observations, JobResult> {
        let before = Box::pin(self.await_databases()).await?.own;
        // A compaction of the recent history makes slow clients list again, so it must be worth that.
        let is_enough = before.is_mostly_free() && !before.has_no_space_alarm();
        let compaction = if is_enough { Compaction::AsApiServers } else { Compaction::AllHistory };
        self.phase("compact");
        self.etcd_request("compact etcd", self.host.compact_etcd(compaction)).await?;

        let compacted = Box::pin(self.await_databases()).await?;
        self.check_disk(&compacted.own)?;
        if compacted.own.is_leader && compacted.members.len() > 1 {
            let successor = self.etcd_request("hand over etcd's leadership", self.host.move_etcd_leader()).await?;
            successor.into_iter().for_each(|name| self.reporter.line(format!("[defragment] {name} now leads etcd")));
        }
        self.deadline().check_before("defragmenting etcd")?;
        self.phase("defragment");
        self.etcd_request("defragment the etcd member", self.host.defragment_etcd()).await?;

        let after = Box::pin(self.await_databases()).await?;
        let alarm = Box::pin(self.clear_alarm(&after)).await?;
        let observed = Box::pin(self.observe(Goal::EtcdDatabase)).await?;
        let (before, after) = (mebibytes(before.db_bytes), mebibytes(after.own.db_bytes));
        Ok(observed.done(format!("the etcd database went from {before} to {after} MiB{alarm}")))
    }

    /// Awaits a request to etcd, unless the job is stopped. `action` completes `cannot …`.
    async fn etcd_request<T>(
        &self,
        action: &str,
        request: impl Future<Output = Result<T, EtcdError>>,
    ) -> Result<T, JobResult> {
        let outcome = self.job.stop.run_until_cancelled(request).await.ok_or(JobResult::Stopped)?;
        outcome.map_err(|error| failed(Cause::EtcdUnhealthy, format!("cannot {action}: {error}")))
    }

    /// Waits until every voter serves a linearizable read, and returns their databases.
    async fn await_databases(&self) -> Result<Databases, JobResult> {
        let started_at = Instant::now();
        loop {
            match Box::pin(self.databases()).await {
                Ok(databases) => return Ok(databases),
                Err(why) => {
                    let problem = format!("{why}, and a defragmentation needs all etcd members");
                    self.pause(started_at, OUTAGE_TIMEOUT, Cause::EtcdUnhealthy, &problem).await?;
                }
            }
        }
    }

    async fn databases(&self) -> Result<Databases, String> {
        let text = |error: EtcdError| error.to_string();
        let own_id = self.host.etcd_members(true).await.map_err(text)?.self_id;
        let members = self.host.etcd_report().await.map_err(text)?.members;
        let silent = self.host.silent_etcd_members().await.map_err(text)?;
        if !silent.is_empty() {
            return Err(format!("etcd on {} does not answer", silent.join(", ")));
        }
        let own = members.iter().find(|member| member.id == own_id).and_then(|member| member.status.clone());
        Ok(Databases { own: own.ok_or("the local etcd member reports no status")?, members })
    }

    /// Returns the last value of a flag in etcd's manifest.
    fn etcd_flag(&self, name: &str) -> Option<String> {
        flag_values(&read_text(self.host, &ETCD.manifest()), name).last().map(str::to_owned)
    }

    /// Fails unless the disk has room for the copy that etcd writes.
    fn check_disk(&self, own: &MemberStatus) -> Result<(), JobResult> {
        let directory = self.etcd_flag("data-dir").unwrap_or_else(|| ETCD_DIR.to_owned());
        let needed = (own.db_bytes - own.free_bytes()).saturating_add(SPARE_DISK_BYTES);
        match self.host.volume(&directory).free_and_total_bytes {
            Some((free, _)) if free < needed => {
                let (free, needed) = (free >> 20, mebibytes(needed));
                let message = format!("{directory} has {free} MiB free, but etcd needs {needed} MiB: free some space");
                Err(failed(Cause::DiskFull, message))
            }
            _ => Ok(()),
        }
    }

    /// Returns a member's quota in bytes. etcd 3.5 does not report it, so that of the local manifest then counts.
    fn quota(&self, status: &MemberStatus) -> u64 {
        let of_manifest = self.etcd_flag("quota-backend-bytes").and_then(|text| text.parse().ok());
        [Some(status.quota_bytes), of_manifest].into_iter().flatten().find(|it| *it > 0).unwrap_or(DEFAULT_QUOTA_BYTES)
    }

    /// Returns the members that would raise the `NOSPACE` alarm again, or whose size is unknown.
    fn members_without_room(&self, databases: &Databases) -> Vec<String> {
        let lacks_room = |it: &&MemberReport| it.status.as_ref().is_none_or(|it| !it.has_room(self.quota(it)));
        databases.members.iter().filter(lacks_room).map(|member| member.name.clone()).collect()
    }

    /// Clears the `NOSPACE` alarm if all members have room. Returns the end of the job's summary.
    async fn clear_alarm(&self, databases: &Databases) -> Result<String, JobResult> {
        let (own, quota) = (&databases.own, self.quota(&databases.own));
        if !own.has_no_space_alarm() {
            return Ok(String::new());
        } else if !own.has_room(quota) {
            let (size, quota) = (mebibytes(own.db_bytes), mebibytes(quota));
            let fix = "delete objects, and then retry the operation";
            let message = format!("etcd's data needs {size} of {quota} MiB, so the NOSPACE alarm stays: {fix}");
            return Err(failed(Cause::EtcdUnhealthy, message));
        }
        let full = self.members_without_room(databases);
        if !full.is_empty() {
            return Ok(format!("; NOSPACE stays until there is room on {}", full.join(", ")));
        }
        self.etcd_request("clear etcd's NOSPACE alarm", self.host.disarm_etcd_no_space()).await?;
        Ok("; NOSPACE was cleared".to_owned())
    }

    /// Returns how etcd differs from [`Goal::EtcdDatabase`], if it does.
    pub(super) async fn fragmented_etcd(&self) -> Option<String> {
        let databases = match Box::pin(self.databases()).await {
            Ok(databases) => databases,
            Err(why) => return Some(why),
        };
        let own = &databases.own;
        if !own.is_defragmented() {
            let (free, size) = (mebibytes(own.free_bytes()), mebibytes(own.db_bytes));
            return Some(format!("{free} of the {size} MiB of etcd's database are still free"));
        }
        (own.has_no_space_alarm() && self.members_without_room(&databases).is_empty())
            .then(|| "etcd still has the NOSPACE alarm, although all members have room".to_owned())
    }
}

/// The status of an etcd whose voters all answer.
struct Databases {
    /// The status of the local member.
    own: MemberStatus,
    /// All members, including the local one.
    members: Vec<MemberReport>,
}
