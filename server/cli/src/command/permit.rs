//! `muster permit free`: force-releases a permit held by a permanently unreachable node.

use muster_proto::admin::v1::FreePermitRequest;

use crate::args::FreePermitArgs;
use crate::client::{Session, request_id};
use crate::console::{Console, format_timestamp, plain};
use crate::exit::{Exit, Failure};

pub(super) async fn free(
    args: &FreePermitArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let dry_run_request = FreePermitRequest {
        request_id: request_id(),
        cluster: session.chosen_cluster(cluster).await?.id,
        kind: args.kind.clone(),
        holder: String::new(),
        reason: args.reason.clone().unwrap_or_default(),
        dry_run: true,
    };
    let seen = session.call(async |mut client| client.free_permit(dry_run_request.clone()).await).await?;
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
    let permit = seen.permit.unwrap_or_default();
    let holder = if permit.holder_name.is_empty() { &permit.holder } else { &permit.holder_name };
    let risk = match permit.kind.as_str() {
        "init" => "If that machine has started a control plane, there will be two clusters",
        "control-plane" => "Its job is cancelled. If the job is still running, two control planes may stop at once",
        _ => "If it has left a member in etcd, the next join fails or etcd loses its quorum",
    };
    let what = plain(&format!("permit {} of {} from {holder}", permit.kind, permit.cluster));
    console.confirm(&format!("Release {what}? {risk}."), args.yes)?;
    let request = FreePermitRequest {
        request_id: request_id(),
        holder: permit.holder.clone(),
        dry_run: false,
        ..dry_run_request
    };
    let freed = session.call(async |mut client| client.free_permit(request.clone()).await).await?;
    let name = plain(&format!("permit/{}/{}", permit.cluster, permit.kind));
    console.print_result("FreedPermit", &freed, &name, &format!("released {what}"))?;
    console.next("muster get permits");
    Ok(Exit::Done)
}
