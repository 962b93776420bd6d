//! Plans the changes that a cluster file makes to a cluster's add-ons, and stores them.

mod images;

use std::collections::BTreeSet;

use muster_kubeadm::addons::{
    Objects,
    image::Reference,
    object::{is_deletable_kind, is_extension},
    warnings::list,
};
use muster_model::{ClusterSpec, addon::ObjectId, enums::AddonMode};
use muster_state::{
    ClusterId, Request,
    command::SetAddons,
    limits,
    record::{Addon, AddonContent, Cluster},
};

use super::{
    Desired, Hasher,
    kubernetes::plan::{self, Effects},
    wire::{FIELD, Submitted},
};
use crate::context::{OperationError, Server, sealed_secret::Secret};

/// The maximum number of created or updated objects that a plan lists for one add-on.
const LISTED_MAX: usize = 20;

/// The effects of a cluster file's add-ons.
#[derive(Default)]
pub(crate) struct Plan {
    /// The differences from the stored add-ons, one line each.
    pub(crate) changes: Vec<String>,
    pub(crate) notes: Vec<String>,
    /// The deletions that the user must confirm.
    pub(crate) deletions: Vec<String>,
    /// The names of all add-ons, in order.
    names: Vec<String>,
    revisions: Vec<Revision>,
}

/// A new revision of an add-on.
struct Revision {
    addon: Submitted,
    prune: Vec<ObjectId>,
    recreate: Vec<ObjectId>,
}

/// Checks what does not depend on a running cluster. `spec` has its defaults.
///
/// # Errors
/// Returns [`OperationError::Invalid`] if a placeholder has no value, or an add-on has too many workloads.
pub(crate) fn check(spec: &ClusterSpec, addons: &[Submitted]) -> Result<(), OperationError> {
    for Submitted { settings, parsed, .. } in addons {
        let invalid = |why| OperationError::invalid(FIELD, format!("add-on {}: {why}", settings.name));
        parsed.objects.resolve(spec, &spec.kubernetes.endpoint).map_err(invalid)?;
        if parsed.objects.expose().filter(|it| it.is_workload()).count() > limits::ADDON_LIST_MAX {
            return Err(invalid(format!("it has more than {} workloads: split it", limits::ADDON_LIST_MAX)));
        }
    }
    Ok(())
}

/// Returns the ID of the request that stores the change at index `at`. The call's own ID is used by
/// the command that stores the spec.
pub(crate) fn request_id(request: &Request, at: usize) -> String {
    format!("{}/addons/{at}", request.id)
}

impl Plan {
    /// Plans the add-ons of a cluster that has none yet.
    pub(crate) fn for_new_cluster(addons: Vec<Submitted>) -> Self {
        let names = addons.iter().map(|it| it.settings.name.clone()).collect();
        let revisions = addons.into_iter().map(|addon| Revision { addon, prune: Vec::new(), recreate: Vec::new() });
        Self { names, revisions: revisions.collect(), ..Self::default() }
    }

    /// Compares only the names and settings of `addons` with the stored ones, so that the caller
    /// cannot test guesses of their content.
    pub(crate) fn preview(cluster: &Cluster, addons: &[Submitted]) -> Self {
        let mut plan = Self::of_list(cluster, addons);
        for addon in addons {
            plan.changes.extend(setting_changes(cluster.addon(&addon.settings.name), addon));
        }
        plan
    }

    fn of_list(cluster: &Cluster, addons: &[Submitted]) -> Self {
        let mut plan = Self { names: addons.iter().map(|it| it.settings.name.clone()).collect(), ..Self::default() };
        let (kept, removed): (Vec<&String>, Vec<&String>) =
            cluster.addons.iter().map(|it| &it.name).partition(|name| plan.names.contains(name));
        plan.changes
            .extend(removed.iter().map(|name| format!("{FIELD}[{name}]: removed; its objects stay in the cluster")));
        if !plan.names.iter().filter(|name| kept.contains(name)).eq(kept.iter().copied()) {
            plan.changes.push(format!("{FIELD}: the order changes to {}", plan.names.join(", ")));
        }
        plan
    }

    /// Plans the change from the stored add-ons of `cluster` to `addons`, under the new `spec`. Asks a
    /// running cluster what would happen to each object, and changes nothing there.
    ///
    /// # Errors
    /// Returns an error if an add-on is invalid, or needs an image that the machines cannot get.
    pub(crate) async fn new(
        server: &Server,
        cluster: &Cluster,
        spec: &ClusterSpec,
        addons: Vec<Submitted>,
    ) -> Result<Self, OperationError> {
        check(spec, &addons)?;
        let (mut plan, hasher) = (Self::of_list(cluster, &addons), Hasher::of(server, cluster)?);
        let declared: Vec<ObjectId> = addons.iter().flat_map(|it| it.parsed.objects.ids()).collect();
        let declared: BTreeSet<[&str; 4]> = declared.iter().map(ObjectId::key).collect();
        for mut addon in addons {
            let (name, stored) = (addon.settings.name.clone(), cluster.addon(&addon.settings.name));
            plan.notes.extend(endpoint_warning(cluster, spec, &addon));
            let mut lines = setting_changes(stored, &addon);
            let mut dropped = Vec::new();
            if let Some(stored) = stored {
                let objects = super::open(server, cluster, stored)?;
                let is_same = stored.content.digest == addon.digest(&hasher);
                if stored.is_handed_over && addon.settings.mode == AddonMode::Bootstrap {
                    let note = format!("add-on {name} has been handed over, so its changes are not applied");
                    plan.notes.extend((!is_same).then_some(note));
                    continue;
                } else if is_same && lines.is_empty() && !cluster.is_addon_due(stored) {
                    continue;
                }
                // An unfinished revision passes its deletions on.
                dropped = stored.content.prune.iter().filter(|_| cluster.is_addon_due(stored)).cloned().collect();
                dropped.extend(objects.ids().into_iter().filter(|_| cluster.initialised));
                dropped.retain(|id| !declared.contains(&id.key()));
                if is_same {
                    // The chart may have generated other keys this time.
                    (addon.parsed.objects, addon.parsed.packed) =
                        (objects, super::open_packed(server, cluster, stored)?);
                } else if lines.is_empty() {
                    lines.push(format!("{FIELD}[{name}]: {} changed", addon.sources.join(", ")));
                }
            }
            let desired = Desired::new(
                addon.settings.clone(),
                &addon.parsed.objects,
                (spec, cluster.addon_endpoint()),
                hasher.clone(),
            )
            .map_err(|why| OperationError::invalid(FIELD, why))?;
            let effects = Box::pin(plan::effects(server, cluster, stored, &desired, dropped)).await;
            plan.add(stored, addon, lines, effects);
        }
        let changed: Vec<&Objects> = plan.revisions.iter().map(|it| &it.addon.parsed.objects).collect();
        let warnings = Box::pin(images::check(server, cluster, spec, &changed)).await?;
        plan.notes.extend(warnings);
        Ok(plan)
    }

    /// Adds an add-on with the changes in `lines`, unless it needs no new revision.
    fn add(&mut self, stored: Option<&Addon>, addon: Submitted, mut lines: Vec<String>, effects: Effects) {
        let Effects { applied, mut recreate, dropped, mut left, warnings } = effects;
        let name = &addon.settings.name;
        self.notes.extend(warnings.iter().map(|warning| format!("warning: add-on {name}: {warning}")));
        if lines.is_empty() && !applied.is_empty() && stored.is_some_and(|it| it.may_be_outdated) {
            lines.push(format!("{FIELD}[{name}]: differs from the cluster"));
        }
        let is_confirmed = |id: &ObjectId| stored.is_some_and(|stored| stored.content.recreate.contains(id));
        if lines.is_empty() && recreate.iter().all(is_confirmed) {
            return;
        }
        let (mut prune, protected): (Vec<_>, Vec<_>) = dropped.into_iter().partition(is_deletable_kind);
        left.extend(protected.into_iter().chain(prune.split_off(prune.len().min(limits::ADDON_LIST_MAX))));
        recreate.truncate(limits::ADDON_LIST_MAX);
        let line = |text: String| format!("{FIELD}[{name}]: {text}");
        let (hooks, applied): (Vec<_>, Vec<_>) = applied.into_iter().partition(|(verb, _)| *verb == plan::RUN);
        lines
            .extend(hooks.iter().chain(applied.iter().take(LISTED_MAX)).map(|(verb, id)| line(format!("{verb} {id}"))));
        if let Some(more @ 1..) = applied.len().checked_sub(LISTED_MAX) {
            lines.push(line(format!("create or update {more} more objects")));
        }
        for (verb, ids) in [("delete and recreate", &recreate), ("delete", &prune)] {
            lines.extend(ids.iter().map(|id| line(format!("{verb} {id}"))));
            let all = ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            self.deletions.extend((!ids.is_empty()).then(|| format!("add-on {name} will {verb} {all}")));
        }
        lines.extend(left.iter().map(|id| line(format!("leave {id}, which is no longer listed"))));
        if !left.is_empty() {
            self.notes.push(format!("Muster does not delete {}: use kubectl if you no longer need them", list(&left)));
        }
        self.changes.extend(lines);
        self.revisions.push(Revision { addon, prune, recreate });
    }

    /// Stores the changes. `revision` is the cluster's `addons_revision` that they were planned for.
    ///
    /// # Errors
    /// Returns an error if the add-ons have changed since then, or a proposal fails.
    pub(crate) async fn store(
        self,
        server: &Server,
        request: &Request,
        id: &ClusterId,
        mut revision: u64,
    ) -> Result<(), OperationError> {
        let hasher = Hasher::of(server, &server.cluster(id)?)?;
        let mut changes: Vec<Option<Revision>> = self.revisions.into_iter().map(Some).collect();
        changes.extend((changes.is_empty() && !self.changes.is_empty()).then_some(None));
        for (at, change) in changes.into_iter().enumerate() {
            revision += 1;
            let changed = change.map(|it| it.seal(server, id, revision, &hasher)).transpose()?;
            let command = SetAddons { cluster: id.clone(), revision, names: self.names.clone(), changed };
            server.store.propose_for(Request { id: request_id(request, at), ..request.clone() }, command).await?;
        }
        Ok(())
    }
}

impl Submitted {
    fn digest(&self, hasher: &Hasher) -> muster_state::Digest {
        let objects = &self.parsed.objects;
        if !self.settings.is_chart {
            return hasher.digest(objects.expose_text().as_bytes());
        }
        // Each rendering may have new keys, so only its custom kinds count, which follow the other add-ons' CRDs.
        // Built-in kinds follow the file's Kubernetes version, which the cluster may not run yet.
        let custom = objects.ids().into_iter().filter(is_extension);
        let kinds: BTreeSet<String> = custom.map(|id| format!(" {}/{}", id.api_version, id.kind)).collect();
        let kinds = String::from_iter(kinds);
        hasher.digest(&[self.settings.namespace.as_bytes(), &self.chart_sha256, kinds.as_bytes()].concat())
    }
}

impl Revision {
    fn seal(
        self,
        server: &Server,
        id: &ClusterId,
        revision: u64,
        hasher: &Hasher,
    ) -> Result<(String, Box<AddonContent>), OperationError> {
        let (digest, Submitted { settings, sources, parsed, .. }) = (self.addon.digest(hasher), self.addon);
        let objects = &parsed.objects;
        let bounded = |images: Vec<String>| {
            images.into_iter().filter(|it| it.len() <= limits::CLAIM_MAX).take(limits::ADDON_IMAGES_MAX).collect()
        };
        let images = ["amd64", "arm64"].into_iter().flat_map(|architecture| qualified_images(objects, architecture));
        let content = AddonContent {
            namespace: settings.namespace,
            mode: settings.mode,
            sources,
            is_chart: settings.is_chart,
            digest,
            objects: u32::try_from(objects.count()).unwrap_or(u32::MAX),
            uses_endpoint: objects.uses_endpoint(),
            workloads: objects.expose().filter(|it| it.is_workload()).map(|it| it.id).collect(),
            kubeadm_objects: objects.ids().into_iter().filter(ObjectId::is_replaced_by_kubeadm).collect(),
            images: bounded(images.collect::<BTreeSet<_>>().into_iter().collect()),
            node_images: bounded(objects.node_images()),
            prune: self.prune,
            recreate: self.recreate,
            secret: Secret::Addon(id, &settings.name).seal(&server.keys()?.sealer, revision, &parsed.packed)?,
        };
        Ok((settings.name, Box::new(content)))
    }
}

/// Returns the images of `objects` for an `architecture` such as `amd64`, as containerd names them.
fn qualified_images(objects: &Objects, architecture: &str) -> impl Iterator<Item = String> + use<> {
    objects.images(architecture).into_iter().filter_map(|(image, _)| Some(Reference::parse(&image).ok()?.to_string()))
}

/// Returns a line for each setting in which `addon` differs from the `stored` one.
fn setting_changes(stored: Option<&Addon>, addon: &Submitted) -> Vec<String> {
    let (settings, sources) = (&addon.settings, addon.sources.join(", "));
    let field = format!("{FIELD}[{}]", settings.name);
    let Some(Addon { content, is_handed_over, .. }) = stored else {
        return vec![format!("{field}: (none) → {sources}")];
    };
    if *is_handed_over && settings.mode == AddonMode::Bootstrap {
        return Vec::new();
    }
    let pairs = [
        ("", content.sources.join(", "), sources),
        (".namespace", content.namespace.clone(), settings.namespace.clone()),
        (".mode", content.mode.to_string(), settings.mode.to_string()),
    ];
    pairs
        .iter()
        .filter(|(_, old, new)| old != new)
        .map(|(name, old, new)| format!("{field}{name}: {old} → {new}"))
        .collect()
}

/// Returns a warning if the endpoint changes, and `addon` would keep the old one.
fn endpoint_warning(cluster: &Cluster, spec: &ClusterSpec, addon: &Submitted) -> Option<String> {
    let (name, objects, old) = (&addon.settings.name, &addon.parsed.objects, cluster.endpoint_host());
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && !".-".contains(c) && (c != ':' || !old.contains(':'));
    let fix = if !cluster.initialised || spec.endpoint_host() == old {
        return None;
    } else if addon.settings.mode == AddonMode::Bootstrap && objects.uses_endpoint() {
        "change it with the tool that maintains the add-on"
    } else if objects.expose_text().split(is_separator).any(|word| word == old) {
        "write ${MUSTER_ENDPOINT_HOST} instead, and the rollout updates it"
    } else {
        return None;
    };
    Some(format!("warning: add-on {name} keeps the old endpoint {old}: {fix}"))
}
