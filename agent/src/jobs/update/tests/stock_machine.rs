//! Extends the simulated machine with containerd, systemd, tar and the distribution's packages. A
//! binary contains its version, and an image archive contains the names of its images.

use std::collections::BTreeSet;

use serde_json::json;

use super::scripted::{OLD, World};

pub(super) const CONFIG: &str = "/etc/containerd/config.toml";
pub(super) const SOCKET: &str = "/run/containerd/containerd.sock";

#[derive(Default)]
pub(super) struct StockMachine {
    /// The socket of the running container runtime.
    pub(super) socket: Option<&'static str>,
    /// The version and configuration with which containerd last started.
    pub(super) started: (String, String),
    pub(super) enabled: BTreeSet<String>,
    pub(super) pinned: BTreeSet<String>,
    /// The images that a power cut would damage.
    pub(super) unflushed: BTreeSet<String>,
    /// The images that a power cut has damaged. Only their removal repairs them.
    pub(super) damaged: BTreeSet<String>,
    /// The version of the distribution's containerd package.
    pub(super) package: &'static str,
    pub(super) kill_mode: &'static str,
}

impl World {
    pub(super) fn stock(&mut self) -> &mut StockMachine {
        self.stock.as_mut().unwrap()
    }

    pub(super) fn start_containerd(&mut self) {
        let version = self.file(&self.find("containerd").unwrap_or_default());
        self.stock().socket = (!["", "broken"].contains(&version.as_str())).then_some(SOCKET);
        self.stock().started = (version, self.file(CONFIG));
    }

    pub(super) fn cut_power(&mut self) {
        let stock = self.stock();
        stock.damaged.append(&mut stock.unflushed);
        stock.socket = None;
        self.write("/proc/sys/kernel/random/boot_id", &self.jobs.to_string());
        if self.stock().enabled.contains("containerd") {
            self.start_containerd();
        }
    }

    fn images_in(&self, archive: &str) -> Vec<String> {
        self.file(archive).split_terminator(',').map(|name| format!("r/{name}")).collect()
    }

    fn import(&mut self, archive: &str) {
        for image in self.images_in(archive) {
            self.stock().pinned.remove(&image);
            if self.images.insert(image.clone()) {
                self.stock().unflushed.insert(image);
            }
        }
    }

    fn extract(&mut self, archive: &str, directory: &str) {
        let entries: &[&str] = match archive.rsplit('/').next().unwrap() {
            _ if self.file(archive) == "empty" => &[],
            "containerd.tar.gz" | "containerd.tar" => {
                &["bin/containerd", "bin/containerd-shim-runc-v2", "bin/ctr", "bin/unexpected"]
            }
            "crictl.tar.gz" | "crictl.tar" => &["crictl"],
            _ => &["bridge", "loopback", "unexpected"],
        };
        for entry in entries {
            self.write(&format!("{directory}/{entry}"), &self.file(archive));
        }
    }

    /// Installs Debian's packages, whose default configuration does not use systemd's cgroups.
    fn install_containerd_package(&mut self) {
        let version = self.stock().package;
        ["containerd", "ctr", "runc"].iter().for_each(|name| self.write(&format!("/usr/bin/{name}"), version));
        self.files.entry(CONFIG.to_owned()).or_insert_with(|| "version = 2".to_owned());
    }

    /// Simulates a command. Returns `None` for a command that every simulated machine has.
    pub(super) fn run_on_stock_machine(
        &mut self,
        program: &str,
        version: &str,
        words: &[&str],
    ) -> Option<Result<String, String>> {
        self.stock.as_ref()?;
        let mut output = String::new();
        match (program.rsplit('/').next().unwrap(), words) {
            _ if version == "foreign" => return Some(Err("Exec format error".to_owned())),
            ("kubeadm", ["config", "images", ..]) if version == OLD => output += "r/pause:2",
            ("containerd", ["config", "dump"]) => output = self.file(CONFIG),
            ("containerd", ["--version"]) => output = format!("containerd github.com/containerd/containerd {version}"),
            ("env", [.., "policy", "containerd"]) => {
                let installed = self.file("/usr/bin/containerd");
                output = format!("containerd:\n  Installed: {installed}-6\n  Candidate: {}-6", self.stock().package);
            }
            ("tar", [_, "-xzf" | "-xf", archive, "-C", directory]) => self.extract(archive, directory),
            ("tar", ["-xOf", archive, _]) => {
                let entry = |name| json!({ "annotations": { "io.containerd.image.name": name } });
                output = json!({ "manifests": Vec::from_iter(self.images_in(archive).iter().map(entry)) }).to_string();
            }
            ("ctr", [.., "import", _platform, archive]) => self.import(archive),
            ("ctr", [.., "label", name, label]) if label.ends_with('=') => drop(self.stock().pinned.take(*name)),
            ("ctr", [.., "label", name, _]) => self.stock().pinned.extend([(*name).to_owned()]),
            ("ctr", _) => {}
            ("systemctl", ["show", "containerd", ..]) => output += self.stock().kill_mode,
            ("systemctl", ["restart", "containerd"]) => self.start_containerd(),
            ("systemctl", ["enable", .., unit]) => {
                self.stock().enabled.insert((*unit).to_owned());
                if words.contains(&"--now") && self.stock().socket.is_none() {
                    self.start_containerd();
                }
            }
            ("sh", [.., value, path]) => self.write(path, value),
            ("modprobe", ["br_netfilter"]) => self.write("/proc/sys/net/bridge/bridge-nf-call-iptables", "0"),
            ("dpkg-query", [.., name]) => output = self.file(&format!("/packages/{name}")),
            ("env", _) if words.contains(&"depends") => output += "kubelet\n  Depends: <iptables>\n  Depends: mount",
            ("env", [.., "containerd", "runc"]) if !words.contains(&"--download-only") => {
                self.install_containerd_package();
            }
            ("env", [.., "cri-tools"]) => self.write("/usr/bin/crictl", "tool"),
            _ => return None,
        }
        Some(Ok(output))
    }
}
