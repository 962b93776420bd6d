//! Restores the cluster settings that `kubeadm upgrade` reverts. An upgrade recreates the role
//! bindings that Muster has deleted, and installs the add-ons that the cluster file excludes.

use std::{convert::Infallible, time::Duration};

use http::Method;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Client,
    core::{ObjectMeta, PartialObjectMeta},
};
use muster_kubeadm::rbac::{KUBEADM_APPROVAL_BINDINGS, renewals_binding};
use muster_model::drift::{Addon, ClusterSettings};
use muster_state::{
    ClusterId,
    command::{RecordDriftCheck, RecordInspection, RecordSettings},
    record::Cluster,
};
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until};
use zeroize::Zeroizing;

use super::{
    access::{Identity, connect},
    cluster_info,
    error::{LinkError, optional},
    http_calls::{find, get, or_empty, parse, raw, since_epoch},
    rbac_install,
};
use crate::{clock::now_ms, context::Server, store::StateStore};

/// The interval between checks for kubeadm's CSR auto-approval bindings.
const INTERVAL: Duration = Duration::from_secs(30);
/// The delay before retrying a failed reconciliation of a cluster's settings.
const RETRY_DELAY: Duration = Duration::from_secs(10);
const KUBEADM_CONFIG: &str = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config";
/// The annotation that Muster sets when it restores one of kubeadm's role bindings, before it stops
/// managing a cluster. Muster does not delete a binding with this annotation again.
const RESTORED: &str = "muster/restored";
/// The versions of kubeadm's configuration in which an add-on cannot be disabled.
const WITHOUT_DISABLED: [&str; 2] = ["kubeadm.k8s.io/v1beta2", "kubeadm.k8s.io/v1beta3"];
/// The maximum age, in milliseconds, of an add-on that Muster may delete. Older add-ons are kept,
/// because the cluster may depend on them or an administrator may have installed them with `kubeadm
/// init phase addon`.
const RECENTLY_CREATED_MS: u64 = 3600 * 1000;

/// Reconciles a cluster's role bindings and add-ons whenever a drift check is due. Also checks
/// every 30 seconds whether kubeadm's CSR auto-approval bindings have been recreated.
pub(super) async fn run(client: &Client, server: &Server, id: &ClusterId) -> Result<Infallible, LinkError> {
    let (store, mut next_check) = (&server.store, Instant::now() + INTERVAL);
    let mut watch = store.watch_cluster_record(id);
    loop {
        let started_ms = store.now_ms();
        let due = store.read(|state| {
            let cluster = state.clusters.get(id)?;
            Some((state.settings_due(cluster, started_ms)?, Box::new(cluster.clone())))
        });
        if let Some((settings, cluster)) = due {
            reconcile(client, server, &cluster, &settings, started_ms).await?;
            continue;
        }
        tokio::select! {
            () = sleep_until(next_check) => {
                next_check = Instant::now() + INTERVAL;
                check_approvals(client, store, id).await?;
            }
            changed = watch.changed() => changed?,
        }
    }
}

async fn reconcile(
    client: &Client,
    server: &Server,
    cluster: &Cluster,
    settings: &ClusterSettings,
    started_ms: u64,
) -> Result<(), LinkError> {
    let (id, mut corrected) = (cluster.id.clone(), Vec::new());
    let work = async {
        delete_bindings(client, settings, &mut corrected).await?;
        if !settings.excluded.is_empty() {
            let client = connect(server, cluster, Identity::Administrator("checking add-ons")).await?;
            for addon in &settings.excluded {
                disable_addon(&client, *addon, settings.upgraded, &mut corrected).await?;
            }
        }
        Ok::<_, LinkError>(())
    };
    let Err(error) = Box::pin(work).await else {
        return Ok(server
            .store
            .propose(RecordSettings { cluster: id, started_ms, corrected: corrected.join(", ") })
            .await?);
    };
    tracing::warn!(cluster = %id, err = %error, "failed to reconcile cluster settings");
    record_correction(&server.store, &id, corrected.join(", ")).await?;
    // A running upgrade waits for this reconciliation, so record the error for its status.
    if cluster.maintenance.running().is_some() {
        server.store.propose(RecordInspection { cluster: id, started_ms, result: Err(error.to_string()) }).await?;
    }
    sleep(RETRY_DELAY).await;
    Ok(())
}

async fn check_approvals(client: &Client, store: &StateStore, id: &ClusterId) -> Result<(), LinkError> {
    let applies = |cluster: &Cluster| cluster.needs_muster_for_renewals() && cluster.safety_pause().is_none();
    let no_approvals = store.read(|state| state.clusters.get(id).is_some_and(applies));
    let mut corrected = Vec::new();
    let outcome =
        delete_bindings(client, &ClusterSettings { no_approvals, ..Default::default() }, &mut corrected).await;
    record_correction(store, id, corrected.join(", ")).await.and(outcome)
}

/// Deletes the kubeadm role bindings that `settings` disables: those for CSR auto-approval and for
/// anonymous access to `cluster-info`. Adds a description of each deletion to `corrected`.
pub(super) async fn delete_bindings(
    client: &Client,
    settings: &ClusterSettings,
    corrected: &mut Vec<String>,
) -> Result<(), LinkError> {
    for name in KUBEADM_APPROVAL_BINDINGS.into_iter().filter(|_| settings.no_approvals) {
        let path = format!("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/{name}");
        let Some(found) = get::<PartialObjectMeta>(client, &path).await? else { continue };
        let is_restored = found.metadata.annotations.as_ref().is_some_and(|all| all.contains_key(RESTORED));
        if !is_restored || !is_recently_created(&found.metadata, now_ms()) {
            corrected.push(delete(client, &path, "ClusterRoleBinding", &found.metadata).await?);
        }
    }
    if settings.closed && cluster_info::close(client).await? {
        corrected.push("cluster-info was public again".to_owned());
    }
    Ok(())
}

/// Deletes an object, and returns a description of the deletion for an event.
async fn delete(client: &Client, path: &str, kind: &str, found: &ObjectMeta) -> Result<String, LinkError> {
    optional(raw(client, Method::DELETE, path, None).await)?;
    let name = path.rsplit('/').next().unwrap_or_default();
    let created = found.creation_timestamp.as_ref().map(|at| at.0.to_string()).unwrap_or_default();
    Ok(format!("deleted {kind} {name} (back since {created})"))
}

/// Disables the add-on in `kubeadm-config`, so that upgrades do not install it. Deletes the add-on
/// if an upgrade has just installed it. Does nothing if a user installed it.
async fn disable_addon(
    client: &Client,
    addon: Addon,
    upgraded: bool,
    corrected: &mut Vec<String>,
) -> Result<(), LinkError> {
    let unreadable = || LinkError::failing("ConfigMap kubeadm-config cannot be parsed");
    // The untyped object is written back, so that fields from a later Kubernetes version are kept.
    let Some(mut map) = find(client, KUBEADM_CONFIG).await? else { return Ok(()) };
    let stored = Box::new(parse::<ConfigMap>(map.clone())?);
    let document = stored.data.as_ref().and_then(|data| data.get("ClusterConfiguration"));
    let config = muster_kubeadm::live_document::parse("", document.map_or("", String::as_str));
    let mut config = config.map_err(|_| unreadable())?.into_value();
    // With the earlier config versions, kubeadm skips add-ons that are not installed.
    if config[addon.field()]["disabled"] == true || WITHOUT_DISABLED.iter().any(|api| config["apiVersion"] == *api) {
        return Ok(());
    }
    let (kind, plural) =
        if addon == Addon::Proxy { ("DaemonSet", "daemonsets") } else { ("Deployment", "deployments") };
    let path = format!("/apis/apps/v1/namespaces/kube-system/{plural}/{}", addon.name());
    if let Some(found) = get::<PartialObjectMeta>(client, &path).await? {
        let found = &found.metadata;
        if !upgraded || !is_recently_created(found, now_ms()) || !is_installed_by_upgrade(found, &stored.metadata) {
            return Ok(());
        }
        corrected.push(delete(client, &path, kind, found).await?);
    }
    let mut fields = config[addon.field()].as_object().cloned().unwrap_or_default();
    fields.insert("disabled".to_owned(), json!(true));
    config[addon.field()] = fields.into();
    map["data"]["ClusterConfiguration"] = serde_saphyr::to_string(&config).map_err(|_| unreadable())?.into();
    // The object carries the resourceVersion that was read, so a concurrent change is not
    // overwritten.
    let body = ("application/json", Zeroizing::new(map.to_string().into_bytes()));
    raw(client, Method::PUT, &format!("{KUBEADM_CONFIG}?fieldManager=muster"), Some(body)).await?;
    corrected.push(format!("disabled {} in kubeadm-config", addon.name()));
    Ok(())
}

/// Restores the binding that lets the cluster auto-approve kubelet certificate renewals.
///
/// # Errors
/// Returns a message if connecting to the cluster or applying the binding fails.
pub async fn restore_renewals(server: &Server, cluster: &Cluster) -> Result<(), String> {
    let identity = Identity::Administrator("restoring the approval of renewals");
    let client = connect(server, cluster, identity).await.map_err(|error| error.to_string())?;
    let mut binding = renewals_binding();
    binding["metadata"]["annotations"] = json!({ RESTORED: "true" });
    rbac_install::put_all(&client, &[binding]).await
}

/// Records an event that reports corrected cluster settings. `set_again` describes the corrections;
/// if it is empty, nothing is recorded.
pub(super) async fn record_correction(store: &StateStore, id: &ClusterId, set_again: String) -> Result<(), LinkError> {
    if !set_again.is_empty() {
        store.propose(RecordDriftCheck { cluster: id.clone(), nodes: Vec::new(), set_again }).await?;
    }
    Ok(())
}

fn is_recently_created(object: &ObjectMeta, now_ms: u64) -> bool {
    let created = object.creation_timestamp.as_ref().and_then(|at| since_epoch(at.0));
    created.is_some_and(|at| Duration::from_millis(now_ms.saturating_sub(RECENTLY_CREATED_MS)) <= at)
}

/// Checks whether an upgrade installed this add-on: kubeadm created it after updating
/// `kubeadm-config`, and no user has modified it.
fn is_installed_by_upgrade(addon: &ObjectMeta, config: &ObjectMeta) -> bool {
    let managers: Vec<&str> = addon.managed_fields.iter().flatten().map(|it| or_empty(&it.manager)).collect();
    let upgrade = config.managed_fields.iter().flatten().find(|it| or_empty(&it.manager) == "kubeadm");
    managers.contains(&"kubeadm")
        && managers.iter().all(|it| matches!(*it, "kubeadm" | "kube-controller-manager"))
        && upgrade.is_some_and(|it| it.time.is_some() && addon.creation_timestamp >= it.time)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn addon_counts_as_recently_created_for_one_hour() {
        let addon: ObjectMeta = parse(json!({ "creationTimestamp": "1970-01-02T03:04:05Z" })).unwrap();
        let created_ms: u64 = (27 * 3600 + 4 * 60 + 5) * 1000;
        assert!(is_recently_created(&addon, created_ms + RECENTLY_CREATED_MS));
        assert!(!is_recently_created(&addon, created_ms + RECENTLY_CREATED_MS + 1000));
        assert!(!is_recently_created(&ObjectMeta::default(), created_ms));
    }

    #[test]
    fn addon_is_attributed_to_an_upgrade_only_if_kubeadm_just_created_it_and_nobody_edited_it() {
        let written = json!({ "manager": "kubeadm", "time": "2026-12-01T10:05:00Z" });
        let config: ObjectMeta = parse(json!({ "managedFields": [written] })).unwrap();
        let is_its = |created: &str, managers: &[&str]| {
            let fields: Vec<Value> = managers.iter().map(|manager| json!({ "manager": manager })).collect();
            is_installed_by_upgrade(
                &parse(json!({ "creationTimestamp": created, "managedFields": fields })).unwrap(),
                &config,
            )
        };
        assert!(is_its("2026-12-01T10:06:00Z", &["kubeadm", "kube-controller-manager"]));
        assert!(!is_its("2026-12-01T10:04:00Z", &["kubeadm"]), "it was there before");
        assert!(!is_its("2026-12-01T10:06:00Z", &["helm"]) && !is_its("2026-12-01T10:06:00Z", &[]));
        assert!(!is_its("2026-12-01T10:06:00Z", &["kubeadm", "kubectl-edit"]));
    }
}
