//! Drains and surveys with the real kubectl, API server, controller manager and etcd of `K8S_LAB`.
//! There is no kubelet, so an evicted Pod never ends. It needs root.

use std::fs;
use std::io::Write as _;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Mutex;

use muster_cluster::drain::{CORDONED_BY, Drain, Drained, DrainedNode};
use muster_cluster::upgrade::{Survey, Webhook};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::*;
use crate::host::Machine;
use crate::instruction::Key;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/lab");
/// All that kubectl needs beside itself.
const LOADER: &str = "/lib64/ld-linux-x86-64.so.2";

/// A control plane, and the root of a custodian whose own API server is down.
struct Lab {
    root: tempfile::TempDir,
    programs: PathBuf,
}

impl Lab {
    #[expect(clippy::disallowed_methods, reason = "a test looks for the lab")]
    fn new() -> Self {
        let programs = std::env::var("K8S_LAB").expect("K8S_LAB is not set; run this test with `tests/run`");
        let lab = Self { root: tempfile::tempdir().unwrap(), programs: programs.into() };
        // A port looks free until its program has started.
        static STARTING: Mutex<()> = Mutex::new(());
        let starting = STARTING.lock().unwrap();
        // Below those that the kernel hands out by itself.
        let is_free = |first: &u16| (*first..first + 4).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok());
        let port = (27_400..27_800).step_by(4).find(is_free).unwrap();
        assert!(lab.script("control-plane.sh").arg(port.to_string()).status().unwrap().success());
        drop(starting);
        let host = lab.host();
        host.lay(ADMIN, 0o600, &fs::read(lab.root.path().join("drain/kube/admin.conf")).unwrap()).unwrap();
        host.lay("/etc/kubernetes/controller-manager.conf", 0o600, b"  server: https://127.0.0.1:1\n").unwrap();
        host.lay("/usr/bin/kubectl", 0o755, &fs::read(lab.programs.join("bin/kubectl")).unwrap()).unwrap();
        host.lay(LOADER, 0o755, &fs::read(LOADER).unwrap()).unwrap();
        fs::create_dir(lab.root.path().join("run")).unwrap();
        lab
    }

    fn script(&self, name: &str) -> Command {
        let mut command = Command::new(format!("{SCRIPTS}/{name}"));
        command.arg("drain").env("K8S_RUN", self.root.path()).env("K8S_ALGO", "ECDSA-P256").stdout(Stdio::null());
        command
    }

    fn host(&self) -> Machine {
        Machine::new(self.root.path().to_owned(), "", String::new())
    }

    /// As a person would call it.
    fn kubectl(&self, line: &str, items: &[Value]) -> String {
        let mut command = Command::new(self.programs.join("bin/kubectl"));
        command
            .args(line.split(' '))
            .env("KUBECONFIG", self.root.path().join(&ADMIN[1..]))
            .env("HOME", self.root.path());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": items });
        drop(child.stdin.take().unwrap().write_all(list.to_string().as_bytes()));
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success(), "{line}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// The result of `drain-nodes`, or without an argument that of `check-upgrade`.
    async fn job<T: serde::de::DeserializeOwned>(&self, drain: Option<Drain>) -> T {
        let feed = Feed::new(Key { attempt: 1, step: String::new() }, tokio::sync::mpsc::channel(1).0);
        let (host, limit, stop) = (self.host(), Duration::from_secs(120), CancellationToken::new());
        let kubectl = Kubectl { host: &host, scrubber: Scrubber::default(), limit, stop, feed: &feed };
        let ended = match drain {
            Some(drain) => kubectl.drain_nodes(&json!(drain).to_string()).await,
            None => kubectl.check_upgrade().await,
        };
        let Ended::Succeeded(seen) = ended else { panic!("{ended:?}") };
        serde_json::from_str(&seen.result_json).unwrap()
    }

    async fn round(&self, drain: &[&str], uncordon: &[&str]) -> Drained {
        let node = |name: &&str| DrainedNode { name: (*name).to_owned(), why: "test".to_owned(), force: false };
        let uncordon = uncordon.iter().map(|name| (*name).to_owned()).collect();
        self.job(Some(Drain { drain: drain.iter().map(node).collect(), uncordon })).await
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        drop(self.script("control-plane-stop.sh").status());
    }
}

fn mk_node(name: &str) -> Value {
    let status =
        json!({ "conditions": [{ "type": "Ready", "status": if name == "down" { "False" } else { "True" } }] });
    // An object that is made without any field never gets `managedFields`.
    let metadata = json!({ "name": name, "labels": { "kubernetes.io/hostname": name } });
    json!({ "apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status })
}

/// A Pod with the name of its Node. The cluster knows no such owner, and leaves it alone.
fn mk_pod(node: &str, has_controller: bool) -> Value {
    let owner =
        json!({ "apiVersion": "a.example/v1", "kind": "Set", "name": "a", "uid": "1", "controller": has_controller });
    let metadata = json!({ "name": node, "labels": { "app": node }, "ownerReferences": [owner] });
    let spec = json!({ "nodeName": node, "containers": [{ "name": "a", "image": "a" }] });
    json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec })
}

fn mk_budget(name: &str, app: &str) -> Value {
    let spec = json!({ "minAvailable": 1, "selector": { "matchLabels": { "app": app } } });
    json!({ "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": { "name": name }, "spec": spec })
}

fn fill(lab: &Lab) {
    let mut objects = ["free", "held", "twice", "bare", "theirs", "down"].map(mk_node).to_vec();
    objects.extend([mk_pod("free", true), mk_pod("held", true), mk_pod("twice", true), mk_pod("bare", false)]);
    let hook = json!({
        "name": "a.b.example", "sideEffects": "None", "admissionReviewVersions": ["v1"],
        "clientConfig": { "service": { "namespace": "default", "name": "hook" } },
    });
    let (version, kind) = ("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration");
    objects.push(json!({ "apiVersion": version, "kind": kind, "metadata": { "name": "a" }, "webhooks": [hook] }));
    lab.kubectl("wait --for=create --timeout=2m serviceaccount/default", &[]);
    lab.kubectl("create --validate=false -f -", &objects);
    // No budget protects a Pod that is Pending.
    let running = r#"{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}"#;
    lab.kubectl(&format!("patch pod free held twice --subresource=status -p {running}"), &[]);
    let budgets = [mk_budget("db", "held"), mk_budget("one", "twice"), mk_budget("two", "twice")];
    lab.kubectl("create --validate=false -f -", &budgets);
    lab.kubectl("wait --for=jsonpath={.status.currentHealthy}=1 --timeout=2m pdb --all", &[]);
    lab.kubectl("cordon theirs", &[]);
    // It would soon call Nodes without a kubelet not Ready.
    let manager = fs::read_to_string(lab.root.path().join("drain/pids/kube-controller-manager")).unwrap();
    kill_process(Pid::from_raw(manager.trim().parse().unwrap()).unwrap(), Signal::KILL).unwrap();
}

#[tokio::test]
#[ignore = "e2e: needs root and an API server"]
async fn a_real_cluster_is_surveyed_and_drained_by_its_budgets_and_keeps_the_cordons_of_others() {
    let lab = Lab::new();
    fill(&lab);
    let survey: Survey = lab.job(None).await;
    assert_eq!(survey.budgets, ["default/db", "default/one", "default/two"]);
    assert_eq!(survey.webhooks, [Webhook { name: "a.b.example".to_owned(), node: String::new() }]);
    assert_eq!(survey.unread_api_servers, 0);
    assert_eq!((survey.kubelets[0].count, survey.not_ready), (6, vec!["down".to_owned()]));

    let drained = lab.round(&["free", "held", "twice", "bare", "theirs", "gone"], &[]).await;
    let said: Vec<&str> = drained.nodes.iter().map(|node| node.waits_for.as_str()).collect();
    assert_eq!(drained.nodes.iter().map(|node| node.pods).collect::<Vec<_>>(), [1, 1, 1, 1, 0, 0], "{said:?}");
    let words = ["default/free is ending", "the disruption budget db needs 1", "more than one", "no controller"];
    assert!(said.iter().zip(words).all(|(sentence, words)| sentence.contains(words)), "{said:?}");
    assert_eq!(drained.not_ready, ["down"]);
    assert_eq!(drained.cordoned_by_others, ["theirs"]);
    let ending = "get pods -o jsonpath={.items[?(@.metadata.deletionTimestamp)].metadata.name}";
    assert_eq!(lab.kubectl(ending, &[]), "free");

    lab.kubectl("delete pod free --force", &[]);
    lab.kubectl("uncordon bare", &[]);
    lab.kubectl("cordon bare", &[]);
    let drained = lab.round(&["free"], &["held", "bare", "theirs", "gone"]).await;
    assert_eq!((drained.nodes[0].pods, drained.uncordoned.len()), (0, 4));
    assert_eq!(drained.still_cordoned, ["bare", "theirs"]);
    let having =
        |field: &str| lab.kubectl(&format!("get nodes -o jsonpath={{.items[?(@.{field})].metadata.name}}"), &[]);
    assert_eq!(having("spec.unschedulable"), "bare free theirs twice");
    assert_eq!(having(&format!("metadata.annotations.{CORDONED_BY}")), "free twice");
}

#[tokio::test]
#[ignore = "e2e: needs root and an API server"]
async fn a_wave_of_a_hundred_nodes_with_ten_pods_each_takes_few_rounds() {
    let lab = Lab::new();
    fill(&lab);
    let names: Vec<String> = (0..100).map(|number| format!("w{number}")).collect();
    let mut objects: Vec<Value> = names.iter().map(|name| mk_node(name)).collect();
    for (number, name) in names.iter().cycle().take(1000).enumerate() {
        let mut pod = mk_pod(name, true);
        pod["metadata"]["name"] = format!("p{number}").into();
        pod["spec"]["terminationGracePeriodSeconds"] = 0.into();
        objects.push(pod);
    }
    lab.kubectl("create --validate=false -f -", &objects);
    let (wave, began) = (names.iter().map(String::as_str).collect::<Vec<_>>(), Instant::now());
    for round in 1.. {
        let left: u32 = lab.round(&wave, &[]).await.nodes.iter().map(|node| node.pods).sum();
        eprintln!("round {round} has ended after {:?}, with {left} Pods left", began.elapsed());
        assert!(round < 10);
        if left == 0 {
            break;
        }
    }
}
