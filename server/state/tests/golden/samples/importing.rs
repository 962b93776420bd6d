//! Samples for importing existing clusters.

use muster_state::{
    CommandEnvelope, Reply, SecretName,
    command::{CreateCluster, ResealSecrets, SetCredentials},
    record::Credentials,
};

use super::{plain, rotating};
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
    ]
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![("SetCredentials", Reply::SetCredentials(()))]
}
