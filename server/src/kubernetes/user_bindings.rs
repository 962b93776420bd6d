//! Keeps the ClusterRoleBindings of Muster's users equal to the users that have access.
//!
//! This also runs while the cluster is paused or its link is down, because a revocation must not wait.
//! Periodic checks undo what a restore of etcd, a former leader or an edit has added.

use std::time::Duration;

use http::Method;
use kube::Client;
use muster_kubeadm::user_rbac::{self, ADMINISTRATORS, VIEWERS};
use muster_state::{
    Digest,
    command::{Applied, RecordApplied},
    users::bindings::BoundUsers,
};
use serde_json::Value;
use tokio::time::{Instant, sleep_until};

use super::{
    access::{self, Identity},
    error::LinkError,
    http_calls::{find, items, raw, send_for_metadata},
    rbac_install::{OWNER, path},
    task::Shared,
};
use crate::users::cluster_certificate::binding;

/// The interval between checks of the bindings.
const CHECK_INTERVAL: Duration = Duration::from_secs(15);

/// Updates the bindings after each change of the users, and whenever they differ.
pub(super) async fn reconcile(shared: &Shared) {
    let (store, id) = (&shared.server.store, &shared.id);
    let (mut cluster, mut fleet) = (store.watch_cluster_record(id), store.watch_fleet());
    let read = || (store.read(|state| state.bound_users(id)), shared.client.lock().is_some());
    let mut last_error = None;
    loop {
        let inputs = read();
        if let (Some(users), _) = &inputs {
            let error = Box::pin(update(shared, users)).await.err().map(|error| error.to_string());
            if let Some(err) = error.as_ref().filter(|_| error != last_error) {
                tracing::warn!(cluster = %id, %err, "failed to update the role bindings of Muster's users; retrying");
            }
            // Bindings that were last seen to be right are only unknown, and the link's own condition shows that.
            if last_error.is_some() && error.is_some() && !store.read(|state| state.are_bindings_current(id)) {
                // The next check repeats this.
                drop(record(shared, BoundUsers::FAILED).await);
            }
            last_error = error;
        }
        let next_check = Instant::now() + CHECK_INTERVAL;
        while read() == inputs {
            tokio::select! {
                Ok(_) = cluster.changed() => {}
                Ok(()) = fleet.changed() => {}
                () = sleep_until(next_check) => break,
            }
        }
    }
}

async fn update(shared: &Shared, users: &BoundUsers) -> Result<(), LinkError> {
    let routine = shared.client.lock().clone();
    // The link's identity can at most read the bindings.
    let seen = match routine {
        Some(client) => differences(&client, users).await.ok(),
        None => None,
    };
    if seen.as_ref().is_some_and(Vec::is_empty) {
        return record(shared, users.digest()).await;
    }
    let mut has_seen_difference = seen.is_some();
    let write = async {
        let cluster = Box::new(shared.server.cluster(&shared.id)?);
        let client =
            access::connect(&shared.server, &cluster, Identity::Administrator("binding Muster's users")).await?;
        let mut outcome = Ok(());
        for (found, wanted) in differences(&client, users).await? {
            has_seen_difference = true;
            // A failure of one binding must not delay the other.
            outcome = outcome.and(replace(&client, found, wanted).await);
        }
        outcome
    };
    let outcome: Result<(), LinkError> = write.await;
    if outcome.is_ok() || has_seen_difference {
        record(shared, if outcome.is_ok() { users.digest() } else { BoundUsers::FAILED }).await?;
    }
    outcome
}

/// Returns each binding that differs, as found and as wanted.
async fn differences(client: &Client, users: &BoundUsers) -> Result<Vec<(Option<Value>, Value)>, LinkError> {
    let mut all = Vec::new();
    for wanted in objects(users) {
        let found = find(client, &path(&wanted)).await?;
        let is_same =
            |it: &Value| it["roleRef"] == wanted["roleRef"] && items(&it["subjects"]) == items(&wanted["subjects"]);
        if !found.as_ref().is_some_and(is_same) {
            all.push((found, wanted));
        }
    }
    Ok(all)
}

async fn replace(client: &Client, found: Option<Value>, wanted: Value) -> Result<(), LinkError> {
    // A binding's role cannot be changed.
    if found.is_some_and(|it| it["roleRef"] != wanted["roleRef"]) {
        raw(client, Method::DELETE, &path(&wanted), None).await?;
    }
    let (path, body) = (format!("{}?{OWNER}", path(&wanted)), Some(("application/apply-patch+yaml", &wanted)));
    let answer = send_for_metadata(client, Method::PATCH, &path, body).await?;
    // A binding holds no secret, so the message may be logged. It names the admission policy or webhook.
    if answer.is_ok() { Ok(()) } else { Err(LinkError::failing(answer.message())) }
}

async fn record(Shared { server, id, .. }: &Shared, digest: Digest) -> Result<(), LinkError> {
    if server.store.read(|state| state.clusters.get(id)?.user_bindings) != Some(digest) {
        server.store.propose(RecordApplied { cluster: id.clone(), applied: Applied::UserBindings(digest) }).await?;
    }
    Ok(())
}

fn objects(BoundUsers(users): &BoundUsers) -> [Value; 2] {
    [ADMINISTRATORS, VIEWERS].map(|wanted| {
        let members = users.iter().filter(|(_, _, role)| binding(*role) == wanted);
        wanted.object(members.map(|(name, key, _)| user_rbac::group(name, &key.0)))
    })
}
