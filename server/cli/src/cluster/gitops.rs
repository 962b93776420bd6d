//! `muster cluster validate`, `export` and `schema`, and the reading of a cluster file with the files
//! that it names.

use std::path::{Path, PathBuf};

use muster_kubeadm::{cross_field_validation, subnets, version::KubernetesVersion};
use muster_model::{ClusterSpec, Pool, configuration::files::STORED_SOURCE};
use muster_proto::admin::v1::FileContent;
use serde::Serialize;

use super::addons::Addons;
use super::inputs::{self, ClusterDocument, Inputs};
use super::sources::{SourceDirs, Sources};
use super::{file, managed_files};
use crate::client::Session;
use crate::console::{Console, Items, json_pretty, plain};
use crate::exit::{Exit, Failure};
use crate::show;

/// A cluster file, and the content of the files that it names.
pub(crate) struct Input {
    pub(super) document: ClusterDocument,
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
        let document = ClusterDocument::read(path, console)?;
        let spec = file::read(&document.text, &document.file)?;
        Self::load(document, spec, dirs, skips_missing, console)
    }

    /// Reads the files that `spec` names. `document` is its source.
    pub(super) fn load(
        document: ClusterDocument,
        spec: ClusterSpec,
        dirs: &SourceDirs,
        skips_missing: bool,
        console: &mut Console,
    ) -> Result<Self, Failure> {
        let sources = Sources::open(&document.directory, dirs)?;
        let addons =
            spec.addons.as_ref().map(|all| Addons::read(&sources, all, &spec.kubernetes.version)).transpose()?;
        for (one, other) in spec.duplicate_entries() {
            let (one, other) = (&one.name, &other.name);
            console.warn(&format!("warning: the `match` selectors of {one} and {other} select the same machine"));
        }
        let files = managed_files::read(&sources, &spec, skips_missing, console)?;
        Ok(Self { document, spec, addons, files })
    }
}

/// The JSON and YAML output for a valid cluster file.
#[derive(Serialize)]
struct Validation {
    name: String,
    warnings: Vec<String>,
}

impl Validation {
    /// Runs the checks of a new cluster that need no server, and prints their warnings.
    fn of(input: Input, console: &mut Console) -> Result<Self, Failure> {
        let Input { document, mut spec, addons, .. } = input;
        if spec.pools.is_empty() {
            spec.pools = Pool::one_per_role();
        }
        spec.complete();
        subnets::apply_default_pod_subnet(&mut spec);
        file::reject(&cross_field_validation::refusals(&spec, None), &document.text, &document.file)?;
        let mut warnings = cross_field_validation::format_faults(&cross_field_validation::warnings(&spec));
        warnings.extend(addons.unwrap_or_default().warnings(&spec)?);
        warnings.extend(KubernetesVersion::support_warning(&spec.kubernetes.version));
        warnings.extend(muster_health::end_of_life_warning(&spec.kubernetes.version, console.now()));
        if console.is_human_readable() {
            warnings.iter().for_each(|warning| console.warn(&format!("warning: {}", plain(warning))));
        }
        Ok(Self { name: spec.name, warnings })
    }
}

/// Runs `muster cluster validate`.
pub(crate) fn validate(paths: &[PathBuf], dirs: &SourceDirs, console: &mut Console) -> Result<Exit, Failure> {
    let all = match inputs::read(paths, dirs, true, console)? {
        Inputs::Several(all) => all,
        Inputs::One(input) => {
            let valid = Validation::of(*input, console)?;
            let cluster = format!("cluster/{}", valid.name);
            console.print_result("Validation", &valid, &cluster, &format!("{cluster} is valid"))?;
            return Ok(Exit::Done);
        }
    };
    let items = inputs::all_or_failures(all.into_iter().map(|input| {
        let name = input.spec.name.clone();
        Validation::of(input, &mut console.with_prefix(&name)).map_err(|failure| inputs::in_cluster(&name, failure))
    }))?;
    let lines =
        |suffix: &str| items.iter().map(|it| format!("cluster/{}{suffix}", it.name)).collect::<Vec<_>>().join("\n");
    console.print_result("ValidationList", &Items { items: &items }, &lines(""), &lines(" is valid"))?;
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
