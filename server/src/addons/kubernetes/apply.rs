//! Applies one revision of an add-on: the objects that differ from what Muster last applied to them,
//! and then the deletions that a user has confirmed.

use std::{collections::BTreeSet, time::Duration};

use muster_kubeadm::addons::object::{Object, Stage, is_deletable};
use muster_model::addon::ObjectId;
use muster_state::record::{Addon, Cluster};
use tokio::time::{Instant, sleep};

use super::{
    objects::{Api, Error, Mode, Path, applied_hash},
    plan::{ERRORS_MAX, Rules, find_dropped},
};
use crate::{
    addons::{self, Desired, Hasher, Settings},
    context::Server,
    kubernetes::access::{Identity, connect, is_simulated},
    maintenance::kubernetes::gates::job_problem,
};

/// How long one attempt waits for new kinds to be served, and for each deleted object to disappear.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(10);
const SETTLE_INTERVAL: Duration = Duration::from_millis(250);
/// The number of tries for an object that another client changes at the same time.
const CONFLICT_TRIES: usize = 3;

/// The reason why an add-on is not applied completely.
pub(super) enum Incomplete {
    /// A hook has not completed.
    Waiting(String),
    /// Objects were refused, or the cluster could not be reached.
    Failed(String),
}

/// The progress of applying a revision, which lets a retry skip the objects that have succeeded.
#[derive(Default)]
pub(super) struct Attempt {
    /// The indexes of those objects. A hook Job may since have been deleted because of its TTL.
    applied: BTreeSet<usize>,
}

struct Applier<'a> {
    api: Api,
    addon: &'a Addon,
    desired: &'a Desired,
    rules: Rules,
    /// The end of the wait for new kinds, which begins with the first kind that is missing.
    kinds_deadline: Option<Instant>,
}

impl Attempt {
    pub(super) async fn run(&mut self, server: &Server, cluster: &Cluster, addon: &Addon) -> Result<(), Incomplete> {
        let failed = |error: anyhow::Error| Incomplete::Failed(format!("{error:#}"));
        let (objects, hasher) =
            (addons::open(server, cluster, addon).map_err(failed)?, Hasher::of(server, cluster).map_err(failed)?);
        let desired = Desired::new(Settings::of(addon), &objects, (&cluster.spec, cluster.addon_endpoint()), hasher);
        let desired = desired.map_err(Incomplete::Failed)?;
        if server.store.read(|state| is_simulated(state, cluster)) {
            return Ok(());
        }
        let client = connect(server, cluster, Identity::Administrator("applying an add-on")).await;
        let api = Api::new(client.map_err(|error| Incomplete::Waiting(error.to_string()))?);
        let rules = Rules::new(Some(addon), addon.content.mode);
        let mut applier = Applier { api, addon, desired: &desired, rules, kinds_deadline: None };
        if addon.may_be_outdated {
            Box::pin(applier.check_unchanged()).await?;
            if addon.applied_ms > 0 {
                return Ok(());
            }
        }
        Box::pin(self.apply_all(&mut applier)).await?;
        if addon.content.prune.is_empty() || addon.is_handed_over {
            return Ok(());
        }
        // Another add-on may have claimed an object since the plan.
        let current = Box::new(server.cluster(&cluster.id).map_err(|error| Incomplete::Failed(error.to_string()))?);
        let mut declared = Vec::new();
        for other in &current.addons {
            declared.extend(addons::open(server, &current, other).map_err(failed)?.ids());
        }
        for id in addon.content.prune.iter().filter(|id| declared.iter().all(|other| other.key() != id.key())) {
            let pruned = Box::pin(applier.prune(id, &declared)).await;
            pruned.map_err(|error| Incomplete::Failed(format!("{id} cannot be deleted: {error}")))?;
        }
        Ok(())
    }

    /// Applies the objects stage by stage. Like kubectl, continues after one is refused, but not past a hook.
    async fn apply_all(&mut self, applier: &mut Applier<'_>) -> Result<(), Incomplete> {
        let (desired, action, namespace) = (applier.desired, applier.rules.action, &applier.addon.content.namespace);
        // A hook Job follows the other hooks of its weight, such as its ServiceAccount.
        let mut order: Vec<(Stage, bool, usize)> =
            desired.objects.expose().enumerate().map(|(at, it)| (it.stage(action), it.is_hook_job(), at)).collect();
        order.sort_unstable();
        let (mut errors, mut has_namespace) = (Vec::new(), false);
        for (stage, is_hook_job, at) in order {
            if !errors.is_empty() && (is_hook_job || matches!(stage, Stage::PostHooks(_))) {
                break;
            } else if stage > Stage::Definitions && !std::mem::replace(&mut has_namespace, true) {
                let created = applier.api.ensure_namespace(namespace).await;
                errors.extend(created.err().map(|error| format!("Namespace {namespace}: {error}")));
            }
            let is_awaited = is_hook_job && matches!(stage, Stage::PreHooks(_));
            let object = (is_awaited || !self.applied.contains(&at)).then(|| desired.objects.get(at)).flatten();
            let Some(object) = object.map(|object| desired.prepare(object)) else { continue };
            let describe = |error: &Error| format!("{}: {}: {error}", object.file, object.id);
            if !self.applied.contains(&at) {
                match Box::pin(applier.apply(&object)).await {
                    Ok(()) => _ = self.applied.insert(at),
                    Err(error) => {
                        errors.push(describe(&error));
                        if is_awaited || matches!(error, Error::Link(_)) { break } else { continue }
                    }
                }
            }
            if is_awaited && object.is_created_by(action) {
                match applier.hook_problem(&object.id).await.map_err(|error| Incomplete::Failed(describe(&error)))? {
                    Some((why, true)) => {
                        self.applied.remove(&at);
                        return Err(Incomplete::Failed(format!(
                            "{}: the hook {why}; delete it to run it again",
                            object.file
                        )));
                    }
                    Some((why, false)) => return Err(Incomplete::Waiting(format!("the hook {why}"))),
                    None => {}
                }
            }
        }
        let more = errors.split_off(errors.len().min(ERRORS_MAX)).len();
        errors.extend((more > 0).then(|| format!("and {more} more objects")));
        if errors.is_empty() { Ok(()) } else { Err(Incomplete::Failed(errors.join("; "))) }
    }
}

impl Applier<'_> {
    /// Fails if the cluster shows that another revision may have been applied since this one was stored.
    async fn check_unchanged(&mut self) -> Result<(), Incomplete> {
        let (desired, action) = (self.desired, self.rules.action);
        let unreadable = |error: Error| Incomplete::Waiting(error.to_string());
        for object in desired.objects.expose().filter(|it| matches!(it.stage(action), Stage::Definitions | Stage::Main))
        {
            let (object, mut live) = (desired.prepare(object), None);
            if let Some(path) = self.api.path(&object.id).await.map_err(unreadable)? {
                live = self.api.metadata(&path.object).await.map_err(unreadable)?;
            }
            let was_applied = self.addon.applied_ms > 0 || live.as_ref().is_some_and(|it| !applied_hash(it).is_empty());
            if was_applied && self.rules.is_due(&object, live.as_ref()) {
                let why = "differs from the backup that Muster was restored from: apply the current cluster file";
                return Err(Incomplete::Failed(format!("{} {why}", object.id)));
            }
        }
        Ok(())
    }

    async fn apply(&mut self, object: &Object) -> Result<(), Error> {
        let path = loop {
            match self.api.path(&object.id).await? {
                Some(path) => break path,
                None if Instant::now()
                    < *self.kinds_deadline.get_or_insert_with(|| Instant::now() + SETTLE_TIMEOUT) =>
                {
                    sleep(SETTLE_INTERVAL).await;
                }
                None => {
                    let version = &object.id.api_version;
                    return Err(Error::Refused(format!("the cluster has no such kind in {version}: add its CRD")));
                }
            }
        };
        for _ in 1..CONFLICT_TRIES {
            match Box::pin(self.apply_at(&path, object)).await {
                Err(Error::Conflict) => {}
                outcome => return outcome,
            }
        }
        Box::pin(self.apply_at(&path, object)).await
    }

    async fn apply_at(&self, path: &Path, object: &Object) -> Result<(), Error> {
        let (live, manager) = (self.api.metadata(&path.object).await?, self.desired.settings.manager());
        if live.as_ref().is_some_and(|live| !live["metadata"]["deletionTimestamp"].is_null()) {
            return Err(Error::Refused(
                "it is being deleted, and is created again once its finalizers have run".into(),
            ));
        } else if !self.rules.is_due(object, live.as_ref()) {
            return Ok(());
        }
        let immutable = match live {
            Some(_) if object.is_hook_job() => None,
            _ => match Box::pin(self.api.apply(path, (object, live.as_ref()), manager, Mode::Write)).await {
                Err(error @ Error::Immutable(_)) => Some(error),
                outcome => return outcome,
            },
        };
        let live = self.api.read(path).await?.ok_or(Error::Conflict)?;
        let is_confirmed = self.addon.content.recreate.iter().any(|id| id.key() == object.id.key());
        match immutable {
            Some(why) if !is_deletable(&object.id, &live) => {
                return Err(Error::Refused(format!("{why}, and Muster does not delete this object")));
            }
            Some(why) if !is_confirmed => {
                return Err(Error::Refused(format!(
                    "{why}; apply the cluster file again to confirm that it is recreated"
                )));
            }
            Some(_) => {}
            None => self.api.could_create(path, object).await??,
        }
        self.api.delete(path, &live).await?;
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        while self.api.metadata(&path.object).await?.is_some() {
            if Instant::now() >= deadline {
                return Err(Error::Conflict);
            }
            sleep(SETTLE_INTERVAL).await;
        }
        Box::pin(self.api.apply(path, (object, None), manager, Mode::Write)).await
    }

    /// Returns why a hook Job has not completed, and whether it has failed.
    async fn hook_problem(&mut self, id: &ObjectId) -> Result<Option<(String, bool)>, Error> {
        let Some(path) = self.api.path(id).await? else { return Ok(None) };
        let problem = self.api.read(&path).await?.and_then(|job| job_problem(id, &job));
        Ok(problem.map(|problem| (problem.message, problem.is_failing)))
    }

    /// Deletes an object that is no longer listed, if that is still safe.
    async fn prune(&mut self, id: &ObjectId, declared: &[ObjectId]) -> Result<(), Error> {
        let Some((path, live)) = find_dropped(&mut self.api, id).await? else { return Ok(()) };
        // Only the API server knows for certain whether two namespaces mean two objects.
        for other in declared.iter().filter(|other| (&other.kind, &other.name) == (&id.kind, &id.name)) {
            if self.api.path(other).await?.is_some_and(|other| other.object == path.object) {
                return Ok(());
            }
        }
        if is_deletable(id, &live) { self.api.delete(&path, &live).await } else { Ok(()) }
    }
}
