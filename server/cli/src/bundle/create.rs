//! `muster fleet bundle create`: downloads the binaries and container images of one Kubernetes version, and
//! writes them to one file. See [`muster_model::artifact`] for the format.

mod cache;
mod images;
mod oci;
mod releases;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufWriter, Read, Seek as _, Write};
use std::path::{Path, PathBuf};

use aws_lc_rs::digest;
use flate2::read::MultiGzDecoder;
use indicatif::HumanBytes;
use muster_kubeadm::{addons::image::Reference, version::KubernetesVersion};
use muster_model::artifact::{self, Artifact, ArtifactFile, ArtifactKind};
use muster_model::release::versions::{Series, containerd_refusal};
use serde::Serialize;
use tempfile::NamedTempFile;

use crate::console::{Console, Table};
use crate::download::CHECKSUMS_BYTES_MAX;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::new_file;
use cache::Cache;
use images::RegistryMirror;
use releases::Release;

/// The zstd level. Higher ones take much longer for a few percent.
const COMPRESSION_LEVEL: i32 = 9;
/// The base-2 logarithm of zstd's window for a release archive, whose binaries share much of their code.
/// 128 MiB is the most that decoders accept by default.
const ARCHIVE_WINDOW_LOG: u32 = 27;

/// The arguments of `muster fleet bundle create`.
#[derive(Debug, Clone, clap::Args)]
#[group(id = "BundleCreateArgs")]
pub struct Args {
    /// Kubernetes version, such as v1.36.3
    #[arg(value_name = "VERSION", value_parser = kubernetes_version)]
    kubernetes: KubernetesVersion,
    /// Write the bundle to this new file [default: bundle-VERSION-ARCH.tar]
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// CPU architecture of the machines
    #[arg(long, value_enum, default_value = "x86_64")]
    arch: Architecture,
    /// Use the image settings of this cluster file, and include the images of its add-ons
    #[arg(short = 'f', long, value_name = "FILE")]
    cluster_file: Option<PathBuf>,
    #[command(flatten)]
    dirs: crate::cluster::sources::SourceDirs,
    /// Include the images of this Kubernetes manifest; can be repeated
    #[arg(long, value_name = "FILE")]
    manifest: Vec<PathBuf>,
    /// Include this image; can be repeated
    #[arg(long, value_name = "IMAGE", value_parser = Reference::parse)]
    image: Vec<Reference>,
    /// Include the images that this file lists, one per line; can be repeated
    #[arg(long, value_name = "FILE")]
    image_list: Vec<PathBuf>,
    /// Keep downloads in this directory [default: ~/.cache/muster/bundle]
    #[arg(long, value_name = "DIR")]
    cache_dir: Option<PathBuf>,
    /// Version of containerd
    #[arg(long, value_name = "VERSION", default_value = releases::CONTAINERD_VERSION, value_parser = releases::version, help_heading = "Versions")]
    containerd_version: String,
    /// Version of runc
    #[arg(long, value_name = "VERSION", default_value = releases::RUNC_VERSION, value_parser = releases::version, help_heading = "Versions")]
    runc_version: String,
    /// Version of the CNI plugins
    #[arg(long, value_name = "VERSION", default_value = releases::CNI_PLUGINS_VERSION, value_parser = releases::version, help_heading = "Versions")]
    cni_plugins_version: String,
    /// Version of crictl [default: the first release for the Kubernetes minor version]
    #[arg(long, value_name = "VERSION", value_parser = releases::version, help_heading = "Versions")]
    crictl_version: Option<String>,
    /// Download kubeadm, the kubelet and kubectl from this site
    #[arg(long, value_name = "URL", default_value = "https://dl.k8s.io", value_parser = releases::base_url, help_heading = "Mirrors")]
    kubernetes_mirror: String,
    /// Download containerd, runc, the CNI plugins and crictl from this site
    #[arg(long, value_name = "URL", default_value = "https://github.com", value_parser = releases::base_url, help_heading = "Mirrors")]
    github_mirror: String,
    /// Pull the images of one registry, or of all others, from a mirror; images keep their names; can be repeated
    #[arg(long, value_name = "[REGISTRY=]URL", value_parser = RegistryMirror::parse, help_heading = "Mirrors")]
    registry_mirror: Vec<RegistryMirror>,
    /// Allow mirrors with http:// URLs, whose files and images anyone on the network path can replace
    #[arg(long, help_heading = "Mirrors")]
    allow_http: bool,
    /// Verify the downloaded files against this output of sha256sum, instead of the mirror's checksums
    #[arg(long, value_name = "FILE", help_heading = "Mirrors")]
    checksums: Option<PathBuf>,
}

impl Args {
    /// Refuses a mirror without TLS, unless the user allows it. This command runs a kubeadm from the
    /// mirror, and machines run the other files as root.
    fn check_mirrors(&self) -> Result<(), Failure> {
        let has_http = [&self.kubernetes_mirror, &self.github_mirror].iter().any(|url| url.starts_with("http:"))
            || self.registry_mirror.iter().any(|mirror| mirror.is_plain_http);
        if has_http && !self.allow_http {
            let failure =
                Failure::new(Exit::Usage, "a mirror uses http://, so its downloads can be replaced on the way");
            return Err(failure.with_next("use https://, or pass --allow-http, preferably with --checksums"));
        }
        Ok(())
    }

    /// Refuses a containerd with which the bundle's kubelet would not start.
    fn check_containerd(&self) -> Result<(), Failure> {
        let containerd = Series::of(&self.containerd_version);
        let Some(refusal) = containerd.and_then(|it| containerd_refusal(&self.kubernetes.to_string(), it)) else {
            return Ok(());
        };
        Err(Failure::new(Exit::Invalid, refusal).with_next("choose a newer --containerd-version, or leave it out"))
    }
}

/// A CPU architecture for which all of a bundle's projects publish releases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, strum::Display)]
enum Architecture {
    #[value(name = "x86_64", alias = "amd64")]
    #[strum(to_string = "x86_64")]
    X86_64,
    #[value(alias = "arm64")]
    #[strum(to_string = "aarch64")]
    Aarch64,
}

impl Architecture {
    /// Returns the name that Go and OCI use.
    fn go_name(self) -> &'static str {
        match self {
            Self::X86_64 => "amd64",
            Self::Aarch64 => "arm64",
        }
    }
}

fn kubernetes_version(text: &str) -> Result<KubernetesVersion, String> {
    muster_kubeadm::cluster_spec::check_version(text)?;
    KubernetesVersion::parse(text).map_err(|error| error.to_string())
}

/// One file of the bundle.
struct Entry {
    file: ArtifactFile,
    content: File,
    version: String,
    /// The names of the images in an image archive.
    images: Vec<String>,
}

/// The JSON and YAML output.
#[derive(Serialize)]
struct Created<'a> {
    file: &'a str,
    sha256: &'a str,
    index: &'a Artifact,
    images: Vec<&'a String>,
}

/// Creates a bundle, and prints its contents and digest.
///
/// # Errors
/// Fails if curl or skopeo is missing, a download fails or does not match its checksum, an image does not
/// exist for the architecture, or the file exists or cannot be written.
pub(crate) fn run(args: &Args, environment: &Environment, console: &mut Console) -> Result<Exit, Failure> {
    let path = args.file.clone().unwrap_or_else(|| format!("bundle-{}-{}.tar", args.kubernetes, args.arch).into());
    let unwritable = |error: io::Error| failed(format!("cannot write {}: {error}", path.display()));
    args.check_mirrors()?;
    args.check_containerd()?;
    new_file::ensure_absent(&path, "bundle")?;
    // An unwritable path must fail before the downloads, and an interrupted download must leave no file.
    drop(new_file::create_temp(&path).map_err(unwritable)?);
    let (cluster, added) = images::read_inputs(args, console)?;
    let (mut releases, mut own_kubeadm) = (Release::all(args), Release::kubeadm_for_this_host(args)?);
    if let Some(path) = &args.checksums {
        let content = crate::console::read_file(path, CHECKSUMS_BYTES_MAX, console)?;
        let text = String::from_utf8_lossy(&content);
        releases.iter_mut().chain([&mut own_kubeadm]).try_for_each(|release| release.pin(&text))?;
    }
    let cache = Cache::open(args.cache_dir.as_deref(), environment, console)?;

    let mut entries = Vec::new();
    for release in &releases {
        entries.push(download(release, &cache, console)?);
    }
    let kubeadm = cache.download(&own_kubeadm, console)?;
    let listed = images::list(&kubeadm, &args.kubernetes, &cluster)?;
    let proxy: BTreeSet<_> = listed.iter().filter(|it| it.component() == "kube-proxy").cloned().collect();
    let (mut everywhere, control_plane) =
        images::split(listed, added.clone(), &args.kubernetes, cluster.has_external_etcd());
    let images: Vec<String> = everywhere.iter().map(Reference::to_string).collect();
    if images.len() > artifact::IMAGES_MAX {
        return Err(Failure::new(Exit::Invalid, format!("a bundle holds at most {} images", artifact::IMAGES_MAX)));
    }
    // Nodes import only this archive when the bundle changes, so it has all that an add-on may need.
    everywhere.retain(|it| added.contains(it) || !proxy.contains(it));
    let archives = [
        (artifact::IMAGES, everywhere),
        (artifact::PROXY_IMAGE, proxy),
        (artifact::CONTROL_PLANE_IMAGES, control_plane),
    ];
    for (name, references) in archives {
        let pull = |reference| oci::pull(reference, args, &cache, console);
        let pulled = references.iter().map(pull).collect::<Result<Vec<_>, _>>()?;
        let (file, content) = pack(name, &pulled, &cache).map_err(|error| cache.failure(&error))?;
        let images = references.iter().map(Reference::to_string).collect();
        entries.push(Entry { file, content, version: args.kubernetes.to_string(), images });
    }

    let index = Artifact {
        kind: ArtifactKind::Bundle,
        name: args.kubernetes.to_string(),
        architecture: args.arch.to_string(),
        files: entries.iter().map(|entry| entry.file.clone()).collect(),
        images,
    };
    let spinner = console.spinner("Writing the bundle");
    let written = new_file::create_temp(&path).and_then(|file| write(file, &path, &index, &entries));
    spinner.finish_and_clear();
    report(&path, &written.map_err(unwritable)?, &index, &entries, console).map(|()| Exit::Done)
}

fn download(release: &Release, cache: &Cache, console: &mut Console) -> Result<Entry, Failure> {
    let path = cache.download(release, console)?;
    let spinner = console.spinner("Compressing");
    let compressed = File::open(path).and_then(|source| compress(release.name, source, &cache.directory));
    spinner.finish_and_clear();
    let (file, content) = compressed.map_err(|error| failed(format!("cannot compress {}: {error}", release.name)))?;
    Ok(Entry { file, content, version: release.version.clone(), images: Vec::new() })
}

/// Compresses the release `name` with zstd, in place of any gzip, to an unnamed file in `directory`.
fn compress(name: &str, mut source: impl Read, directory: &Path) -> io::Result<(ArtifactFile, File)> {
    let mut encoder = zstd::Encoder::new(Hashing::new(tempfile::tempfile_in(directory)?), COMPRESSION_LEVEL)?;
    let archive = name.strip_suffix(".gz");
    if archive.is_some() {
        encoder.long_distance_matching(true)?;
        encoder.window_log(ARCHIVE_WINDOW_LOG)?;
    }
    let mut input = Hashing::new(encoder);
    let uncompressed_size = match archive {
        Some(_) => io::copy(&mut MultiGzDecoder::new(source), &mut input)?,
        None => io::copy(&mut source, &mut input)?,
    };
    let (encoder, uncompressed_sha256) = input.finish();
    let (mut content, sha256) = encoder.finish()?.finish();
    let (name, size) = (format!("{}.zst", archive.unwrap_or(name)), content.stream_position()?);
    content.rewind()?;
    Ok((ArtifactFile { name, sha256, size, uncompressed_sha256, uncompressed_size }, content))
}

/// Writes an image archive to an unnamed file, because the index that precedes it needs its digest.
fn pack(name: &str, images: &[oci::Image], cache: &Cache) -> io::Result<(ArtifactFile, File)> {
    let mut content = tempfile::tempfile_in(&cache.directory)?;
    let sha256 = write_tar(&content, |archive| oci::append_layout(archive, images))?;
    let size = content.stream_position()?;
    content.rewind()?;
    Ok((ArtifactFile { name: name.to_owned(), sha256, size, ..ArtifactFile::default() }, content))
}

/// Writes the bundle, moves it to `path`, and returns its SHA-256.
fn write(file: NamedTempFile, path: &Path, index: &Artifact, entries: &[Entry]) -> io::Result<String> {
    let sha256 = write_tar(file.as_file(), |archive| {
        append_bytes(archive, artifact::INDEX, &serde_json::to_vec_pretty(index)?)?;
        entries.iter().try_for_each(|entry| append(archive, &entry.file.name, entry.file.size, &entry.content))
    })?;
    new_file::persist(file, path).map(|()| sha256)
}

fn report(
    path: &Path,
    sha256: &str,
    index: &Artifact,
    entries: &[Entry],
    console: &mut Console,
) -> Result<(), Failure> {
    let (mut table, mut image_table) = (Table::new(["FILE", "SIZE", "VERSION"]), Table::new(["IMAGE", "FILE"]));
    for Entry { file, version, images, .. } in entries {
        table.row([file.name.clone(), HumanBytes(file.size).to_string(), version.clone()]);
        for image in images {
            image_table.row([image.clone(), file.name.clone()]);
        }
    }
    let file = path.display().to_string();
    let created = Created { file: &file, sha256, index, images: entries.iter().flat_map(|it| &it.images).collect() };
    let [files, images] =
        [table, image_table].map(|table| table.render_within(console.table_width(), console.has_colour()));
    let text = format!("{}\n\n{}\n\nCreated {file}\nSHA-256: {sha256}", files.trim_end(), images.trim_end());
    console.print_result("BundleFile", &created, &file, &text)?;
    console.next(&format!("muster fleet bundle upload {file}"));
    Ok(())
}

type Archive<'a> = tar::Builder<Hashing<BufWriter<&'a File>>>;

/// Writes a tar archive with the entries that `fill` appends, and returns its SHA-256.
fn write_tar(file: &File, fill: impl FnOnce(&mut Archive<'_>) -> io::Result<()>) -> io::Result<String> {
    let mut archive = tar::Builder::new(Hashing::new(BufWriter::with_capacity(1 << 20, file)));
    fill(&mut archive)?;
    let mut writer = archive.into_inner()?;
    writer.flush()?;
    Ok(writer.finish().1)
}

/// Appends a file without a time or an owner, so that equal inputs yield an identical archive.
fn append(archive: &mut Archive<'_>, name: &str, size: u64, content: impl Read) -> io::Result<()> {
    let mut header = tar::Header::new_gnu();
    header.set_size(size);
    header.set_mode(0o644);
    archive.append_data(&mut header, name, content)
}

fn append_bytes(archive: &mut Archive<'_>, name: &str, content: &[u8]) -> io::Result<()> {
    append(archive, name, content.len() as u64, content)
}

/// A writer that hashes all that it writes.
struct Hashing<W>(W, digest::Context);

impl<W> Hashing<W> {
    fn new(writer: W) -> Self {
        Self(writer, digest::Context::new(&digest::SHA256))
    }

    /// Returns the inner writer, and the SHA-256 in hexadecimal.
    fn finish(self) -> (W, String) {
        (self.0, hex::encode(self.1.finish()))
    }
}

impl<W: Write> Write for Hashing<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.0.write(bytes)?;
        self.1.update(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Checks whether the file at `path` is readable and has this SHA-256, in lowercase hexadecimal.
fn has_digest(path: &Path, sha256: &str) -> bool {
    File::open(path).and_then(crate::artifact::sha256).is_ok_and(|(actual, _size)| actual == sha256)
}

fn failed(message: String) -> Failure {
    Failure::new(Exit::Failed, message)
}
