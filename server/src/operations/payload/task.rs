//! For a custodian: objects to apply or delete through the cluster's API.

use muster_kubeadm::{
    discovery::{CLUSTER_INFO_BINDING, CLUSTER_INFO_NAMESPACE},
    link_rbac, operator_rbac,
    rbac::{CsrApproval, KUBEADMS_APPROVALS, renewals_binding, rights},
    token_secret::{NAMESPACE, object_name},
};
use muster_state::record::Task;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::{File, Payload, Records, init};
use crate::operations::{Server, manifests, token_object};

pub(super) fn render(server: &Server, records: &Records, task: &Task) -> anyhow::Result<Payload> {
    match task {
        Task::ApplyTokens(_) => apply_tokens(server, records),
        Task::DeleteTokens(tokens) => {
            let name = |id: &muster_state::TokenId| format!("secret/{NAMESPACE}/{}", object_name(id.as_str()));
            Ok(Payload { delete: tokens.iter().map(name).collect(), ..Payload::default() })
        }
        Task::RestoreRenewals => Ok(Payload { manifest: list(vec![renewals_binding()])?, ..Payload::default() }),
        Task::BindOperators => Ok(Payload { manifest: list(operator_rbac::bindings())?, ..Payload::default() }),
        Task::ApplyManifests(_) => {
            let objects = manifests::open(server, &records.cluster)?;
            let manifest = list(objects.expose().to_vec())?;
            Ok(Payload { manifest, scrub: objects.secret_values(), ..Payload::default() })
        }
        Task::UploadCertificates => {
            let (rendered, scrub) = init::config(server, records)?;
            let file = File::transient(&format!("{}.yaml", records.job.id), rendered.file.expose());
            let config_path = file.path.clone();
            Ok(Payload { files: vec![file], config_path, scrub, ..Payload::default() })
        }
        Task::ListEtcdMembers(_)
        | Task::ObserveRequests { .. }
        | Task::ConcludeRequests(_)
        | Task::LabelNodes(_)
        | Task::TakeSnapshot(_)
        | Task::KeepCluster(_)
        | Task::KeepLabels(_)
        | Task::KeepMachine(_)
        | Task::CheckMembers
        | Task::CheckUpgrade
        | Task::DrainNodes(_)
        | Task::ConfirmEndpoint(_) => Ok(Payload::default()),
    }
}

/// The RBAC for Muster's bootstrap groups, for operators and, in a linked cluster, for the leader's
/// link. With automatic approval, the cluster approves these groups' client certificates, so a
/// token may claim any node name. If Muster approves, kubeadm's automatic approvals are deleted.
pub(super) fn custodian(records: &Records) -> anyhow::Result<Payload> {
    let (spec, mut items) = (&records.cluster.spec, Vec::new());
    let approval = spec.csr_approval();
    items.extend(rights(&spec.name, true, approval)?);
    items.extend(operator_rbac::bindings());
    if spec.is_linked() {
        items.extend(link_rbac::objects(&spec.name, !records.cluster.secrets_by_custodian())?);
    }
    let mut delete = match approval {
        CsrApproval::Muster | CsrApproval::Strict => {
            KUBEADMS_APPROVALS.map(|name| format!("clusterrolebinding//{name}")).to_vec()
        }
        CsrApproval::Auto => Vec::new(),
    };
    if spec.has_closed_cluster_info() {
        delete.push(format!("rolebinding/{CLUSTER_INFO_NAMESPACE}/{CLUSTER_INFO_BINDING}"));
    }
    Ok(Payload { manifest: list(items)?, delete, ..Payload::default() })
}

fn apply_tokens(server: &Server, records: &Records) -> anyhow::Result<Payload> {
    let (mut items, mut scrub) = (Vec::new(), Vec::new());
    for record in &records.tokens {
        let made = token_object::render(server, &records.cluster.spec, record)?;
        items.push(made.secret.expose().clone());
        scrub.push(Zeroizing::new(made.token.expose_secret().to_owned()));
    }
    let node_names = server.ledger.read(|state| {
        let nodes = records.tokens.iter().filter_map(|token| state.nodes.get(token.purpose.node()?)?.placement());
        nodes.filter(|_| records.cluster.issues_certificates()).map(|place| place.name.to_string()).collect()
    });
    Ok(Payload { manifest: list(items)?, scrub, node_names, ..Payload::default() })
}

fn list(items: Vec<Value>) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": items });
    Ok(Zeroizing::new(serde_json::to_vec(&list)?))
}
