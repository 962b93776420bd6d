//! Writes bundles for tests.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::json;
use sha2::{Digest as _, Sha256};

const FILES: &str = "kubeadm.zst kubelet.zst kubectl.zst crictl.tar.zst containerd.tar.zst runc.zst \
                     cni-plugins.tar.zst images.tar kube-proxy.tar control-plane-images.tar";

/// Writes a bundle of v1.36.2 with tar, and returns its path. `content` returns the bytes of a file.
///
/// # Errors
/// Fails if a file cannot be written.
pub fn write_bundle(directory: &Path, content: impl Fn(&str) -> Vec<u8>) -> Result<String> {
    let mut files = Vec::new();
    for name in FILES.split(' ') {
        let bytes = content(name);
        fs::write(directory.join(name), &bytes)?;
        let mut file = json!({ "name": name, "sha256": hex::encode(Sha256::digest(&bytes)), "size": bytes.len() });
        // Only agents decompress a file.
        if name.ends_with(".zst") {
            file["uncompressedSha256"] = json!("0".repeat(64));
            file["uncompressedSize"] = json!(1);
        }
        files.push(file);
    }
    let index = json!({ "kind": "bundle", "name": "v1.36.2", "architecture": "x86_64", "files": files });
    fs::write(directory.join("index.json"), index.to_string())?;
    let mut tar = Command::new("tar");
    ensure!(tar.current_dir(directory).args(["-cf", "b.tar", "index.json"]).args(FILES.split(' ')).status()?.success());
    Ok(directory.join("b.tar").display().to_string())
}
