use std::collections::{BTreeMap, BTreeSet};

use clap::Parser;
use muster_model::ClusterSpec;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::oci::{Image, Manifest};
use super::*;
use crate::download::checksum_in;

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    args: Args,
}

fn parse(line: &str) -> Result<Args, String> {
    Line::try_parse_from(["create"].into_iter().chain(line.split(' '))).map(|it| it.args).map_err(|it| it.to_string())
}

fn reference(text: &str) -> Reference {
    Reference::parse(text).unwrap()
}

fn sha256(content: impl AsRef<[u8]>) -> String {
    hex::encode(Sha256::digest(content))
}

#[test]
fn release_urls_follow_the_upstream_layout() {
    let line = "v1.34.3 --arch arm64 --containerd-version v2.1.9 --runc-version 1.3.0 --cni-plugins-version 1.8.0";
    let all = Release::all(&parse(line).unwrap());
    let urls: Vec<String> = all
        .iter()
        .map(|it| it.checksum_url.replace("https://github.com/", "").replace("releases/download", "…"))
        .collect();
    assert_eq!(
        urls[2..],
        [
            "https://dl.k8s.io/release/v1.34.3/bin/linux/arm64/kubectl.sha256",
            "kubernetes-sigs/cri-tools/…/v1.34.0/crictl-v1.34.0-linux-arm64.tar.gz.sha256",
            "containerd/containerd/…/v2.1.9/containerd-static-2.1.9-linux-arm64.tar.gz.sha256sum",
            "opencontainers/runc/…/v1.3.0/runc.sha256sum",
            "containernetworking/plugins/…/v1.8.0/cni-plugins-linux-arm64-v1.8.0.tgz.sha256",
        ]
    );
}

#[test]
fn containerd_that_the_kubelet_refuses_is_rejected_and_the_default_suits_every_version() {
    let check = |line: &str| parse(line).unwrap().check_containerd().map_err(|failure| failure.message);
    assert_eq!(check("v1.37.4 --containerd-version 1.7.24"), Ok(()));
    assert!(check("v1.38.0 --containerd-version 1.7.24").unwrap_err().contains("needs containerd 2.0"));
    for row in muster_model::release::versions::MINOR_VERSIONS {
        assert_eq!(check(&format!("v1.{}.0", row.minor)), Ok(()));
    }
}

#[test]
fn checksum_is_read_from_each_published_format() {
    let runc = &Release::all(&parse("v1.34.3").unwrap())[5];
    let (own, other) = ("a".repeat(64), "b".repeat(64));
    let signed =
        format!("-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n{other}  runc.arm64\n{own}  runc.amd64\n");
    for text in [own.clone(), format!("{own} *out/runc.amd64\r\n"), signed] {
        assert_eq!(checksum_in(&text, &runc.url), Some(own.clone()), "{text}");
    }
    for text in ["", "<html>", &format!("{other}  runc.arm64"), &own[1..]] {
        assert_eq!(checksum_in(text, &runc.url), None, "{text}");
    }
}

#[test]
fn mirror_without_tls_needs_the_flag() {
    for option in ["--kubernetes-mirror", "--github-mirror", "--registry-mirror"] {
        let is_accepted = |rest: &str| parse(&format!("v1.34.3 {option} {rest}")).unwrap().check_mirrors().is_ok();
        assert_eq!(["https://m", "http://m", "http://m --allow-http"].map(is_accepted), [true, false, true]);
    }
}

#[test]
fn pinned_checksum_comes_from_the_most_specific_line_and_must_exist() {
    let mut all = Release::all(&parse("v1.34.3 --arch arm64").unwrap());
    let [own, other] = ["own", "other"].map(sha256);
    let text = format!("{own} *arm64/kubeadm\r\n{other}  kubeadm\n{other}  amd64/kubelet\n{other}  let\n{other}\n");
    assert!(all[0].pin(&text).is_ok() && all[0].pinned == Some(own));
    assert!(all[1].pin(&text).unwrap_err().message.ends_with("/arm64/kubelet"));
}

#[test]
fn invalid_options_are_refused_with_advice() {
    for (line, advice) in [
        ("1.34.3", "write it like v1"),
        ("v1.34.3 --runc-version ../1", "write it like 1.2.3"),
        ("v1.34.3 --github-mirror mirror.example", "write it like https://"),
        ("v1.34.3 --registry-mirror a.example=https://me:pw@b.example", "skopeo login"),
        ("v1.34.3 --image Name:1", "not an image reference"),
    ] {
        let error = parse(line).err().unwrap();
        assert!(error.contains(advice), "{line}: {error}");
    }
}

#[test]
fn images_get_the_names_under_which_containerd_looks_them_up() {
    let digest = format!("@sha256:{}", sha256(""));
    for (text, name) in [
        ("nginx", "docker.io/library/nginx:latest"),
        ("nginx:1.29", "docker.io/library/nginx:1.29"),
        ("index.docker.io/calico/node:v3", "docker.io/calico/node:v3"),
        ("localhost/a", "localhost/a:latest"),
        ("host:5000/a/b:1_x", "host:5000/a/b:1_x"),
        (&format!("a.example/b:1{digest}"), &format!("a.example/b{digest}")),
    ] {
        assert_eq!(reference(text).to_string(), name);
    }
}

#[test]
fn mirror_of_one_registry_takes_precedence_over_a_mirror_of_all() {
    let args =
        parse("v1.34.3 --registry-mirror http://all:5000 --registry-mirror a.example=https://m.example/a/").unwrap();
    let source = |text, mirrors: &[RegistryMirror]| {
        let source = images::Source::of(&reference(text), mirrors);
        (source.image, source.is_plain_http)
    };
    assert_eq!(source("a.example/x:1", &args.registry_mirror), ("docker://m.example/a/x:1".into(), false));
    assert_eq!(source("x:1", &args.registry_mirror), ("docker://all:5000/library/x:1".into(), true));
    assert_eq!(source("a.example/x:1", &[]), ("docker://a.example/x:1".into(), false));
}

#[test]
fn kubeadm_receives_only_the_image_settings_of_the_cluster() {
    let mut spec = ClusterSpec::default();
    let etcd = json!({ "local": { "imageTag": "3.6.9-0", "dataDir": "/data" } });
    spec.kubeadm.cluster = json!({ "imageRepository": "a.example", "etcd": etcd, "clusterName": "a" });
    let config = images::kubeadm_config(&kubernetes_version("v1.30.3").unwrap(), &spec);
    assert_eq!([&config["apiVersion"], &config["imageRepository"]], ["kubeadm.k8s.io/v1beta3", "a.example"]);
    assert_eq!(config["etcd"], json!({ "local": { "imageRepository": null, "imageTag": "3.6.9-0" } }));
    assert_eq!(config.get("clusterName"), None);
}

#[test]
fn control_plane_archive_has_the_static_pods_and_the_intermediate_etcd() {
    let split = |version, is_external| {
        let listed = ["k.io/kube-apiserver:1", "k.io/pause:1", "e.io/etcd:3"].map(reference).into();
        let added = ["a.io/cni:1", "a.io/cni:1"].map(reference).into();
        let (all, control_plane) = images::split(listed, added, &kubernetes_version(version).unwrap(), is_external);
        let names = |images: BTreeSet<Reference>| images.iter().map(Reference::to_string).collect::<Vec<_>>().join(" ");
        assert_eq!(names(all), "a.io/cni:1 k.io/pause:1");
        names(control_plane)
    };
    assert_eq!(split("v1.33.4", false), "e.io/etcd:3 k.io/kube-apiserver:1");
    assert_eq!(split("v1.34.3", false), "e.io/etcd:3 e.io/etcd:3.5.26-0 k.io/kube-apiserver:1");
    assert_eq!(split("v1.34.3", true), "k.io/kube-apiserver:1");
}

/// Writes an amd64 image's blobs as skopeo does, and returns its manifest list and its manifest.
fn copied_image(directory: &Path) -> (Value, Value) {
    let blob = |content: &str| {
        std::fs::write(directory.join(sha256(content)), content).unwrap();
        json!({ "digest": format!("sha256:{}", sha256(content)) })
    };
    let config = blob(r#"{"os":"linux","architecture":"amd64"}"#);
    let manifest = json!({ "schemaVersion": 2, "config": config, "layers": [blob("layer")] });
    let entry = |content: &str, variant: &str| {
        let platform = json!({ "os": "linux", "architecture": "amd64", "variant": variant });
        json!({ "digest": format!("sha256:{}", sha256(content)), "platform": platform })
    };
    (json!({ "schemaVersion": 2, "manifests": [entry("newer", "v3"), entry(&manifest.to_string(), "")] }), manifest)
}

fn parsed(manifest: &Value) -> Manifest {
    Manifest::parse(manifest.to_string().into_bytes(), None).unwrap()
}

#[test]
fn image_for_another_architecture_or_with_another_digest_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let (list, manifest) = copied_image(directory.path());
    assert_eq!(parsed(&list).select("amd64"), Ok(list["manifests"][1]["digest"].as_str()));
    assert_eq!(parsed(&list).select("arm64"), Err("it is not published for linux/arm64".into()));
    let image = Image::new(&reference("a"), (parsed(&manifest), parsed(&manifest)), directory.path(), "arm64");
    assert_eq!(image.err().unwrap(), "it is built for linux/amd64, not for linux/arm64");
    assert!(Manifest::parse(list.to_string().into_bytes(), list["manifests"][1]["digest"].as_str()).is_err());
}

#[test]
fn digest_reference_keeps_its_manifest_list_and_shared_blobs_are_stored_once() {
    let directory = tempfile::tempdir().unwrap();
    let (list, manifest) = copied_image(directory.path());
    let [of_list, of_manifest] = [&list, &manifest].map(|it| format!("sha256:{}", sha256(it.to_string())));
    let images = ["a.io/x:1".to_owned(), format!("a.io/x:1@{of_list}")].map(|name| {
        Image::new(&reference(&name), (parsed(&list), parsed(&manifest)), directory.path(), "amd64").unwrap()
    });
    let mut file = tempfile::tempfile().unwrap();
    write_tar(&file, |archive| oci::append_layout(archive, &images)).unwrap();
    file.rewind().unwrap();

    let mut entries = BTreeMap::new();
    for entry in tar::Archive::new(file).entries().unwrap().map(Result::unwrap) {
        let name = entry.path().unwrap().display().to_string();
        assert_eq!(entries.insert(name, io::read_to_string(entry).unwrap()), None);
    }
    let is_blob = |(name, content): &(&String, &String)| **name == format!("blobs/sha256/{}", sha256(content));
    assert_eq!((entries.iter().filter(is_blob).count(), entries.len()), (4, 6));
    let index: Value = serde_json::from_str(&entries["index.json"]).unwrap();
    let named = |at: usize| {
        json!([index["manifests"][at]["annotations"]["io.containerd.image.name"], index["manifests"][at]["digest"]])
    };
    assert_eq!([named(0), named(1)], [json!(["a.io/x:1", of_manifest]), json!([format!("a.io/x@{of_list}"), of_list])]);
}

#[test]
fn each_release_is_stored_with_zstd_instead_of_gzip_and_has_both_digests() {
    let (directory, plain) = (tempfile::tempdir().unwrap(), b"binary".repeat(1000));
    let mut gzipped = Vec::new();
    flate2::read::GzEncoder::new(&plain[..], flate2::Compression::fast()).read_to_end(&mut gzipped).unwrap();
    for name in artifact::RELEASES {
        let source = if name.ends_with(".gz") { &gzipped[..] } else { &plain[..] };
        let (file, mut content) = compress(name, source, directory.path()).unwrap();
        let mut stored = Vec::new();
        content.read_to_end(&mut stored).unwrap();
        assert!(ArtifactKind::Bundle.file_names().contains(&file.name.as_str()) && file.size < 100, "{file:?}");
        assert_eq!((file.sha256, file.size), (sha256(&stored), stored.len() as u64));
        assert_eq!((file.uncompressed_sha256, file.uncompressed_size), (sha256(&plain), 6000));
        assert_eq!(zstd::decode_all(&stored[..]).unwrap(), plain);
    }
}
