//! Pulls images with skopeo, and writes them as an [OCI image layout].
//!
//! skopeo's own OCI output converts Docker manifests, which changes their digests, so a Pod that names a
//! digest would not find its image. Its `dir:` format keeps every byte, and the layout is built from that.
//!
//! [OCI image layout]: https://github.com/opencontainers/image-spec/blob/main/image-layout.md

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use muster_kubeadm::addons::image::Reference;
use muster_model::artifact::is_sha256;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::cache::{self, Cache};
use super::images::Source;
use super::{Archive, Args, append, append_bytes, failed, has_digest};
use crate::console::{Console, plain};
use crate::exit::Failure;

/// The annotation from which containerd takes an imported image's name.
const NAME_ANNOTATION: &str = "io.containerd.image.name";

/// A manifest or a manifest list, exactly as the registry serves it.
#[derive(Clone)]
pub(super) struct Manifest {
    bytes: Vec<u8>,
    json: Value,
    sha256: String,
}

impl Manifest {
    /// Parses a manifest, and verifies it if `digest` is given.
    pub(super) fn parse(bytes: Vec<u8>, digest: Option<&str>) -> Result<Self, String> {
        let sha256 = hex::encode(Sha256::digest(&bytes));
        if digest.is_some_and(|digest| digest.strip_prefix("sha256:") != Some(&sha256)) {
            return Err("the registry returned a manifest with another digest".to_owned());
        }
        let json = serde_json::from_slice::<Value>(&bytes).ok().filter(|json| json["schemaVersion"] == 2);
        Ok(Self { bytes, json: json.ok_or("its manifest is in neither OCI nor Docker schema 2 format")?, sha256 })
    }

    /// Returns the digest of the manifest for Linux on `architecture`, or `None` if this is not a list.
    pub(super) fn select(&self, architecture: &str) -> Result<Option<&str>, String> {
        let Some(manifests) = self.json["manifests"].as_array() else { return Ok(None) };
        // Later variants, such as amd64/v3, do not run on every CPU.
        let is_baseline = |variant: &Value| variant.as_str().is_none_or(|it| ["", "v1", "v8"].contains(&it));
        let matches =
            |it: &Value| it["os"] == "linux" && it["architecture"] == architecture && is_baseline(&it["variant"]);
        let digest = manifests.iter().find(|it| matches(&it["platform"])).and_then(|it| it["digest"].as_str());
        digest.map(Some).ok_or_else(|| format!("it is not published for linux/{architecture}"))
    }

    /// Returns the SHA-256 of the configuration, followed by those of the layers.
    fn blobs(&self) -> Result<Vec<String>, String> {
        let descriptors =
            [&self.json["config"]].into_iter().chain(self.json["layers"].as_array().into_iter().flatten());
        // The digests become file names.
        let sha256 =
            |it: &Value| Some(it["digest"].as_str()?.strip_prefix("sha256:").filter(|it| is_sha256(it))?.to_owned());
        descriptors.map(sha256).collect::<Option<_>>().ok_or_else(|| "its manifest has an invalid digest".to_owned())
    }

    fn media_type(&self) -> &str {
        // The field is optional only in OCI manifests.
        self.json["mediaType"].as_str().unwrap_or(if self.json["manifests"].is_array() {
            "application/vnd.oci.image.index.v1+json"
        } else {
            "application/vnd.oci.image.manifest.v1+json"
        })
    }
}

/// An image in the cache.
pub(super) struct Image {
    name: String,
    /// The manifest that the name refers to, which may be a list.
    target: Manifest,
    /// The manifest for the bundle's architecture.
    manifest: Manifest,
    /// The files of the configuration and the layers, by SHA-256.
    blobs: BTreeMap<String, PathBuf>,
}

impl Image {
    /// Describes the image that skopeo has copied to `directory`, and checks its platform.
    pub(super) fn new(
        reference: &Reference,
        (top, manifest): (Manifest, Manifest),
        directory: &Path,
        architecture: &str,
    ) -> Result<Self, String> {
        let blobs = manifest.blobs()?;
        let config = blobs.first().and_then(|config| fs::read(directory.join(config)).ok());
        let config: Value =
            config.and_then(|it| serde_json::from_slice(&it).ok()).ok_or("its configuration is invalid")?;
        let platform = ["os", "architecture"].map(|field| config[field].as_str().unwrap_or("unknown"));
        if platform != ["linux", architecture] {
            return Err(format!("it is built for {}, not for linux/{architecture}", plain(&platform.join("/"))));
        }
        let target = if reference.digest().is_some() { top } else { manifest.clone() };
        let blobs = blobs.into_iter().map(|sha256| (sha256.clone(), directory.join(sha256))).collect();
        Ok(Self { name: reference.to_string(), target, manifest, blobs })
    }
}

/// Resolves `reference`, and copies its image for the bundle's architecture into the cache, unless it is
/// there.
pub(super) fn pull(reference: &Reference, args: &Args, cache: &Cache, console: &mut Console) -> Result<Image, Failure> {
    let (source, architecture) = (Source::of(reference, &args.registry_mirror), args.arch.go_name());
    let mut pull = || -> Result<Image, String> {
        let top = Manifest::parse(inspect(&source, &source.image)?, reference.digest())?;
        let manifest = match top.select(architecture)? {
            Some(digest) => {
                Manifest::parse(inspect(&source, &format!("{}@{digest}", source.repository))?, Some(digest))?
            }
            None => top.clone(),
        };
        let directory = cache.directory.join(format!("image-{}", manifest.sha256));
        if !manifest.blobs()?.iter().all(|sha256| has_digest(&directory.join(sha256), sha256)) {
            // skopeo refuses a directory that an interrupted copy has left. If this fails, so does the copy.
            let _ = fs::remove_dir_all(&directory);
            // skopeo verifies each blob.
            let mut copy = Command::new("skopeo");
            copy.args(["copy", "--quiet", "--preserve-digests", "--remove-signatures", "--retry-times=3"]);
            copy.args(source.is_plain_http.then_some("--src-tls-verify=false"));
            copy.arg(format!("{}@sha256:{}", source.repository, manifest.sha256));
            copy.arg(format!("dir:{}", directory.display()));
            cache::transfer(&mut copy, &format!("Pulling {reference}"), &directory, console)?;
        }
        Image::new(reference, (top, manifest), &directory, architecture)
    };
    pull().map_err(|why| failed(format!("cannot add the image {reference}: {why}")))
}

fn inspect(source: &Source, image: &str) -> Result<Vec<u8>, String> {
    let mut command = Command::new("skopeo");
    command.args(["inspect", "--raw", "--retry-times=3"]).args(source.is_plain_http.then_some("--tls-verify=false"));
    crate::download::output(command.arg(image))
}

/// Appends an OCI image layout with `images`. A blob that several images share is stored once.
pub(super) fn append_layout(archive: &mut Archive<'_>, images: &[Image]) -> io::Result<()> {
    let descriptor = |Image { name, target, .. }: &Image| {
        json!({
            "mediaType": target.media_type(),
            "digest": format!("sha256:{}", target.sha256),
            "size": target.bytes.len(),
            "annotations": { NAME_ANNOTATION: name },
        })
    };
    let index = json!({ "schemaVersion": 2, "manifests": images.iter().map(descriptor).collect::<Vec<_>>() });
    append_bytes(archive, "oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#)?;
    append_bytes(archive, "index.json", index.to_string().as_bytes())?;
    let manifests = images.iter().flat_map(|image| [&image.target, &image.manifest]);
    for (sha256, bytes) in manifests.map(|it| (&it.sha256, &it.bytes)).collect::<BTreeMap<_, _>>() {
        append_bytes(archive, &format!("blobs/sha256/{sha256}"), bytes)?;
    }
    for (sha256, path) in images.iter().flat_map(|image| &image.blobs).collect::<BTreeMap<_, _>>() {
        let file = File::open(path)?;
        append(archive, &format!("blobs/sha256/{sha256}"), file.metadata()?.len(), file)?;
    }
    Ok(())
}
