//! Finds out what applying an add-on would do to each object, with dry runs.

use muster_kubeadm::addons::object::{Action, Object, is_deletable, is_deletable_kind};
use muster_model::{addon::ObjectId, enums::AddonMode};
use muster_state::record::{Addon, Cluster};
use serde_json::Value;

use super::objects::{Api, Error, Mode, Path, applied_hash};
use crate::{
    addons::Desired,
    context::Server,
    kubernetes::access::{Identity, connect, is_simulated},
};

/// The maximum number of refused objects that one message describes.
pub(super) const ERRORS_MAX: usize = 3;

/// The verb for a hook Job in [`Effects::applied`].
pub(in crate::addons) const RUN: &str = "run";

/// What applying an add-on would do.
#[derive(Default)]
pub(in crate::addons) struct Effects {
    /// The objects that are created or changed, each with that verb.
    pub(in crate::addons) applied: Vec<(&'static str, ObjectId)>,
    /// The objects that must be deleted and created again.
    pub(in crate::addons) recreate: Vec<ObjectId>,
    /// The objects that are no longer listed, and that Muster has applied.
    pub(in crate::addons) dropped: Vec<ObjectId>,
    /// The objects that are no longer listed, and that must not be deleted.
    pub(in crate::addons) left: Vec<ObjectId>,
    pub(in crate::addons) warnings: Vec<String>,
}

/// The inputs that decide whether an object is applied.
#[derive(Clone, Copy)]
pub(super) struct Rules {
    pub(super) action: Action,
    mode: AddonMode,
    is_handed_over: bool,
}

impl Rules {
    pub(super) fn new(stored: Option<&Addon>, mode: AddonMode) -> Self {
        let action = if stored.is_some_and(|it| it.installed_ms > 0) { Action::Upgrade } else { Action::Install };
        Self {
            action,
            mode,
            is_handed_over: mode == AddonMode::Bootstrap && stored.is_some_and(|it| it.is_handed_over),
        }
    }

    /// Checks whether the prepared `object` must be applied. `live` is the existing one, if any.
    pub(super) fn is_due(self, object: &Object, live: Option<&Value>) -> bool {
        match live.map(applied_hash) {
            None => object.is_created_by(self.action),
            // Another tool has installed it, or has taken it over.
            Some(hash) if self.mode == AddonMode::Bootstrap && (hash.is_empty() || self.is_handed_over) => false,
            Some(hash) => hash != applied_hash(&object.value),
        }
    }
}

/// Returns the path and the content of an object that is no longer listed, if it exists and Muster
/// has applied it.
pub(super) async fn find_dropped(api: &mut Api, id: &ObjectId) -> Result<Option<(Path, Value)>, Error> {
    let Some(path) = api.path(id).await? else { return Ok(None) };
    let live = if is_deletable_kind(id) { api.read(&path).await? } else { api.metadata(&path.object).await? };
    Ok(live.filter(|live| !applied_hash(live).is_empty()).map(|live| (path, live)))
}

/// Returns the effects of replacing the `stored` add-on with `desired`. `dropped` are the objects
/// that no add-on lists any longer. If the cluster cannot be asked, all of them count as existing.
pub(in crate::addons) async fn effects(
    server: &Server,
    cluster: &Cluster,
    stored: Option<&Addon>,
    desired: &Desired,
    mut dropped: Vec<ObjectId>,
) -> Effects {
    dropped.sort();
    dropped.dedup();
    if !cluster.initialised || server.store.read(|state| is_simulated(state, cluster)) {
        return Effects { dropped, ..Effects::default() };
    }
    let inspect = async {
        let client = connect(server, cluster, Identity::Administrator("planning add-ons")).await?;
        Box::pin(inspect(&mut Api::new(client), desired, Rules::new(stored, desired.settings.mode), &dropped)).await
    };
    match Box::pin(inspect).await {
        Ok(effects) => effects,
        Err(error) => {
            let warning = format!("the cluster could not be asked which objects change: {error}");
            Effects { dropped, warnings: vec![warning], ..Effects::default() }
        }
    }
}

async fn inspect(api: &mut Api, desired: &Desired, rules: Rules, dropped: &[ObjectId]) -> Result<Effects, Error> {
    let mut effects = Effects::default();
    for object in desired.objects.expose().map(|object| desired.prepare(object)) {
        let path = api.path(&object.id).await?;
        let live = match &path {
            Some(path) => api.metadata(&path.object).await?,
            None => None,
        };
        if !rules.is_due(&object, live.as_ref()) {
            continue;
        }
        // A new object may need a Namespace or a definition that does not exist yet.
        let Some((path, live)) = path.zip(live).filter(|_| !object.is_hook_job()) else {
            effects.applied.push((if object.is_hook_job() { RUN } else { "create" }, object.id));
            continue;
        };
        match Box::pin(api.apply(&path, (&object, Some(&live)), desired.settings.manager(), Mode::DryRun)).await {
            Err(Error::Link(error)) => return Err(error.into()),
            Err(Error::Immutable(_)) if api.read(&path).await?.is_some_and(|it| is_deletable(&object.id, &it)) => {
                effects.recreate.push(object.id);
                continue;
            }
            Ok(()) | Err(Error::Conflict) => {}
            Err(error) => effects.warnings.push(format!("{}: {} is refused: {error}", object.file, object.id)),
        }
        effects.applied.push(("update", object.id));
    }
    effects.warnings.truncate(ERRORS_MAX);
    for id in dropped {
        if let Some((_, live)) = find_dropped(api, id).await? {
            (if is_deletable(id, &live) { &mut effects.dropped } else { &mut effects.left }).push(id.clone());
        }
    }
    Ok(effects)
}
