//! Decides which images a bundle holds, under which names, and from where they are pulled.

use std::collections::BTreeSet;
use std::fmt;
use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

use muster_cluster::{ClusterSpec, release::EtcdStep};
use muster_kubeadm::{manifests::Objects, version::KubernetesVersion};
use regex::Regex;
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::{Args, cache, failed, releases};
use crate::cluster::{gitops::Input, manifests};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};

const DEFAULT_REGISTRY: &str = "docker.io";
const ETCD: &str = "etcd";
const CONTROL_PLANE_COMPONENTS: [&str; 4] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", ETCD];

/// An image reference, displayed as the name under which containerd looks it up.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Reference {
    registry: String,
    path: String,
    /// `:TAG` or `@DIGEST`.
    suffix: String,
}

impl Reference {
    /// Parses a reference as containerd does: it adds Docker Hub's defaults, and ignores a tag that
    /// precedes a digest.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        static FORM: LazyLock<Regex> = LazyLock::new(|| {
            let registry = r"localhost|[A-Za-z0-9-]+(?:\.[A-Za-z0-9-]+)+|[A-Za-z0-9.-]+:[0-9]+";
            let rest = r"([a-z0-9][a-z0-9._/-]*)(:[A-Za-z0-9_][A-Za-z0-9_.-]*)?(@sha256:[0-9a-f]{64})?";
            Regex::new(&format!("^(?:({registry})/)?{rest}$")).expect("the pattern is constant and covered by a test")
        });
        let invalid = || format!("{text:?} is not an image reference such as registry.example.org/name:1.2");
        let parts = FORM.captures(text).ok_or_else(invalid)?;
        let part = |number| parts.get(number).map(|part| part.as_str());
        let registry = part(1).filter(|it| *it != "index.docker.io").unwrap_or(DEFAULT_REGISTRY);
        let prefix = if registry == DEFAULT_REGISTRY && !parts[2].contains('/') { "library/" } else { "" };
        let suffix = part(4).or(part(3)).unwrap_or(":latest").to_owned();
        Ok(Self { registry: registry.to_owned(), path: format!("{prefix}{}", &parts[2]), suffix })
    }

    /// Returns the digest, if the reference has one, such as `sha256:…`.
    pub(super) fn digest(&self) -> Option<&str> {
        self.suffix.strip_prefix('@')
    }

    /// Returns the last component of the name, such as `etcd`.
    pub(super) fn component(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    /// Returns from where the image is pulled. A mirror of its registry takes precedence over a mirror
    /// of all registries.
    pub(super) fn source(&self, mirrors: &[RegistryMirror]) -> Source {
        let of = |registry| mirrors.iter().find(|mirror| mirror.registry.as_deref() == registry);
        let mirror = of(Some(self.registry.as_str())).or_else(|| of(None));
        let repository = format!("docker://{}/{}", mirror.map_or(&self.registry, |it| &it.location), self.path);
        let image = format!("{repository}{}", self.suffix);
        Source { repository, image, is_plain_http: mirror.is_some_and(|mirror| mirror.is_plain_http) }
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}{}", self.registry, self.path, self.suffix)
    }
}

/// The location of an image, in skopeo's notation.
pub(super) struct Source {
    pub(super) repository: String,
    /// The repository with the tag or digest.
    pub(super) image: String,
    pub(super) is_plain_http: bool,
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

/// Returns the cluster file's specification, or the default one, and the images of all manifests and
/// `--image` options. Warns about containers that pull their image even if the node has it.
pub(super) fn read_inputs(args: &Args, console: &mut Console) -> Result<(ClusterSpec, Vec<Reference>), Failure> {
    let (mut spec, mut files, mut images) = (ClusterSpec::default(), Vec::new(), args.image.clone());
    if let Some(path) = &args.cluster_file {
        let input = Input::read(path, &args.dirs, true, console)?;
        (spec, files) = (input.spec, input.manifests.unwrap_or_default().files);
    }
    for path in &args.manifest {
        files.extend(manifests::read(Path::new(""), &[path], console)?.files);
    }
    for file in &files {
        let invalid = |why: String| Failure::new(Exit::Invalid, plain(&why));
        let objects = Objects::read([(file.name.as_str(), file.content.as_str())]).map_err(invalid)?;
        for (image, policy) in objects.images(args.arch.go_name()) {
            let image = Reference::parse(&image).map_err(|why| invalid(format!("{}: {why}", file.name)))?;
            if policy.map_or(image.suffix == ":latest", |policy| policy == "Always") {
                let name = plain(&file.name);
                console.warn(&format!(
                    "warning: {name}: {image} needs a registry at each start; set imagePullPolicy: IfNotPresent"
                ));
            }
            images.push(image);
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
        let output =
            cache::output(Command::new(kubeadm).args(["config", "images", "list", "--config"]).arg(config.path()))?;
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
