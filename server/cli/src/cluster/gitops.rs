//! `muster cluster validate`, `export` and `schema`, and the reading of a cluster file with the files
//! that it names.

use std::path::Path;

use muster_cluster::{ClusterSpec, Pool, configuration::files::STORED_SOURCE};
use muster_common::files::parent_dir;
use muster_kubeadm::{cross_field_validation, manifests::Objects, subnets};
use muster_proto::admin::v1::{ManifestFile, ManifestFiles};

use super::{file, managed_files, manifests};
use crate::client::Session;
use crate::command::pin::read_file;
use crate::console::{Console, json_pretty, plain};
use crate::exit::{Exit, Failure};
use crate::show;

/// A cluster file, and the content of the files that it names.
pub(crate) struct Input {
    text: String,
    /// The file's name in messages.
    name: String,
    pub(crate) spec: ClusterSpec,
    pub(crate) manifests: Option<ManifestFiles>,
    pub(super) files: Vec<ManifestFile>,
}

impl Input {
    /// Reads and validates the cluster file at `path`. With `skips_missing`, an entry of `files` whose
    /// source does not exist is only a warning, because a pull request is checked without secrets.
    pub(crate) fn read(path: &Path, skips_missing: bool, console: &mut Console) -> Result<Self, Failure> {
        let text = muster_common::text::read(&read_file(path, file::BYTES_MAX, console)?).to_string();
        let name = if path.as_os_str() == "-" { "standard input".to_owned() } else { path.display().to_string() };
        let (spec, directory) = (file::read(&text, &name)?, parent_dir(path));
        let manifests = spec.manifests.as_ref().map(|paths| manifests::read(directory, paths, console)).transpose()?;
        for (one, other) in spec.duplicate_entries() {
            let (one, other) = (&one.name, &other.name);
            console.warn(&format!("warning: the `match` selectors of {one} and {other} select the same machine"));
        }
        let files = managed_files::read(directory, &spec.files, skips_missing, console)?;
        Ok(Self { text, name, spec, manifests, files })
    }
}

/// Runs the checks of a new cluster that need no server.
pub(crate) fn validate(path: &Path, console: &mut Console) -> Result<Exit, Failure> {
    let Input { text, name, mut spec, manifests, .. } = Input::read(path, true, console)?;
    if spec.pools.is_empty() {
        spec.pools = Pool::one_per_role();
    }
    spec.complete();
    subnets::apply_default_pod_subnet(&mut spec);
    file::reject(&cross_field_validation::refusals(&spec, None), &text, &name)?;
    let manifests = manifests.iter().flat_map(|all| &all.files).map(|it| (it.name.as_str(), it.content.as_str()));
    Objects::read(manifests)
        .map_err(|problem| Failure::new(Exit::Invalid, plain(&format!("spec.manifests: {problem}"))))?;
    let warnings = cross_field_validation::format_faults(&cross_field_validation::warnings(&spec));
    if console.is_human_readable() {
        warnings.iter().for_each(|warning| console.warn(&format!("warning: {}", plain(warning))));
    }
    let (result, cluster) =
        (serde_json::json!({ "name": spec.name, "warnings": warnings }), format!("cluster/{}", spec.name));
    console.print_result("Validation", &result, &cluster, &format!("{cluster} is valid"))?;
    Ok(Exit::Done)
}

pub(crate) fn schema(console: &mut Console) -> Result<Exit, Failure> {
    console.data(&json_pretty(&muster_cluster::schema::cluster_file())?).map(|()| Exit::Done)
}

pub(super) async fn export(name: Option<&str>, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let cluster = session.chosen_cluster(name).await?;
    let mut spec = show::spec(&cluster);
    if spec.name.is_empty() {
        return Err(Failure::new(Exit::Failed, "the cluster has settings that this client does not know; upgrade it"));
    }
    spec.files.iter_mut().for_each(|file| STORED_SOURCE.clone_into(&mut file.source));
    let mut text = format!("# resourceVersion: {}\n", plain(&cluster.resource_version));
    if let Some(manifests) = &cluster.manifests {
        text +=
            &format!("# Without spec.manifests, the sealed ones are kept: {}\n", plain(&manifests.files.join(", ")));
    }
    console.data(&(text + &file::write(&spec)?))
}
