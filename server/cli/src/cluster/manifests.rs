//! Reads a cluster's manifest files, which the server then validates and stores encrypted.

use std::path::Path;

use muster_kubeadm::{cross_field_validation, manifests::FILES_BYTES_MAX, subnets};
use muster_proto::admin::v1::{Cluster, ManifestFile, ManifestFiles};

use crate::command::pin::read_file;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::show;

/// Warns about each manifest whose Pod subnet differs from the cluster's.
pub(super) fn warn_on_pod_subnet_mismatch(cluster: &Cluster, manifests: Option<&ManifestFiles>, console: &mut Console) {
    let mut spec = show::spec(cluster);
    // A cluster returned by a dry run has no ID and no defaults applied yet.
    if cluster.id.is_empty() {
        subnets::apply_default_pod_subnet(&mut spec);
    }
    for file in manifests.iter().flat_map(|manifests| &manifests.files) {
        if let Some(problem) = cross_field_validation::pod_subnet_mismatch(&spec, &file.content) {
            console.warn(&format!("warning: manifest {}: {problem}", plain(&file.name)));
        }
    }
}

/// Reads the manifest files at `paths`, which are relative to `directory`.
pub(crate) fn read(
    directory: &Path,
    paths: &[impl AsRef<Path>],
    console: &mut Console,
) -> Result<ManifestFiles, Failure> {
    let (mut files, mut bytes) = (Vec::new(), 0);
    for path in paths.iter().map(AsRef::<Path>::as_ref) {
        let invalid = |why: &str| Failure::new(Exit::Invalid, format!("manifest {}: {why}", path.display()));
        if path.to_string_lossy().contains("://") {
            return Err(invalid("URLs are not supported; download the file and use its local path"));
        }
        let content = read_file(&directory.join(path), FILES_BYTES_MAX as u64, console)?;
        bytes += content.len();
        if bytes > FILES_BYTES_MAX {
            return Err(invalid("the manifests exceed 3 MiB in total; apply some with kubectl"));
        }
        // Decode without normalising, so that the cluster receives the content exactly as written.
        let content = muster_common::text::decode(&content);
        files.push(ManifestFile { name: path.file_name().unwrap_or_default().to_string_lossy().into_owned(), content });
    }
    Ok(ManifestFiles { files })
}
