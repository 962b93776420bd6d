//! Writes bundles for tests.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::json;
use sha2::{Digest as _, Sha256};

const FILES: &str = "kubeadm kubelet kubectl crictl.tar.gz containerd.tar.gz runc cni-plugins.tar.gz images.tar control-plane-images.tar";

/// Writes a bundle of v1.36.2 with tar, and returns its path. `content` returns the bytes of a file.
///
/// # Errors
/// Fails if a file cannot be written.
pub fn write_bundle(directory: &Path, content: impl Fn(&str) -> Vec<u8>) -> Result<String> {
    let mut files = Vec::new();
    for name in FILES.split(' ') {
        let bytes = content(name);
        fs::write(directory.join(name), &bytes)?;
        files.push(json!({ "name": name, "sha256": hex::encode(Sha256::digest(&bytes)), "size": bytes.len() }));
    }
    let index = json!({ "kind": "bundle", "name": "v1.36.2", "architecture": "x86_64", "files": files });
    fs::write(directory.join("index.json"), index.to_string())?;
    let mut tar = Command::new("tar");
    ensure!(tar.current_dir(directory).args(["-cf", "b.tar", "index.json"]).args(FILES.split(' ')).status()?.success());
    Ok(directory.join("b.tar").display().to_string())
}
