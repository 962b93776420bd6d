//! Tests of the `defragment-etcd` job. The lab's `defragment.sh` runs it against a real etcd.

use muster_model::etcd::{DEFAULT_QUOTA_BYTES, MemberStatus};

use super::configuration_changes::mk_adopted;
use super::*;

const FULL: u64 = DEFAULT_QUOTA_BYTES;
const SMALL: u64 = 50 << 20;

fn database(db_bytes: u64, used_bytes: u64, alarms: &[&str]) -> MemberStatus {
    let alarms = alarms.iter().map(|alarm| (*alarm).to_owned()).collect();
    MemberStatus { db_bytes, used_bytes, alarms, ..MemberStatus::default() }
}

/// Runs the job on the first of these members. Returns its error, and its requests to etcd.
async fn defragment(databases: Vec<MemberStatus>, silent: &[&str]) -> (String, Vec<String>) {
    let (host, _) = mk_adopted();
    host.world().etcd_databases = databases;
    host.world().silent_members = silent.iter().map(|name| (*name).to_owned()).collect();
    let kubeadm = Kubeadm::new(host.clone());
    let outcome = execute_argument(&kubeadm, JobKind::DefragmentEtcd, JobArgument::None, Payload::default()).await;
    let requests = host.world().calls.iter().filter_map(|it| it.strip_prefix("ETCD ")).map(str::to_owned).collect();
    (outcome.err().map(|failure| failure.message).unwrap_or_default(), requests)
}

#[tokio::test(start_paused = true)]
async fn recent_history_is_kept_if_most_of_the_database_is_free() {
    for (used, compaction) in [(SMALL, "AsApiServers"), (3 * SMALL, "AllHistory")] {
        let (error, requests) = Box::pin(defragment(vec![database(4 * SMALL, used, &[])], &[])).await;
        assert_eq!((error.as_str(), requests.join(" ")), ("", format!("{compaction} defragment")));
    }
}

#[tokio::test(start_paused = true)]
async fn alarm_is_cleared_only_once_all_members_have_room() {
    let member = |size| database(size, SMALL, &["NOSPACE"]);
    for (other, expected) in [(FULL, "AllHistory defragment"), (SMALL, "AllHistory defragment disarm")] {
        let (error, requests) = Box::pin(defragment(vec![member(FULL), member(other)], &[])).await;
        assert_eq!((error.as_str(), requests.join(" ").as_str()), ("", expected));
    }
    let (error, requests) = Box::pin(defragment(vec![database(FULL, FULL, &["NOSPACE"])], &[])).await;
    assert!(error.contains("needs 2048 of 2048 MiB") && requests.len() == 2, "{error}: {requests:?}");
}

#[tokio::test(start_paused = true)]
async fn no_member_is_defragmented_while_another_is_down() {
    let (error, requests) = Box::pin(defragment(vec![database(FULL, SMALL, &[])], &["n2"])).await;
    assert!(error.contains("etcd on n2 does not answer") && requests.is_empty(), "{error}: {requests:?}");
}
