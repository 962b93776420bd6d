//! `muster node release-lock`: force-releases a lock held by a permanently unreachable node.

use muster_proto::admin::v1::ReleaseLockRequest;

use crate::client::{Session, request_id};
use crate::console::{Console, format_timestamp, plain};
use crate::exit::{Exit, Failure};
use crate::job::args::ReleaseLockArgs;

pub(crate) async fn free(
    args: &ReleaseLockArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let dry_run_request = ReleaseLockRequest {
        request_id: request_id(),
        cluster: session.chosen_cluster(cluster).await?.id,
        kind: args.kind.clone(),
        holder: String::new(),
        reason: args.reason.clone().unwrap_or_default(),
        dry_run: true,
    };
    let seen = session.call(async |client| client.jobs().release_lock(dry_run_request.clone()).await).await?;
    match &seen.etcd {
        Some(etcd) => {
            console.info(&format!("etcd members, as last observed ({}):", format_timestamp(etcd.since.as_ref())));
            for member in &etcd.members {
                let name = if member.started { &member.name } else { "never started" };
                console.info(&plain(&format!(
                    "  {} {} ({name}) {}",
                    member.role,
                    member.id,
                    member.peer_urls.join(",")
                )));
            }
        }
        None => console.warn("the etcd members have not been observed: check them with etcdctl on a control plane"),
    }
    let lock = seen.lock.clone().unwrap_or_default();
    let holder = if lock.holder_name.is_empty() { &lock.holder } else { &lock.holder_name };
    let risk = match lock.kind.as_str() {
        "init" => "If that machine has started a control plane, there will be two clusters",
        "control-plane" => "Its job is cancelled. If the job is still running, two control planes may stop at once",
        _ => "If that machine is still an etcd member, the next join fails or etcd loses its quorum",
    };
    let what = plain(&format!("lock {} of {} from {holder}", lock.kind, lock.cluster));
    let name = plain(&format!("lock/{}/{}", lock.cluster, lock.kind));
    if args.dry_run {
        return console
            .print_dry_run("FreedLock", &seen, &name, &format!("Release {what}. {risk}."))
            .map(|()| Exit::Done);
    }
    console.confirm(&format!("Release {what}? {risk}."), args.yes)?;
    let request =
        ReleaseLockRequest { request_id: request_id(), holder: lock.holder.clone(), dry_run: false, ..dry_run_request };
    let freed = session.call(async |client| client.jobs().release_lock(request.clone()).await).await?;
    console.print_result("FreedLock", &freed, &name, &format!("released {what}"))?;
    console.next("muster get locks");
    Ok(Exit::Done)
}
