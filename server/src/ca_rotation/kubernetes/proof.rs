//! Verifies the keys of each API server and etcd member on new connections. Health checks reuse old
//! connections, so they pass even when trust is broken.

use std::collections::BTreeSet;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::Method;
use muster_model::ca_rotation::SigningKey;
use muster_state::{
    ca_rotation::record::RotationPass,
    record::{Cluster, LinkCondition, Node},
};
use muster_trust::snapshot::public_keys;

use super::ADMINISTRATOR;
use crate::{
    context::Server,
    kubernetes::{
        access::{Access, Identity, api_server},
        error::LinkError,
        etcd,
        http_calls::{items, object, raw, text},
    },
};

/// Checks that each control plane serves with the active `keys`, and accepts the standby ones exactly if the
/// current pass trusts them.
///
/// # Errors
/// Returns a message that names the first component that differs or does not answer.
pub(super) async fn verify(server: &Server, cluster: &Cluster, keys: &BTreeSet<SigningKey>) -> Result<(), String> {
    let planes: Vec<Node> = server.store.read(|state| {
        state.control_planes(&cluster.id).filter(|node| node.has_joined() && node.locked.is_none()).cloned().collect()
    });
    // The first copy trusts only the active CAs. The second authenticates with the standby ones.
    let [active, standby] = [RotationPass::Distrust, RotationPass::Reissue].map(|pass| {
        let mut copy = Box::new(cluster.clone());
        copy.arrange_keys(pass);
        copy
    });
    let is_trusted = cluster.rotation_pass().is_some_and(|pass| !pass.is_final());
    // An expired CA can sign nothing that would be accepted.
    let can_sign = |key| {
        cluster.is_rotating(key) && standby.trusted(key).is_some_and(|ca| ca.not_after_ms > server.store.clock_ms())
    };
    for node in &planes {
        for (key, component) in [(SigningKey::Cluster, "the API server"), (SigningKey::Etcd, "etcd")] {
            let problem = |why: &str| format!("cannot verify the keys of {component} on {}: {why}", node.label());
            if key == SigningKey::Etcd && !keys.contains(&key) {
                continue;
            }
            if can_sign(key) && accepts(server, &standby, node, key).await.map_err(|why| problem(&why))? != is_trusted {
                return Err(problem(if is_trusted {
                    "it refuses one of the two CAs"
                } else {
                    "it accepts the old CA"
                }));
            }
            if !accepts(server, &active, node, key).await.map_err(|why| problem(&why))? {
                return Err(problem("it refuses the current CA"));
            }
        }
        if keys.contains(&SigningKey::ServiceAccount) {
            let checked = Box::pin(check_token_keys(server, cluster, node)).await;
            checked.map_err(|why| format!("cannot verify the service account keys on {}: {why}", node.label()))?;
        }
    }
    Ok(())
}

/// Checks whether the component on `node` that trusts the CA `key` accepts a client with the keys of `cluster`.
async fn accepts(server: &Server, cluster: &Cluster, node: &Node, key: SigningKey) -> Result<bool, String> {
    if key == SigningKey::Etcd {
        return Box::pin(etcd::probe(server, cluster, node)).await;
    }
    let api = Access::new(server, cluster, Identity::Routine).and_then(|it| it.client(api_server(cluster, node)));
    match Box::pin(raw(&api.map_err(|error| error.to_string())?.client, Method::GET, "/api", None)).await {
        Ok(_) => Ok(true),
        Err(LinkError::Down { condition: LinkCondition::Unauthorized, .. }) => Ok(false),
        Err(error) => Err(error.to_string()),
    }
}

/// Compares the keys that an API server has loaded with `sa.pub`. A key's ID is the SHA-256 of its SPKI
/// (pkg/serviceaccount/jwt.go).
async fn check_token_keys(server: &Server, cluster: &Cluster, node: &Node) -> Result<(), String> {
    let read = async {
        object(
            &Access::new(server, cluster, ADMINISTRATOR)?.client(api_server(cluster, node))?.client,
            "/openid/v1/jwks",
        )
        .await
    };
    let set = read.await.map_err(|error| error.to_string())?;
    let is_loaded =
        |hash: &[u8; 32]| items(&set["keys"]).iter().any(|key| text(&key["kid"]) == URL_SAFE_NO_PAD.encode(hash));
    let ending = cluster.pki.rotation.as_ref().filter(|rotation| rotation.pass.is_final());
    let retired =
        ending.and_then(|it| it.keys.get(&SigningKey::ServiceAccount)).map_or("", |it| &it.standby.public.pem);
    if !public_keys(cluster.service_account_public.as_bytes()).iter().all(is_loaded) {
        Err("the API server lacks a key of Muster's sa.pub".to_owned())
    } else if public_keys(retired.as_bytes()).iter().any(is_loaded) {
        Err("the API server accepts the old key".to_owned())
    } else {
        Ok(())
    }
}
