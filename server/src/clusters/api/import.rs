//! Imports existing clusters from their PKI files, a kubeconfig, or both.

use std::mem;

use muster_kubeadm::import_compatibility::Survey;
use muster_proto::admin::v1::{Cluster, ImportClusterRequest, PkiFile, SetClusterCredentialsRequest};
use muster_secrets::pki::kubeconfig::ClusterLogin;
use tonic::{Request, Response};
use zeroize::{Zeroize as _, Zeroizing};

use super::view;
use crate::api::admin::{RpcResult, call::read_mutation, resolve};
use crate::clusters::{self, import};
use crate::{
    clusters::{create::PkiFiles, import::Import, set_credentials},
    context::{OperationError, Server},
    kubernetes,
};

/// The maximum number of PKI files in an import. A kubeadm `pki` directory has 22, including the
/// node's own certificates.
const PKI_FILES_MAX: usize = 64;
/// The maximum size of a PKI file, in bytes. Large enough for a bundle of a few certificates.
const PKI_FILE_MAX: usize = 64 * 1024;
/// The maximum length of a PKI file name, in bytes.
const PKI_NAME_MAX: usize = 128;

pub(crate) async fn cluster(server: &Server, request: Request<ImportClusterRequest>) -> RpcResult<Cluster> {
    let (request, mut body) = read_mutation(server, request)?;
    // Take the secrets first, so that they are zeroized even if validation fails.
    let text = Zeroizing::new(mem::take(&mut body.kubeconfig));
    let files = pki_files(mem::take(&mut body.pki))?;
    let spec = clusters::wire::parse_spec(body.spec)?;
    let kubeconfig = kubeconfig(&text)?;
    let found = match &kubeconfig {
        Some(kubeconfig) => Some(survey_cluster(kubeconfig).await?),
        None => None,
    };
    let import = Import { spec, files, kubeconfig, found: found.clone() };
    let (id, notes) = import::run(server, request, import).await?;
    let mut cluster = view(server, &id);
    cluster.warnings.extend(notes);
    let stored = server.store.read(|state| state.clusters.get(&id).map(|cluster| cluster.spec.clone()));
    if let Some((found, stored)) = found.zip(stored) {
        let mut running = stored.clone();
        cluster.warnings.extend(found.add_local_changes(&mut running));
        cluster.spec_with_local_changes = (running != stored).then(|| (&running).into());
    }
    Ok(Response::new(cluster))
}

pub(crate) async fn credentials(server: &Server, request: Request<SetClusterCredentialsRequest>) -> RpcResult<Cluster> {
    let (request, mut body) = read_mutation(server, request)?;
    let text = Zeroizing::new(mem::take(&mut body.kubeconfig));
    let cluster =
        server.store.read(|state| resolve::cluster(state, "cluster", &body.cluster).cloned().map(Box::new))?;
    let kubeconfig = kubeconfig(&text)?.ok_or_else(|| OperationError::invalid("kubeconfig", "is required"))?;
    // Otherwise the caller could make this server query any HTTPS server that it can reach.
    set_credentials::check(server, &cluster, &kubeconfig)?;
    survey_cluster(&kubeconfig).await?;
    set_credentials::run(server, request, &cluster.id, &kubeconfig).await?;
    Ok(Response::new(view(server, &cluster.id)))
}

fn kubeconfig(text: &str) -> Result<Option<ClusterLogin>, OperationError> {
    if text.is_empty() {
        return Ok(None);
    }
    ClusterLogin::parse(text).map(Some).map_err(|err| OperationError::invalid("kubeconfig", err))
}

/// Queries the cluster for its configuration. Fails if the credentials do not work.
async fn survey_cluster(kubeconfig: &ClusterLogin) -> Result<Survey, OperationError> {
    kubernetes::survey(kubeconfig).await.map_err(|why| {
        OperationError::FailedPrecondition(format!(
            "this server could not query the cluster's API with the kubeconfig: {why}"
        ))
    })
}

/// Takes the files of a request. Fails if they exceed their limits.
pub(super) fn pki_files(files: Vec<PkiFile>) -> Result<PkiFiles, OperationError> {
    let (file_count, mut accepted, mut problem) = (files.len(), PkiFiles::default(), None);
    for PkiFile { name, content } in files {
        if name.is_empty() || name.len() > PKI_NAME_MAX {
            problem = Some(format!("a file's name must be 1 to {PKI_NAME_MAX} bytes"));
        } else if content.len() > PKI_FILE_MAX {
            problem = Some(format!("{name:?} is longer than {PKI_FILE_MAX} bytes"));
        } else if accepted.0.contains_key(&name) {
            problem = Some(format!("{name:?} is given twice"));
        }
        // Store even a rejected file, because stored files are zeroized on drop. A replaced file is
        // zeroized here.
        if let Some(mut other) = accepted.0.insert(name, content) {
            other.zeroize();
        }
    }
    if file_count > PKI_FILES_MAX {
        problem = Some(format!("has {file_count} files; at most {PKI_FILES_MAX} are allowed"));
    }
    match problem {
        Some(problem) => Err(OperationError::invalid("pki", problem)),
        None => Ok(accepted),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_file(name: &str, length: usize) -> PkiFile {
        PkiFile { name: name.into(), content: vec![b'x'; length] }
    }

    fn refusal(files: Vec<PkiFile>) -> String {
        pki_files(files).err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn import_enforces_limits_on_the_number_size_and_names_of_pki_files() {
        assert!(pki_files(vec![mk_file("ca.crt", PKI_FILE_MAX), mk_file("ca.key", 1)]).is_ok());
        assert!(refusal(vec![mk_file("ca.crt", PKI_FILE_MAX + 1)]).contains("longer than"));
        assert!(refusal(vec![mk_file("", 1)]).contains("name"));
        assert!(refusal(vec![mk_file("a", 1), mk_file("a", 2)]).contains("given twice"));
        let too_many = (0..=PKI_FILES_MAX).map(|n| mk_file(&n.to_string(), 1)).collect();
        assert!(refusal(too_many).contains("at most"));
    }

    #[test]
    fn import_error_never_contains_file_content() {
        let message = refusal(vec![mk_file("ca.key", PKI_FILE_MAX + 1)]);
        assert!(!message.contains("xx"), "{message}");
    }
}
