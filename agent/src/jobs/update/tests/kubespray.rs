//! The parts of a scripted control plane that Kubespray has installed: its etcd service and kubelet unit.

use std::sync::Arc;

use muster_model::configuration::APPLIED_PATH;
use muster_model::etcd::{EtcdReport, MemberReport, MemberStatus};
use serde_json::{Value, json};

use super::kubeconfigs::mk_node;
use super::scripted::{Deaf, OLD, SETTINGS, Scripted, World, mk_certificate, mk_manifest};
use crate::clients::api::{self, items};
use crate::host::static_pods::{API, ETCD};
use crate::jobs::configuration::manifest::parse;
use crate::jobs::kubeadm::certificates::PKI;
use crate::jobs::kubeadm::change_detection::{KUBELET_FLAGS, flag_values};
use crate::jobs::kubeadm::units::KUBEADM_DROP_IN;

pub(super) const UNIT: &str = "/etc/systemd/system/etcd.service";
pub(super) const ETCD_CA: &str = "/etc/ssl/etcd/ssl/ca.pem";
pub(super) const OWN_CONFIG: &str = "/etc/kubernetes/kubelet-config.yaml";
const PEER_URL: &str = "https://192.0.2.11:2380";
const SERVICE_PID: i32 = 1_000_000;
/// Ansible writes booleans as Python does.
const CONFIG: &str = "maxPods: 120
address: 192.0.2.11
cgroupDriver: systemd
failSwapOn: True
authentication: { x509: { clientCAFile: /etc/kubernetes/ssl/ca.crt } }";
const ENVIRONMENT: &str = "ETCD_NAME=etcd1 ETCD_DATA_DIR=/var/lib/etcd ETCD_ELECTION_TIMEOUT=5000 ETCD_PROXY=off
    ETCD_INITIAL_ADVERTISE_PEER_URLS=https://192.0.2.11:2380 ETCD_ADVERTISE_CLIENT_URLS=https://192.0.2.11:2379
    ETCD_TRUSTED_CA_FILE=/etc/ssl/etcd/ssl/ca.pem ETCD_PEER_TRUSTED_CA_FILE=/etc/ssl/etcd/ssl/ca.pem
    ETCD_INITIAL_CLUSTER_STATE=existing ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=True ETCDCTL_KEY=/key";

#[derive(Default)]
pub(super) struct Kubespray {
    pub(super) runs_service: bool,
    /// More variables of the service.
    pub(super) variables: &'static str,
    /// The command line of the running kubelet.
    pub(super) command: String,
    /// The `/configz` of the running kubelet.
    pub(super) settings: Value,
    /// Whether a kubelet with kubeadm's drop-in replaces all containers.
    pub(super) replaces_containers: bool,
}

/// Creates an adopted control plane whose API server uses this many etcd members.
pub(super) fn mk_kubespray(members: u8) -> Arc<Scripted> {
    let host = mk_node(&[("kubelet", "127.0.0.1:6443"), ("scheduler", "127.0.0.1:6443")]);
    let mut world = host.world();
    let endpoints = Vec::from_iter((1..=members).map(|n| format!("https://192.0.2.1{n}:2379")));
    world.cluster =
        json!({ "certificatesDir": "/etc/kubernetes/ssl", "etcd": { "external": { "endpoints": endpoints } } });
    world.kubespray = Some(Kubespray::default());
    world.files.remove(&ETCD.manifest());
    let manifest = world.with_etcd_flags(&mk_manifest(API.name, OLD), &world.cluster);
    world.write(&API.manifest(), &manifest);
    world.write(OWN_CONFIG, CONFIG);
    world.write(APPLIED_PATH, r#"{"node_name":"n1"}"#);
    world.write(UNIT, "Kubespray's unit");
    world.write(ETCD_CA, &mk_certificate(&[]));
    world.links.insert(PKI.to_owned(), "/etc/kubernetes/ssl".to_owned());
    world.boot();
    drop(world);
    host
}

impl World {
    pub(super) fn kubespray(&mut self) -> &mut Kubespray {
        self.kubespray.as_mut().unwrap()
    }

    /// Simulates a power cut and the next boot, up to the start of the agent.
    pub(super) fn boot(&mut self) {
        (self.changes_until_crash, self.kubelet) = (None, None);
        self.running.clear();
        self.files.retain(|path, _| !path.starts_with("/run/"));
        self.kubespray().runs_service = !self.links.contains_key(UNIT);
        self.start_kubelet();
        self.check_one_etcd();
    }

    fn check_one_etcd(&mut self) {
        let may_run_service = self.kubespray().runs_service || !self.links.contains_key(UNIT);
        let may_run_pod = self.running.contains_key("etcd") || self.files.contains_key(&ETCD.manifest());
        assert!(!(may_run_service && may_run_pod), "the service and the static Pod could use the same data");
    }

    /// Lets the running kubelet react to a change of the file `path`.
    pub(super) fn notice(&mut self, path: &str) {
        if self.kubespray.is_none() {
            return;
        }
        if path == ETCD.manifest() && self.kubelet.is_some() {
            self.running.remove("etcd");
            self.start_kubelet();
        }
        self.check_one_etcd();
    }

    /// Reads the files of a kubelet that starts.
    pub(super) fn load_kubelet_unit(&mut self) {
        if self.kubespray.is_none() || self.kubelet.is_some() {
            return;
        }
        let has_drop_in = self.files.contains_key(KUBEADM_DROP_IN);
        let (path, flags) = match has_drop_in {
            true => (SETTINGS, self.file(KUBELET_FLAGS)),
            false => (OWN_CONFIG, "--v=2 --node-ip=192.0.2.11".to_owned()),
        };
        let mut command = format!("/usr/bin/kubelet --config={path} --kubeconfig={}", api::KUBELET);
        let mut settings = parse(&self.file(path));
        for (flag, value) in flag_values(&flags) {
            command += &format!(" {flag}={value}");
            if flag == "--address" {
                settings["address"] = value.into();
            }
        }
        if has_drop_in && self.deaf == Some(Deaf::Kubelet) {
            settings["maxPods"] = 110.into();
        }
        self.kubespray().command = command;
        self.kubespray().settings = settings;
    }

    /// Adds to a rendered `manifest` the flags and volumes with which kubeadm sets up or reaches etcd.
    pub(super) fn with_etcd_flags(&self, manifest: &str, cluster: &Value) -> String {
        let mut pod = parse(manifest);
        let name = api::text(&pod["spec"]["containers"][0]["name"]);
        let external = Vec::from_iter(items(&cluster["etcd"]["external"]["endpoints"]).iter().map(api::text));
        let data = api::text(&cluster["etcd"]["local"]["dataDir"]);
        let flags = match name.as_str() {
            _ if self.kubespray.is_none() => return manifest.to_owned(),
            "kube-apiserver" if external.is_empty() => "--etcd-servers=https://127.0.0.1:2379".to_owned(),
            "kube-apiserver" => format!("--etcd-servers={}", external.join(",")),
            "etcd" => {
                pod["spec"]["volumes"] = json!([{ "name": "etcd-data", "hostPath": { "path": data } }]);
                pod["spec"]["containers"][0]["volumeMounts"] = json!([{ "name": "etcd-data", "mountPath": data }]);
                format!("--name=n1 --data-dir={data} --initial-advertise-peer-urls={PEER_URL}")
            }
            _ => return manifest.to_owned(),
        };
        let extra = items(&pod["spec"]["containers"][0]["command"]).iter().skip(1).map(api::text);
        let command: Value = [name].into_iter().chain(flags.split(' ').map(str::to_owned)).chain(extra).collect();
        pod["spec"]["containers"][0]["command"] = command;
        pod.to_string()
    }

    /// Runs a command that concerns the etcd service. Returns `None` for any other.
    pub(super) fn run_on_kubespray(&mut self, program: &str, words: &[&str]) -> Option<Result<String, String>> {
        let runs = self.kubespray.as_ref()?.runs_service;
        match (program, words) {
            ("etcd", _) => return Some(Ok("etcd Version: 3.5.21".to_owned())),
            ("systemctl", ["show", "etcd.service", ..]) => {
                return Some(Ok((SERVICE_PID * i32::from(runs)).to_string()));
            }
            ("systemctl", ["stop", "etcd.service"]) => self.kubespray().runs_service = self.deaf == Some(Deaf::Systemd),
            ("systemctl", ["start", _, "etcd.service"]) => {
                self.kubespray().runs_service = !self.links.contains_key(UNIT)
            }
            _ => return None,
        }
        self.check_one_etcd();
        Some(Ok(String::new()))
    }

    /// Returns `/proc/PID/{name}` of the etcd service or the kubelet.
    pub(super) fn kubespray_process(&self, pid: i32, name: &str) -> Option<Vec<String>> {
        let state = self.kubespray.as_ref()?;
        let text = match (pid, name) {
            (SERVICE_PID, "cmdline") if state.runs_service => "/usr/local/bin/etcd".to_owned(),
            (SERVICE_PID, _) if state.runs_service => format!("{ENVIRONMENT} {}", state.variables),
            _ if pid == self.kubelet_starts && self.kubelet.is_some() => state.command.clone(),
            _ => return None,
        };
        Some(text.split_whitespace().map(str::to_owned).collect())
    }

    /// Returns the ID of the local member. A Pod that ignores its manifest starts a new cluster.
    pub(super) fn member_id(&self) -> String {
        let is_new = self.running.contains_key("etcd") && self.deaf == Some(Deaf::Manifests);
        self.kubespray.as_ref().map(|_| if is_new { "b" } else { "a" }).unwrap_or_default().to_owned()
    }

    pub(super) fn kubespray_etcd(&self) -> Option<EtcdReport> {
        let answers = self.kubespray.as_ref()?.runs_service || self.running.contains_key("etcd");
        let member = MemberReport {
            id: self.member_id(),
            name: "etcd1".to_owned(),
            peer_urls: vec![PEER_URL.to_owned()],
            status: answers.then(|| MemberStatus { version: "3.5.21".to_owned(), ..MemberStatus::default() }),
            ..MemberReport::default()
        };
        Some(EtcdReport { has_quorum: true, members: vec![member] })
    }

    /// Returns the IDs of the running containers.
    pub(super) fn container_ids(&self) -> Option<[String; 3]> {
        let state = self.kubespray.as_ref()?;
        let are_new = state.replaces_containers && state.command.contains(SETTINGS);
        Some([1, 2, 3].map(|n| format!("{n}-{are_new}")))
    }
}
