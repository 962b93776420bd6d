//! Keeps the CA certificates of an uninitialised cluster valid until its first machine arrives.
//! They may be invalid because the server's clock was wrong when they were issued.

use anyhow::Context as _;
use muster_secrets::pki::{ClusterCa, ClusterPki};
use muster_secrets::seal::Sealer;
use muster_state::{
    command::RenewCaCertificates,
    record::{CaCertificate, Cluster, Origin},
};

use super::pki;
use crate::context::{OperationError, Server, sealed_secret::Secret};
use crate::store::ProposeError;

/// Reissues the CA certificates of uninitialised clusters where needed. The keys are reused, so
/// pins stay valid.
///
/// # Errors
/// Returns an error if this server cannot sign or the proposal fails.
pub async fn run(server: &Server) -> Result<(), OperationError> {
    let (keys, now_ms) = (server.keys()?, server.store.clock_ms());
    let waits = |cluster: &&Cluster| cluster.origin == Origin::Created && !cluster.initialised;
    let clusters: Vec<Cluster> = server.store.read(|state| state.clusters.values().filter(waits).cloned().collect());
    for cluster in clusters {
        let certificates = renewed(&keys.sealer, &cluster, now_ms)?;
        if certificates == cluster.certificates {
            continue;
        }
        match server.store.propose(RenewCaCertificates { cluster: cluster.id, certificates }).await {
            // A refusal means that a machine has joined in the meantime, or the cluster was
            // deleted.
            Ok(()) | Err(ProposeError::Refused(_)) => {}
            Err(err) => return Err(err.into()),
        }
    }
    Ok(())
}

fn renewed(sealer: &Sealer, cluster: &Cluster, now_ms: u64) -> anyhow::Result<Vec<CaCertificate>> {
    let one = |present: &CaCertificate| {
        let ca = ClusterCa::ALL.into_iter().find(|known| known.certificate_file() == present.name);
        let Some((ca, key)) = ca.and_then(|known| Some((known, cluster.keys.get(known.key_file())?))) else {
            return Ok(present.clone());
        };
        let key = Secret::ClusterKey(&cluster.id, ca.key_file()).open(sealer, key)?;
        let reissued = ClusterPki::renewed(ca, &present.pem, &key, now_ms).context(ca.certificate_file())?;
        reissued.map_or_else(|| Ok(present.clone()), |pem| pki::certificate(&present.name, &pem))
    };
    cluster.certificates.iter().map(one).collect()
}

#[cfg(test)]
mod tests {
    use muster_state::testing::mk_spec;

    use super::*;
    use crate::clusters::create;
    use crate::{
        clusters::create::PkiSource,
        context::{testing::TestServer, urls::UrlSettings},
    };

    #[tokio::test(flavor = "multi_thread")]
    async fn ca_certificates_issued_with_a_wrong_clock_are_reissued_with_the_same_keys() {
        let test_server = TestServer::start(UrlSettings::default()).await;
        let server = &test_server.server;
        let request = |id: &str| muster_state::Request {
            caller: "c".into(),
            id: id.into(),
            digest: muster_state::Digest([0; 32]),
            scope: muster_state::record::UserScope::Fleet,
        };
        let id = create::run(server, request("1"), mk_spec(), Default::default(), PkiSource::Generated).await.unwrap();
        let cluster = || server.store.read(|state| state.cluster(&id).cloned()).unwrap();
        let created = cluster();
        run(server).await.unwrap();
        assert_eq!(cluster().certificates, created.certificates, "they are good");

        // Simulate a server with a wrong clock reissuing the certificates for the same keys.
        let sealer = &server.keys().unwrap().sealer;
        let old = renewed(sealer, &created, server.store.clock_ms() + 20 * 366 * 24 * 3600 * 1000).unwrap();
        let command = RenewCaCertificates { cluster: id.clone(), certificates: old.clone() };
        server.store.propose(command).await.unwrap();
        assert_ne!(old, created.certificates);
        run(server).await.unwrap();
        let now = cluster().certificates;
        let pins = |of: &[CaCertificate]| of.iter().flat_map(|one| one.pins.clone()).collect::<Vec<_>>();
        assert_eq!(pins(&now), pins(&created.certificates));
        assert!(now.iter().zip(&old).all(|(now, old)| now.not_after_ms < old.not_after_ms));
        test_server.stop().await;
    }
}
