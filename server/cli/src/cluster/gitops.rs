//! `muster cluster validate`, `export` and `schema`, and the reading of a cluster file with the files
//! that it names.

use std::path::Path;

use muster_common::files::parent_dir;
use muster_kubeadm::{cross_field_validation, subnets, version::KubernetesVersion};
use muster_model::{ClusterSpec, Pool, configuration::files::STORED_SOURCE};
use muster_proto::admin::v1::FileContent;

use super::addons::Addons;
use super::sources::{SourceDirs, Sources};
use super::{file, managed_files};
use crate::client::Session;
use crate::console::{Console, json_pretty, plain, read_file};
use crate::exit::{Exit, Failure};
use crate::show;

/// A cluster file, and the content of the files that it names.
pub(crate) struct Input {
    text: String,
    /// The file's name in messages.
    name: String,
    pub(crate) spec: ClusterSpec,
    pub(crate) addons: Option<Addons>,
    pub(super) files: Vec<FileContent>,
}

impl Input {
    /// Reads and validates the cluster file at `path`. With `skips_missing`, an entry of `files` whose
    /// source does not exist is only a warning, because a pull request is checked without secrets.
    pub(crate) fn read(
        path: &Path,
        dirs: &SourceDirs,
        skips_missing: bool,
        console: &mut Console,
    ) -> Result<Self, Failure> {
        let text = muster_common::text::read(&read_file(path, file::BYTES_MAX, console)?).to_string();
        let name = if path.as_os_str() == "-" { "standard input".to_owned() } else { path.display().to_string() };
        let spec = file::read(&text, &name)?;
        let sources = Sources::open(parent_dir(path), dirs)?;
        let addons =
            spec.addons.as_ref().map(|all| Addons::read(&sources, all, &spec.kubernetes.version)).transpose()?;
        for (one, other) in spec.duplicate_entries() {
            let (one, other) = (&one.name, &other.name);
            console.warn(&format!("warning: the `match` selectors of {one} and {other} select the same machine"));
        }
        let files = managed_files::read(&sources, &spec, skips_missing, console)?;
        Ok(Self { text, name, spec, addons, files })
    }
}

/// Runs the checks of a new cluster that need no server.
pub(crate) fn validate(path: &Path, dirs: &SourceDirs, console: &mut Console) -> Result<Exit, Failure> {
    let Input { text, name, mut spec, addons, .. } = Input::read(path, dirs, true, console)?;
    if spec.pools.is_empty() {
        spec.pools = Pool::one_per_role();
    }
    spec.complete();
    subnets::apply_default_pod_subnet(&mut spec);
    file::reject(&cross_field_validation::refusals(&spec, None), &text, &name)?;
    let mut warnings = cross_field_validation::format_faults(&cross_field_validation::warnings(&spec));
    warnings.extend(addons.unwrap_or_default().warnings(&spec)?);
    warnings.extend(KubernetesVersion::support_warning(&spec.kubernetes.version));
    warnings.extend(muster_health::end_of_life_warning(&spec.kubernetes.version, console.now()));
    if console.is_human_readable() {
        warnings.iter().for_each(|warning| console.warn(&format!("warning: {}", plain(warning))));
    }
    let (result, cluster) =
        (serde_json::json!({ "name": spec.name, "warnings": warnings }), format!("cluster/{}", spec.name));
    console.print_result("Validation", &result, &cluster, &format!("{cluster} is valid"))?;
    Ok(Exit::Done)
}

pub(crate) fn schema(console: &mut Console) -> Result<Exit, Failure> {
    console.data(&json_pretty(&muster_model::schema::cluster_file())?).map(|()| Exit::Done)
}

pub(super) async fn export(name: Option<&str>, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let cluster = session.chosen_cluster(name).await?;
    let mut spec = show::spec(&cluster);
    if spec.name.is_empty() {
        return Err(Failure::new(Exit::Failed, "the cluster has settings that this client does not know; upgrade it"));
    }
    spec.files.iter_mut().for_each(|file| STORED_SOURCE.clone_into(&mut file.source));
    spec.rename_host_sources(|path| format!("{STORED_SOURCE}{path}"));
    let mut text = format!("# resourceVersion: {}\n", plain(&cluster.resource_version));
    if !cluster.addons.is_empty() {
        let names: Vec<&str> = cluster.addons.iter().map(|addon| addon.name.as_str()).collect();
        text += &format!("# Without spec.addons, the sealed ones are kept: {}\n", plain(&names.join(", ")));
    }
    console.data(&(text + &file::write(&spec)?))
}
