//! The RPCs that plan and start the passes of a CA rotation.

mod plan;

use std::collections::BTreeSet;

use muster_model::{KeyAlgorithm, ca_rotation::SigningKey};
use muster_proto::admin::v1::{CaRotationPlan, OperationList, RotateClusterCaRequest, rotate_cluster_ca_request::Mode};
use muster_state::{
    NodeName,
    ca_rotation::record::{RotationOptions, RotationPass},
    command::{RotateClusterCa, RotationAction},
    record::Cluster,
};
use tonic::Request;

use super::keys;
use crate::{
    api::admin::{
        RpcResult,
        call::{read_mutation, read_request},
        resolve,
        stream::{self, ResponseStream},
    },
    context::{OperationError, Server},
    kubernetes::certificates::next_key,
    operations,
};

/// The maximum number of Nodes that a user can confirm as stranded: the size of the largest supported cluster.
const STRANDED_MAX: usize = 5000;

/// What a request means in the current pass of its cluster.
pub struct Intent {
    /// The change to the unfinished rotation. `None` if a new one begins.
    pub action: Option<RotationAction>,
    /// The keys that are rotated.
    pub keys: BTreeSet<SigningKey>,
    algorithm: KeyAlgorithm,
    /// The first pass to apply.
    from: RotationPass,
    /// The last pass to apply.
    pub until: RotationPass,
    /// Whether the rotation restarts the Pods that predate the new CA.
    restarts_pods: bool,
    /// Whether the passes also run outside the maintenance windows.
    ignores_window: bool,
}

impl Intent {
    /// Interprets a request, or fails if it does not fit the current pass.
    pub fn new(cluster: &Cluster, body: &RotateClusterCaRequest) -> Result<Self, OperationError> {
        use RotationAction::{Continue, Undo};
        use RotationPass::{Distrust, Reissue, Replace, Trust};
        let refused = |problem: &str| Err(OperationError::FailedPrecondition(problem.to_owned()));
        let rotation = cluster.pki.rotation.as_ref();
        let mode = match Mode::try_from(body.mode)
            .map_err(|_| OperationError::invalid("mode", "is not known to this server"))?
        {
            Mode::Undo if rotation.is_some_and(|it| it.is_undone) => Mode::Unspecified,
            mode => mode,
        };
        let (action, from, until) = match (mode, cluster.rotation_pass()) {
            (Mode::Unspecified, Some(Replace)) => (Some(Continue), Replace, Replace),
            // The keys of an unfinished attempt may have reached a compromised machine.
            (Mode::Compromised, _) => (None, Replace, Replace),
            (Mode::Undo, None) => return refused("no CA rotation is in progress"),
            (Mode::Undo, Some(Trust)) => (Some(Undo), Distrust, Distrust),
            (Mode::Undo, Some(Reissue)) => (Some(Undo), Reissue, Reissue),
            (Mode::UntilTrust, pass @ (None | Some(Trust))) => (pass.map(|_| Continue), Trust, Trust),
            (_, pass @ (None | Some(Trust))) => (pass.map(|_| Continue), Trust, Reissue),
            (Mode::Unspecified, Some(Reissue)) if rotation.is_some_and(|it| it.is_verified) => {
                (Some(Continue), Distrust, Distrust)
            }
            (Mode::Unspecified | Mode::UntilReissue, Some(Reissue)) => (Some(Continue), Reissue, Reissue),
            (Mode::Unspecified, Some(Distrust)) => (Some(Continue), Distrust, Distrust),
            (_, Some(pass)) => {
                return refused(&format!(
                    "the rotation has reached its {pass} pass: complete it without --until or --undo"
                ));
            }
        };
        let is_unattended = body.confirm_all_passes && matches!(mode, Mode::Unspecified | Mode::Undo);
        let until = if is_unattended { until.max(Distrust) } else { until };
        let unknown = |_| OperationError::invalid("keys", "must be cluster, etcd, front-proxy or service-account");
        let named: BTreeSet<SigningKey> =
            body.keys.iter().map(|key| key.parse().map_err(unknown)).collect::<Result<_, _>>()?;
        let is_default = |key: &SigningKey| {
            if action.is_some() { cluster.is_rotating(*key) } else { cluster.why_not_rotatable(*key).is_none() }
        };
        let default: BTreeSet<SigningKey> = SigningKey::ALL.iter().copied().filter(is_default).collect();
        if action.is_some() && !named.is_empty() && named != default {
            return refused(
                "the unfinished rotation has other keys: complete it without --keys, or undo it with --undo",
            );
        }
        let algorithm = match body.key_algorithm.as_str() {
            "" => cluster.spec.key_algorithm.unwrap_or_default(),
            word => word.parse().map_err(|error| OperationError::invalid("key_algorithm", error))?,
        };
        let keys = if named.is_empty() { default } else { named };
        Ok(Self { action, keys, algorithm, from, until, restarts_pods: body.restart_pods, ignores_window: body.now })
    }

    /// Returns the keys if a new rotation begins.
    fn new_keys(&self) -> Option<&BTreeSet<SigningKey>> {
        self.action.is_none().then_some(&self.keys)
    }

    async fn begin(&self, server: &Server, cluster: &Cluster) -> anyhow::Result<RotationAction> {
        let keys = keys::generate(server, cluster, &self.keys, self.algorithm).await?;
        let ca = keys.get(&SigningKey::Cluster).filter(|_| self.until != RotationPass::Replace);
        let cross_signed = ca.map(|ca| keys::cross_certificate(server, cluster, ca)).transpose()?.unwrap_or_default();
        Ok(RotationAction::Begin {
            keys,
            cross_signed,
            certificate_key: next_key(server, &cluster.id)?.certificate_key,
        })
    }
}

pub(crate) fn plan(
    server: &Server,
    request: Request<RotateClusterCaRequest>,
) -> RpcResult<ResponseStream<CaRotationPlan>> {
    server.keys()?;
    let (body, own) = (read_request(request)?, server.clone());
    let cluster = Box::new(server.cluster(&resolve::existing_cluster_id(server, &body.cluster)?)?);
    let intent = Intent::new(&cluster, &body)?;
    Ok(stream::start(&server.stopping, move |reader| async move {
        reader.send(Box::pin(plan::build(&own, &cluster, &intent)).await).await
    }))
}

pub(crate) async fn rotate(server: &Server, request: Request<RotateClusterCaRequest>) -> RpcResult<OperationList> {
    server.keys()?;
    let (request, body) = read_mutation(server, request)?;
    let cluster = Box::new(server.cluster(&resolve::existing_cluster_id(server, &body.cluster)?)?);
    let intent = Intent::new(&cluster, &body)?;
    let stranded: Option<BTreeSet<NodeName>> =
        body.stranded_nodes.iter().map(|name| NodeName::parse(name).ok()).collect();
    let stranded = stranded.filter(|names| names.len() <= STRANDED_MAX);
    let stranded = stranded.ok_or_else(|| {
        OperationError::invalid("stranded_nodes", format!("must be at most {STRANDED_MAX} node names"))
    })?;
    let blockers = server.store.read(|state| plan::blockers(state, &cluster, &intent));
    if !blockers.is_empty() {
        return Err(OperationError::FailedPrecondition(crate::maintenance::rollout_plan::refusal(&blockers)).into());
    }
    let action = match intent.action.clone() {
        Some(action) => action,
        None => intent.begin(server, &cluster).await.map_err(OperationError::from)?,
    };
    let options = RotationOptions { until: intent.until, restarts_pods: intent.restarts_pods, stranded };
    let command =
        RotateClusterCa { cluster: cluster.id, revision: body.revision, action, options, ignores_window: body.now };
    server.store.propose_for(request.clone(), command).await?;
    Ok(operations::api::response(server, &request))
}
