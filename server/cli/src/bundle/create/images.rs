//! Decides which images a bundle holds, under which names, and from where they are pulled.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use muster_kubeadm::{addons::image::Reference, version::KubernetesVersion};
use muster_model::{ClusterSpec, release::EtcdStep};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::{Args, failed, releases};
use crate::cluster::addons::Addons;
use crate::cluster::gitops::Input;
use crate::console::{Console, plain, read_file};
use crate::exit::{Exit, Failure};

const ETCD: &str = "etcd";
const CONTROL_PLANE_COMPONENTS: [&str; 4] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", ETCD];

/// The size limit of a list of images, in bytes.
const LIST_BYTES_MAX: u64 = 1024 * 1024;

/// The location of an image, in skopeo's notation.
pub(super) struct Source {
    pub(super) repository: String,
    /// The repository with the tag or digest.
    pub(super) image: String,
    pub(super) is_plain_http: bool,
}

impl Source {
    /// Returns from where `image` is pulled. A mirror of its registry takes precedence over a mirror
    /// of all registries.
    pub(super) fn of(image: &Reference, mirrors: &[RegistryMirror]) -> Self {
        let of = |registry| mirrors.iter().find(|mirror| mirror.registry.as_deref() == registry);
        let mirror = of(Some(image.registry.as_str())).or_else(|| of(None));
        let repository = format!("docker://{}/{}", mirror.map_or(&image.registry, |it| &it.location), image.path);
        let image = format!("{repository}{}", image.suffix);
        Self { repository, image, is_plain_http: mirror.is_some_and(|mirror| mirror.is_plain_http) }
    }
}

/// The value of `--registry-mirror`.
#[derive(Debug, Clone)]
pub(super) struct RegistryMirror {
    /// The registry that the mirror replaces, or `None` for all.
    registry: Option<String>,
    /// The mirror's host, with an optional port and path.
    location: String,
    pub(super) is_plain_http: bool,
}

impl RegistryMirror {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let (registry, url) = text.split_once('=').map_or((None, text), |(name, url)| (Some(name.to_owned()), url));
        let url = releases::base_url(url)?;
        let (scheme, location) = url.split_once("://").unwrap_or_default();
        Ok(Self { registry, location: location.to_owned(), is_plain_http: scheme == "http" })
    }
}

/// Returns the cluster file's specification, or the default one, and the images of all add-ons, manifests
/// and options. Warns about containers that pull their image even if the node has it, and about images
/// that an operator may start.
pub(super) fn read_inputs(args: &Args, console: &mut Console) -> Result<(ClusterSpec, Vec<Reference>), Failure> {
    let invalid = |name: &str, why: String| Failure::new(Exit::Invalid, plain(&format!("{name}: {why}")));
    let (mut spec, mut parsed, mut images) = (ClusterSpec::default(), Vec::new(), args.image.clone());
    if let Some(path) = &args.cluster_file {
        let input = Input::read(path, &args.dirs, true, console)?;
        (spec, parsed) = (input.spec, input.addons.unwrap_or_default().parsed);
    }
    for manifest in &args.manifest {
        parsed.extend(Addons::of_manifests(std::slice::from_ref(manifest), console)?.parsed);
    }
    for path in &args.image_list {
        let text = muster_common::text::read(&read_file(path, LIST_BYTES_MAX, console)?).to_string();
        for (at, line) in
            text.lines().map(str::trim).enumerate().filter(|(_, it)| !it.is_empty() && !it.starts_with('#'))
        {
            images.push(Reference::parse(line).map_err(|why| invalid(&format!("{}:{}", path.display(), at + 1), why))?);
        }
    }
    for addon in &parsed {
        for (image, policy) in addon.objects.images(args.arch.go_name()) {
            let image = Reference::parse(&image).map_err(|why| invalid(&addon.name, why))?;
            if policy.map_or(image.suffix == ":latest", |policy| policy == "Always") {
                let name = plain(&addon.name);
                console.warn(&format!(
                    "warning: {name}: {image} needs a registry at each start; set imagePullPolicy: IfNotPresent"
                ));
            }
            images.push(image);
        }
    }
    for addon in &parsed {
        let others = addon.objects.mentioned_images().into_iter().filter(|image| !images.contains(image));
        let others: Vec<String> = others.map(|image| image.to_string()).collect();
        if !others.is_empty() {
            let (name, others) = (plain(&addon.name), others.join(", "));
            console
                .warn(&format!("warning: {name} also names {others}; if it starts them, add them with --image-list"));
        }
    }
    Ok((spec, images))
}

/// Returns a kubeadm configuration with only those of the cluster's settings that select images.
pub(super) fn kubeadm_config(version: &KubernetesVersion, spec: &ClusterSpec) -> Value {
    let cluster = &spec.kubeadm.cluster;
    let image = |of: &Value| json!({ "imageRepository": of["imageRepository"], "imageTag": of["imageTag"] });
    json!({
        "apiVersion": version.config_api().api_version(),
        "kind": "ClusterConfiguration",
        "kubernetesVersion": version.to_string(),
        "imageRepository": cluster["imageRepository"],
        "dns": image(&cluster["dns"]),
        "etcd": { "local": image(&cluster["etcd"]["local"]) },
    })
}

/// Returns the images that the binary `kubeadm` lists for the cluster.
pub(super) fn list(kubeadm: &Path, version: &KubernetesVersion, spec: &ClusterSpec) -> Result<Vec<Reference>, Failure> {
    let prepare = || -> io::Result<NamedTempFile> {
        fs::set_permissions(kubeadm, Permissions::from_mode(0o700))?;
        let mut config = NamedTempFile::new()?;
        config.write_all(kubeadm_config(version, spec).to_string().as_bytes()).map(|()| config)
    };
    let listed = prepare().map_err(|error| error.to_string()).and_then(|config| {
        let output = crate::download::output(
            Command::new(kubeadm).args(["config", "images", "list", "--config"]).arg(config.path()),
        )?;
        String::from_utf8_lossy(&output).lines().map(Reference::parse).collect()
    });
    listed.map_err(|why| failed(format!("kubeadm {version} cannot list its images: {why}")))
}

/// Returns the images for all nodes and those only for control planes, each sorted and without
/// duplicates. The latter include the etcd release that an upgrade to `version` may install first.
pub(super) fn split(
    mut kubeadm: Vec<Reference>,
    added: Vec<Reference>,
    version: &KubernetesVersion,
    has_external_etcd: bool,
) -> (BTreeSet<Reference>, BTreeSet<Reference>) {
    kubeadm.retain(|image| !(has_external_etcd && image.component() == ETCD));
    let etcd = kubeadm.iter().find(|image| image.component() == ETCD).cloned();
    let step = etcd.zip(EtcdStep::before(&version.to_string()));
    kubeadm.extend(step.map(|(etcd, step)| Reference { suffix: format!(":{}", step.image_tag()), ..etcd }));
    let (mut control_plane, mut everywhere): (BTreeSet<_>, BTreeSet<_>) =
        kubeadm.into_iter().partition(|image| CONTROL_PLANE_COMPONENTS.contains(&image.component()));
    everywhere.extend(added);
    control_plane.retain(|image| !everywhere.contains(image));
    (everywhere, control_plane)
}
