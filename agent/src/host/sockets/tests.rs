//! Tests the CRI image calls against the real containerd in `K8S_LAB`. Requires root.

use serde_json::json;
use sha2::{Digest as _, Sha256};
use tokio::process::Command;

use super::*;

async fn must_run(command: &mut Command) {
    let output = command.output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// Writes `dir/image.tar`, an OCI archive whose index does not name the image's platform.
async fn write_archive(dir: &Path, name: &str, architecture: &str) {
    let layout = dir.join(architecture);
    fs::create_dir_all(layout.join("blobs/sha256")).unwrap();
    let blob = |kind: &str, content: &[u8]| {
        let digest = hex::encode(Sha256::digest(content));
        fs::write(layout.join("blobs/sha256").join(&digest), content).unwrap();
        let media_type = format!("application/vnd.oci.image.{kind}");
        json!({ "mediaType": media_type, "digest": format!("sha256:{digest}"), "size": content.len() })
    };
    let layer = blob("layer.v1.tar", &[0; 1024]);
    let rootfs = json!({ "type": "layers", "diff_ids": [layer["digest"]] });
    let config = json!({ "architecture": architecture, "os": "linux", "rootfs": rootfs });
    let config = blob("config.v1+json", config.to_string().as_bytes());
    let manifest = json!({ "schemaVersion": 2, "config": config, "layers": [layer] });
    let mut manifest = blob("manifest.v1+json", manifest.to_string().as_bytes());
    manifest["annotations"] = json!({ "io.containerd.image.name": name });
    fs::write(layout.join("index.json"), json!({ "schemaVersion": 2, "manifests": [manifest] }).to_string()).unwrap();
    fs::write(layout.join("oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#).unwrap();
    must_run(Command::new("tar").current_dir(layout).args([
        "-cf",
        "../image.tar",
        "oci-layout",
        "index.json",
        "blobs",
    ]))
    .await;
}

#[tokio::test]
#[ignore = "e2e: needs root and containerd"]
#[expect(clippy::disallowed_methods, reason = "the test reads the lab path from the environment")]
async fn image_for_another_architecture_is_detected_in_a_real_containerd() {
    const NAME: &str = "registry.example/pause:1";
    let lab = std::env::var("K8S_LAB").expect("K8S_LAB is not set; run this test with `tests/run`");
    let temp_dir = tempfile::tempdir().unwrap();
    let (dir, socket) = (temp_dir.path(), temp_dir.path().join("cri.sock"));
    let config = format!(
        "version = 2\nroot = '{0}/root'\nstate = '{0}/state'\ndisabled_plugins = ['io.containerd.internal.v1.opt']\n\
         grpc.address = '{0}/cri.sock'\n[plugins.'io.containerd.grpc.v1.cri']\ncni.conf_dir = '{0}/cni'\n\
         containerd.snapshotter = 'native'\n",
        dir.display()
    );
    fs::write(dir.join("config.toml"), config).unwrap();
    let mut containerd = Command::new(format!("{lab}/bin/containerd"));
    containerd.args(["--log-level=fatal", "--config"]).arg(dir.join("config.toml"));
    let mut containerd = containerd.kill_on_drop(true).spawn().unwrap();
    let becomes = async |expected: ImageState| {
        let started_at = std::time::Instant::now();
        loop {
            match image_state(&socket, NAME).await {
                Ok(state) if state == expected => return,
                other => assert!(started_at.elapsed() < Duration::from_secs(60), "{other:?}, not {expected:?}"),
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    becomes(ImageState::Absent).await;
    let wrong = ImageState::WrongArchitecture("s390x".to_owned());
    for (architecture, expected) in [("s390x", wrong), (oci_architecture(), ImageState::Present)] {
        write_archive(dir, NAME, architecture).await;
        let mut ctr = Command::new(format!("{lab}/bin/ctr"));
        ctr.arg("--address").arg(&socket).args(["--namespace=k8s.io", "images", "import", "--snapshotter=native"]);
        must_run(ctr.arg(dir.join("image.tar"))).await;
        becomes(expected).await;
    }
    assert_eq!(images(&socket).await.unwrap(), [NAME]);
    let directories = image_directories(&socket).await.unwrap();
    assert!(matches!(&directories[..], [it] if Path::new(it).starts_with(dir.join("root"))), "{directories:?}");
    remove_image(&socket, NAME).await.unwrap();
    becomes(ImageState::Absent).await;
    containerd.kill().await.unwrap();
}
