//! Samples for importing existing clusters.

use muster_model::{
    configuration::Settings,
    conversion::{EtcdPod, LayoutChange},
};
use muster_state::{
    CommandEnvelope, Reply, SecretName,
    command::{ConvertCluster, CreateCluster, EtcdCa, ResealSecrets, SetCredentials, StartRollout},
    conversion::Conversion,
    maintenance::record::RolloutOptions,
    record::{Credentials, Generation},
};

use super::{ca, plain, rotating};
use crate::world;

/// Returns samples of the commands that contain cluster credentials.
pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let brought = CreateCluster { workers_only: "no keys".into(), ..world::import_cluster("c3") };
    let bearer = Credentials { user: String::new(), not_after_ms: None, ..world::credentials(2) };
    let resealed = rotating::resealed(SecretName::Credentials("c3".into()));
    vec![
        ("CreateCluster-brought", plain(brought)),
        ("SetCredentials", plain(SetCredentials { cluster: "c3".into(), credentials: world::credentials(2) })),
        ("SetCredentials-token", plain(SetCredentials { cluster: "c3".into(), credentials: bearer })),
        ("ResealSecrets-credentials", plain(ResealSecrets { secrets: vec![resealed] })),
        ("ConvertCluster", plain(conversion())),
    ]
}

fn conversion() -> ConvertCluster {
    let generation =
        Generation { number: 2, settings: Settings::default(), files: None, encryption_keys: None, started: false };
    let etcd = EtcdPod { version: "3.5.26".into(), tag: "3.5.26-0".into(), data_directory: "/var/lib/etcd".into() };
    ConvertCluster {
        revision: 1,
        conversion: Conversion { generation: 2, layout: LayoutChange { etcd: Some(etcd) }, ..Conversion::default() },
        generations: vec![generation],
        etcd_ca: Some(EtcdCa { certificate: ca(), key: world::secret(1) }),
        rollout: StartRollout {
            cluster: "c3".into(),
            from: "v1.36.2".into(),
            releases: Vec::new(),
            options: RolloutOptions::default(),
        },
    }
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![("SetCredentials", Reply::SetCredentials(())), ("ConvertCluster", Reply::ConvertCluster(()))]
}
