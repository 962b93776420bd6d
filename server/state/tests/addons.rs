//! Tests of the records of add-ons.

use muster_model::enums::AddonMode;
use muster_state::{
    Refusal,
    command::{RecordAddon, SetAddons},
    record::{AddonContent, AddonInputs, AddonPhase, SealedSecret},
};

use crate::world::{self, World, cluster, digest};

pub(crate) fn content(revision: u64) -> AddonContent {
    AddonContent {
        namespace: "default".into(),
        mode: AddonMode::Managed,
        sources: vec!["cni.yaml".into()],
        is_chart: false,
        digest: digest(9),
        objects: 3,
        uses_endpoint: false,
        workloads: Vec::new(),
        kubeadm_objects: Vec::new(),
        images: Vec::new(),
        node_images: Vec::new(),
        prune: Vec::new(),
        recreate: Vec::new(),
        secret: SealedSecret { revision, ..world::secret(9) },
    }
}

/// Makes `cni` the cluster's only add-on.
pub(crate) fn set(content: AddonContent) -> SetAddons {
    let (revision, changed) = (content.secret.revision, Some(("cni".to_owned(), Box::new(content))));
    SetAddons { cluster: "c1".into(), revision, names: vec!["cni".into()], changed }
}

pub(crate) fn applied(revision: u64, phase: AddonPhase) -> RecordAddon {
    let applied_with = Some(AddonInputs::default());
    RecordAddon { cluster: "c1".into(), revision, applied_with, phase, message: String::new() }
}

pub(crate) fn checked(revision: u64, phase: AddonPhase) -> RecordAddon {
    RecordAddon { applied_with: None, ..applied(revision, phase) }
}

fn formed() -> World {
    let mut world = World::busy();
    world.settle();
    world
}

fn record(world: &mut World, result: RecordAddon) -> AddonPhase {
    world.done(result);
    cluster(world).addon_phase(&cluster(world).addons[0])
}

#[test]
fn addon_stays_pending_until_its_current_revision_is_applied() {
    let mut world = formed();
    world.done(set(content(1)));
    assert!(matches!(world.apply(set(content(1))), Err(Refusal::Changed { now: 1, .. })));
    world.done(set(content(2)));
    for stale in [applied(1, AddonPhase::Ready), checked(2, AddonPhase::Ready)] {
        assert_eq!(record(&mut world, stale), AddonPhase::Pending);
    }
    assert_eq!(record(&mut world, applied(2, AddonPhase::Failed)), AddonPhase::Failed);
    assert_eq!(record(&mut world, applied(2, AddonPhase::Progressing)), AddonPhase::Progressing);
    assert_eq!(record(&mut world, applied(2, AddonPhase::Failed)), AddonPhase::Progressing);
    assert_eq!(record(&mut world, checked(2, AddonPhase::Ready)), AddonPhase::Ready);
}

#[test]
fn change_of_one_addon_leaves_the_others_as_they_are() {
    let mut world = formed();
    world.done(set(content(1)));
    world.done(applied(1, AddonPhase::Ready));
    let before = cluster(&world).addons[0].clone();
    let changed = Some(("dns".to_owned(), Box::new(content(2))));
    world.done(SetAddons { names: vec!["dns".into(), "cni".into()], changed, ..set(content(2)) });
    assert_eq!(cluster(&world).addons[1], before);
    world.done(SetAddons { names: Vec::new(), changed: None, ..set(content(3)) });
    assert_eq!(world.state.addons_condition(cluster(&world)), None);
}

#[test]
fn repeated_failure_keeps_the_time_of_the_first_one() {
    let mut world = formed();
    world.done(set(content(1)));
    let mut fail = |why: &str| {
        world.now_ms += 10 * 60 * 1000;
        world.done(RecordAddon { message: why.into(), ..applied(1, AddonPhase::Failed) });
        cluster(&world).addons[0].clone()
    };
    let (first, second) = (fail("no webhook at 10.244.1.7"), fail("no webhook at 10.244.2.9"));
    assert!(first.message != second.message && first.since_ms == second.since_ms);
}

#[test]
fn bootstrap_addon_takes_corrections_until_it_is_ready_and_then_only_a_change_of_its_mode() {
    let (mut world, bootstrap) =
        (formed(), |revision| set(AddonContent { mode: AddonMode::Bootstrap, ..content(revision) }));
    world.done(bootstrap(1));
    world.done(applied(1, AddonPhase::Progressing));
    world.done(bootstrap(2));
    assert_eq!(record(&mut world, applied(2, AddonPhase::Ready)), AddonPhase::Ready);
    world.done(bootstrap(3));
    assert_eq!(cluster(&world).addons[0].revision(), 2);
    world.done(set(content(4)));
    assert!(cluster(&world).is_addon_due(&cluster(&world).addons[0]));
}

#[test]
fn consent_to_delete_ends_when_its_revision_has_been_applied() {
    let (mut world, id) = (formed(), muster_model::addon::ObjectId::default());
    world.done(set(AddonContent { prune: vec![id.clone()], recreate: vec![id], ..content(1) }));
    for (phase, left) in [(AddonPhase::Failed, 1), (AddonPhase::Progressing, 0)] {
        world.done(applied(1, phase));
        let AddonContent { prune, recreate, .. } = &cluster(&world).addons[0].content;
        assert_eq!([prune.len(), recreate.len()], [left; 2]);
    }
}
