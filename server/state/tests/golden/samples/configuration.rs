//! Samples for configuration generations.

use muster_model::configuration::{
    FileVersion, LocalSettings, Settings,
    config_map::Flag,
    difference::{Component, Difference, Kind},
    files::ManagedFile,
};
use muster_state::{
    CommandEnvelope, Reply,
    command::{KeyCheck, RecordAutomaticPlan, RecordConfigMapDrift, RecordKeyCheck, RecordPublication, UpdateCluster},
    maintenance::record::Publication,
    record::{Generation, SealedSecret},
};

use super::plain;
use crate::{
    maintenance::{
        keys::{fingerprint, key},
        upgrade,
    },
    world::{self, World},
};

const PATH: &str = "/etc/kubernetes/audit/policy.yaml";

fn generation(number: u64, files: SealedSecret) -> Generation {
    let kubelet_flags = vec![Flag { name: "v".into(), value: "2".into() }];
    let settings = Settings {
        worker: LocalSettings { patches: "/etc/patches".into(), kubelet_flags },
        files: vec![FileVersion {
            path: PATH.into(),
            mode: 0o644,
            pools: vec!["control".into()],
            content_hash: number,
        }],
        ..Settings::default()
    };
    Generation { number, settings, files: Some(files), encryption_keys: Some(vec![fingerprint("one")]), started: false }
}

fn drift() -> RecordConfigMapDrift {
    let (name, value) = ("maxPods".into(), Some("50".into()));
    let drift = vec![Difference { component: Component::KubeletConfig, kind: Kind::Field, name, value }];
    RecordConfigMapDrift { cluster: "c1".into(), generation: 1, drift }
}

/// Returns samples of the commands that change a cluster's configuration.
pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let mut update = UpdateCluster::new("c1".into(), 3, world::spec("c1"));
    let (source, mode, pools) = ("policy.yaml".into(), "0644".into(), vec!["control".into()]);
    update.spec.files.push(ManagedFile { path: PATH.into(), source, mode, pools });
    (update.generations, update.rollout) = (vec![generation(2, world::secret(11))], Some(upgrade(&[])));
    let publication = |result| plain(RecordPublication { cluster: "c1".into(), run: 7, result });
    let key_check =
        |result| plain(RecordKeyCheck { cluster: "c1".into(), node: "01node".into(), started_ms: 7, result });
    vec![
        (
            "RecordAutomaticPlan",
            plain(RecordAutomaticPlan { cluster: "c1".into(), revision: 3, blockers: vec!["drift".into()] }),
        ),
        ("RecordKeyCheck", key_check(KeyCheck::Cleared(vec![key("one")]))),
        ("RecordKeyCheck-refused", key_check(KeyCheck::Refused("in use".into()))),
        ("RecordKeyCheck-unknown", key_check(KeyCheck::Unknown("no quorum".into()))),
        ("UpdateCluster-generations", plain(update)),
        ("RecordPublication", publication(Publication::Done)),
        ("RecordPublication-waiting", publication(Publication::Waiting("kube-proxy".into()))),
        ("RecordPublication-failed", publication(Publication::Failed("403".into()))),
        ("RecordConfigMapDrift", plain(drift())),
    ]
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![
        ("RecordAutomaticPlan", Reply::RecordAutomaticPlan(())),
        ("RecordKeyCheck", Reply::RecordKeyCheck(())),
        ("RecordPublication", Reply::RecordPublication(())),
        ("RecordConfigMapDrift", Reply::RecordConfigMapDrift(())),
    ]
}

/// Adds a superseded generation, a pending generation and an edited ConfigMap to a cluster.
pub(super) fn add_to(world: &mut World) {
    world.done(drift());
    let cluster = world.state.clusters.get_mut(&"c1".into()).expect("a cluster");
    // Any secret that is sealed with a current data key will do.
    let files = &cluster.certificate_key;
    cluster.configuration.superseded.push(Generation { started: true, ..generation(2, files.clone()) });
    cluster.configuration.pending.push(generation(3, files.clone()));
}
