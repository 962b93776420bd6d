//! A model of the agent's host on a joining machine, including `kubeadm join` and `kubeadm reset`.

use std::io;
use std::time::Duration;

use muster_agent::Cause;
use muster_agent::clients::ClusterHost;
use muster_agent::clients::api::{Request, Response};
use muster_agent::clients::etcd::EtcdError;
use muster_agent::host::{Call, Entry, EntryKind, Exit, Host, OnLine, Output};
use muster_agent::report::{EtcdMembers, Failure};
use tokio::time::sleep;

use super::cluster::{
    BOOTSTRAP_CONF, ETCD_KEY, ETCD_MANIFEST, KUBELET_CERTIFICATE, KUBELET_CONF, KUBELET_CONFIG, Kubeadm, Model,
    address, peer_url,
};
use super::{Shared, TICK};

/// The number of ticks that kubeadm waits for a condition. This stands in for its real timeouts of
/// several minutes.
const KUBEADM_TICKS: usize = 10;

const READY_NODE: &str = r#"{"metadata":{"uid":"u"},"status":{"conditions":[{"type":"Ready","status":"True"}]}}"#;

#[derive(Clone)]
pub(super) struct Machine {
    pub(super) model: Shared,
    pub(super) at: usize,
}

/// The result of a kubeadm phase. An error holds the phase name and message.
type Phase = Result<(), (&'static str, &'static str)>;

impl Machine {
    /// Marks a fault injection point in the agent. Never returns if the injected fault kills the
    /// agent.
    pub(super) async fn agent_point(&self, name: &str) {
        self.model.lock().point(self.at, name);
        if !self.model.lock().agent_is_up(self.at) {
            std::future::pending::<()>().await;
        }
    }

    /// Marks a fault injection point in the simulated kubeadm.
    async fn kubeadm_point(&self, phase: &'static str, name: &str) -> Phase {
        self.model.lock().point(self.at, name);
        // Time passes, and a power loss ends this task here.
        sleep(Duration::from_millis(200)).await;
        let fails = std::mem::take(&mut self.model.lock().machine(self.at).kubeadm_fails);
        if fails { Err((phase, "injected failure")) } else { Ok(()) }
    }

    async fn wait(&self, error: (&'static str, &'static str), is_done: impl Fn(&mut Model) -> bool) -> Phase {
        for _ in 0..KUBEADM_TICKS {
            if is_done(&mut self.model.lock()) {
                return Ok(());
            }
            sleep(TICK).await;
        }
        Err(error)
    }

    async fn join(self, line: String) -> Phase {
        let at = self.at;
        let config = line.split(' ').skip_while(|word| *word != "--config").nth(1).unwrap();
        let token = self.model.lock().machine(at).text(config).unwrap().replace("token: t", "");
        let skips = |phase: &str| line.split_once("--skip-phases=").is_some_and(|(_, list)| list.contains(phase));
        let runs = |phase: &str| if line.starts_with("join phase") { phase == "etcd-join" } else { !skips(phase) };
        let first = if runs("preflight") { "preflight" } else { "discovery" };
        self.kubeadm_point(first, &line).await?;
        let discovers =
            |model: &mut Model| model.reaches_quorum(at) && (token.is_empty() || model.token_is_live(&token));
        self.wait((first, "context deadline exceeded"), discovers).await?;
        if runs("kubelet-start") {
            self.prepare(&token).await?;
        }
        let kubelet_first = self.model.lock().scenario.kubeadm == Kubeadm::KubeletFirst;
        if runs("etcd-join") && !kubelet_first {
            self.join_etcd().await?;
        }
        if runs("kubelet-wait-bootstrap") {
            let has_certificate =
                |model: &mut Model| [KUBELET_CERTIFICATE, KUBELET_CONF].iter().all(|it| model.machine(at).has(it));
            let error = ("kubelet-wait-bootstrap", "failed while waiting for TLS bootstrap");
            let bootstrapped = self.wait(error, has_certificate).await;
            self.model.lock().machine(at).files.remove(BOOTSTRAP_CONF);
            bootstrapped?;
            self.kubeadm_point("control-plane-join", "the kubelet has a certificate").await?;
        }
        if runs("control-plane-join") {
            if kubelet_first {
                self.join_etcd().await?;
            }
            let error = ("control-plane-join/mark-control-plane", "context deadline exceeded");
            self.wait(error, |model| model.reaches_quorum(at) && model.node_is_ready(at)).await?;
        }
        Ok(())
    }

    async fn prepare(&self, token: &str) -> Phase {
        for path in [ETCD_KEY, "/etc/kubernetes/admin.conf", "/etc/kubernetes/manifests/kube-apiserver.yaml"] {
            self.model.lock().machine(self.at).write(path, "");
        }
        self.kubeadm_point("kubelet-start", "the control plane's files are written").await?;
        let mut model = self.model.lock();
        if model.node_is_ready(self.at) {
            return Err(("kubelet-start", "a Node with this name and status Ready already exists in the cluster"));
        }
        model.machine(self.at).write(BOOTSTRAP_CONF, token);
        model.machine(self.at).write(KUBELET_CONFIG, "");
        Ok(())
    }

    async fn join_etcd(&self) -> Phase {
        let at = self.at;
        self.wait(("etcd-join", "etcdserver: unhealthy cluster"), |model| model.add_learner(at)).await?;
        self.kubeadm_point("etcd-join", "the learner is added").await?;
        {
            let mut model = self.model.lock();
            let all: Vec<String> =
                model.members.iter().map(|it| format!("cp{}={}", it.machine, peer_url(it.machine))).collect();
            let flags = format!("--initial-advertise-peer-urls={} --initial-cluster={}", peer_url(at), all.join(","));
            model.machine(at).write(ETCD_MANIFEST, &format!("--name=cp{at} {flags}"));
        }
        self.kubeadm_point("etcd-join", "etcd's manifest is written").await?;
        let promote = |model: &mut Model| {
            let is_in_sync = model.reaches_quorum(at) && model.member_of(at).is_some_and(|it| model.is_active(it));
            model
                .members
                .iter_mut()
                .filter(|it| it.machine == at)
                .for_each(|it| it.promoting |= is_in_sync && it.learner);
            is_in_sync
        };
        self.wait(("etcd-join", "can only promote a learner member which is in sync with leader"), promote).await?;
        self.kubeadm_point("etcd-join", "the promotion is requested").await?;
        let votes = |model: &mut Model| model.reaches_quorum(at) && model.member_of(at).is_some_and(|it| !it.learner);
        self.wait(("etcd-join", "etcd cluster is not healthy"), votes).await?;
        self.kubeadm_point("etcd-join", "the member votes").await
    }

    /// Models `kubeadm reset` in 1.33 and 1.34: the etcd member is removed only if the API server
    /// responds and the Node exists, but its data is deleted either way.
    async fn reset(self, line: String) -> Phase {
        self.kubeadm_point("preflight", &line).await?;
        let mut model = self.model.lock();
        let mut deleted = vec!["/etc/kubernetes/", "/var/lib/kubelet/"];
        if !line.contains("remove-etcd-member") {
            let is_identified = model.reaches_quorum(self.at) && model.machines[&self.at].heartbeat_ms.is_some();
            if let Some(id) = model.member_of(self.at).filter(|_| is_identified).map(|member| member.id) {
                model.remove_member(&id.to_string());
            }
            deleted.push("/var/lib/etcd/");
        }
        if model.member_of(self.at).is_some_and(|member| !member.learner || member.promoting) {
            model.violation = Some(format!("voter cp{} was reset", self.at));
        }
        let machine = model.machine(self.at);
        machine.files.retain(|path, _| !deleted.iter().any(|dir| path.starts_with(dir)));
        machine.csr = None;
        Ok(())
    }

    async fn kubeadm(&self, line: String) -> (i32, String) {
        let task = match line.split(' ').next() {
            Some("join") => tokio::spawn(self.clone().join(line)),
            Some("reset") => tokio::spawn(self.clone().reset(line)),
            _ => return (0, String::new()),
        };
        self.model.lock().machine(self.at).kubeadm = Some(task.abort_handle());
        let Ok(outcome) = task.await else { return std::future::pending().await };
        if !self.model.lock().agent_is_up(self.at) {
            std::future::pending::<()>().await;
        }
        self.agent_point(&format!("kubeadm has exited: {outcome:?}")).await;
        outcome.map_or_else(
            |(phase, why)| (1, format!("error: error execution phase {phase}: {why}")),
            |()| (0, String::new()),
        )
    }

    /// Returns the id of the voter at `endpoint`, if this machine can connect to it.
    fn connect(&self, model: &Model, endpoint: &str) -> Result<usize, EtcdError> {
        let mut voters = model.members.iter().filter(|member| !member.learner && model.is_active(member));
        let member = voters.find(|member| endpoint == format!("{}:2379", address(member.machine)));
        let member = member.filter(|_| model.machines[&self.at].has(ETCD_KEY) && model.reaches_quorum(self.at));
        member.map(|member| member.id).ok_or_else(|| EtcdError::Request("no answer".to_owned()))
    }

    /// Returns the paths of the files in a directory and its subdirectories, relative to it.
    fn below(&self, dir: &str) -> Vec<String> {
        let (model, dir) = (self.model.lock(), format!("{dir}/"));
        model.machines[&self.at].files.keys().filter_map(|path| path.strip_prefix(&dir)).map(str::to_owned).collect()
    }
}

#[async_trait::async_trait]
impl Host for Machine {
    fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        self.model.lock().machine(self.at).files.get(path).cloned().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
    fn exists(&self, path: &str) -> bool {
        self.read(path).is_ok() || self.is_nonempty_dir(path)
    }
    fn is_nonempty_dir(&self, path: &str) -> bool {
        let (model, dir) = (self.model.lock(), format!("{path}/"));
        model.machines[&self.at].files.range(dir.clone()..).next().is_some_and(|(file, _)| file.starts_with(&dir))
    }
    fn files(&self, dir: &str) -> io::Result<Vec<String>> {
        Ok(self.below(dir).into_iter().filter(|name| !name.contains('/')).collect())
    }
    fn entries(&self, dir: &str) -> io::Result<Vec<Entry>> {
        let entry = |path: String| match path.split_once('/') {
            Some((name, _)) => Entry { name: name.to_owned(), kind: EntryKind::Directory },
            None => Entry { name: path, kind: EntryKind::File },
        };
        let mut entries: Vec<Entry> = self.below(dir).into_iter().map(entry).collect();
        entries.dedup();
        Ok(entries)
    }
    async fn answers(&self, _: &str) -> bool {
        false
    }
    fn write_atomic(&self, path: &str, _: u32, content: &[u8]) -> io::Result<()> {
        let mut model = self.model.lock();
        model.machine(self.at).unflushed.remove(path);
        model.machine(self.at).files.insert(path.to_owned(), content.to_vec());
        Ok(())
    }
    fn sync_dirs(&self, _: &[&str]) -> io::Result<()> {
        let mut model = self.model.lock();
        if model.agent_is_up(self.at) {
            model.machine(self.at).unflushed.clear();
        }
        Ok(())
    }
    fn remove(&self, path: &str) -> io::Result<()> {
        self.model.lock().machine(self.at).files.remove(path);
        Ok(())
    }
    fn has_program(&self, program: &str) -> bool {
        program.starts_with("kube")
    }
    fn is_running(&self, _: &str) -> bool {
        self.model.lock().machine(self.at).kubeadm.as_ref().is_some_and(|task| !task.is_finished())
    }
    fn port_in_use(&self, _: u16) -> bool {
        false
    }
    fn unix_ms(&self) -> u64 {
        self.model.lock().world.now_ms
    }
    async fn run(&self, call: Call, _: OnLine<'_>) -> io::Result<Output> {
        let (code, line) = match call.program {
            "kubeadm" => self.kubeadm(call.arguments.join(" ")).await,
            _ => return Err(io::ErrorKind::NotFound.into()),
        };
        Ok(Output { exit: Exit::Code(Some(code)), stdout: vec![line.clone()], lines: vec![line] })
    }
    async fn end_orphans(&self) {
        self.model.lock().machine(self.at).kubeadm.take().iter().for_each(tokio::task::AbortHandle::abort);
    }
}

#[async_trait::async_trait]
impl ClusterHost for Machine {
    async fn api_request(&self, kubeconfig: &str, request: &Request) -> Result<Response, Failure> {
        let model = self.model.lock();
        if !model.reaches_quorum(self.at) || !model.machines[&self.at].has(kubeconfig) {
            return Err(Failure::untouched(Cause::ApiServerUnreachable, "i/o timeout"));
        }
        let is_found = request.path == "/readyz" || model.node_is_ready(self.at);
        let (status, body) = if is_found { (200, READY_NODE) } else { (404, r#"{"reason":"NotFound"}"#) };
        Ok(Response { status, body: body.into() })
    }
    async fn etcd_members(&self, linearizable: bool) -> Result<EtcdMembers, EtcdError> {
        let model = self.model.lock();
        // A learner does not serve the member list.
        let own = model.member_of(self.at).filter(|member| !member.learner && model.is_running(member));
        let own = own.filter(|_| !linearizable || model.reaches_quorum(self.at));
        own.map(|member| model.list(member.id)).ok_or_else(|| EtcdError::Unreachable("no answer".to_owned()))
    }
    async fn etcd_members_at(&self, endpoint: &str) -> Result<EtcdMembers, EtcdError> {
        let model = self.model.lock();
        self.connect(&model, endpoint).map(|id| model.list(id))
    }
    async fn remove_etcd_member(&self, endpoint: &str, id: &str) -> Result<(), EtcdError> {
        self.agent_point("the removal is requested").await;
        let is_removed = {
            let mut model = self.model.lock();
            self.connect(&model, endpoint)?;
            model.remove_member(id)
        };
        self.agent_point("the removal has returned").await;
        is_removed.then_some(()).ok_or_else(|| EtcdError::Request("etcdserver: unhealthy cluster".to_owned()))
    }
}
