//! The model of etcd's membership, the kubelets and the faults.

use std::collections::{BTreeMap, BTreeSet};

use muster_agent::report::{EtcdMember as ListedMember, EtcdMembers};
use muster_state::record::EtcdMember;
use muster_state::{TokenId, etcd::quorum};

use super::super::{World, leader};
use super::Scenario;

pub(super) const ETCD_MANIFEST: &str = "/etc/kubernetes/manifests/etcd.yaml";
pub(super) const ETCD_KEY: &str = "/etc/kubernetes/pki/etcd/healthcheck-client.key";
/// The path of the etcd database. In the model it contains the id of the member that owns the data.
pub(super) const ETCD_DATA: &str = "/var/lib/etcd/member/db";
pub(super) const KUBELET_CONFIG: &str = "/var/lib/kubelet/config.yaml";
pub(super) const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";
pub(super) const KUBELET_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";
/// The path of the kubelet's bootstrap kubeconfig. In the model it contains the bootstrap token id.
pub(super) const BOOTSTRAP_CONF: &str = "/etc/kubernetes/bootstrap-kubelet.conf";

const PEM: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n\
                   -----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n";

/// How long a Node stays Ready after its kubelet has stopped, in milliseconds.
const NODE_GRACE_MS: u64 = 40_000;

/// The order of kubeadm's join phases, and how Muster invokes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kubeadm {
    /// kubeadm 1.34: 3 invocations. The kubelet bootstraps after the etcd join.
    Phased,
    /// kubeadm 1.33: one invocation. The kubelet bootstraps after the etcd join.
    Whole,
    /// kubeadm 1.32 and earlier: one invocation. The kubelet bootstraps before the etcd join.
    KubeletFirst,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// The agent is killed. kubeadm keeps running until the restarted agent terminates it.
    AgentCrash,
    /// Everything on the machine stops, and files that were not flushed are lost.
    PowerLoss,
    /// All Muster servers are down for longer than kubeadm's timeouts.
    ServerOutage,
    /// The running kubeadm invocation fails, or the next one if none is running.
    KubeadmFailure,
    /// The machine cannot reach the other control planes. The outage outlasts the retries of the
    /// agent's safety check before `kubeadm reset`.
    EtcdUnreachable,
}

impl Fault {
    pub(super) const ALL: [Self; 5] =
        [Self::AgentCrash, Self::PowerLoss, Self::ServerOutage, Self::KubeadmFailure, Self::EtcdUnreachable];
}

pub(super) struct Member {
    pub(super) id: usize,
    pub(super) machine: usize,
    pub(super) learner: bool,
    pub(super) started: bool,
    /// Whether this etcd learner's promotion to voter was requested. The promotion takes effect
    /// even if kubeadm has exited.
    pub(super) promoting: bool,
}

/// The state of a joining machine. Times use the clock of [`World::now_ms`].
#[derive(Default)]
pub(super) struct MachineState {
    pub(super) files: BTreeMap<String, Vec<u8>>,
    /// The files that would be lost in a power failure.
    pub(super) unflushed: BTreeSet<String>,
    pub(super) off_until_ms: u64,
    pub(super) agent_down_until_ms: u64,
    pub(super) partitioned_until_ms: u64,
    pub(super) kubeadm_fails: bool,
    pub(super) kubeadm: Option<tokio::task::AbortHandle>,
    /// The name of the CSR that the running kubelet has submitted.
    pub(super) csr: Option<String>,
    /// When its kubelet last updated its Node; `None` if there is no Node.
    pub(super) heartbeat_ms: Option<u64>,
}

impl MachineState {
    pub(super) fn has(&self, path: &str) -> bool {
        self.files.contains_key(path)
    }

    /// Writes a file without fsync, as kubeadm and the kubelet do.
    pub(super) fn write(&mut self, path: &str, content: &str) {
        self.files.insert(path.to_owned(), content.into());
        self.unflushed.insert(path.to_owned());
    }

    pub(super) fn text(&self, path: &str) -> Option<String> {
        self.files.get(path).map(|content| String::from_utf8_lossy(content).into_owned())
    }
}

pub(super) struct Model {
    pub(super) world: World,
    pub(super) scenario: Scenario,
    pub(super) members: Vec<Member>,
    /// The joining machines, by index. The initial control planes never fail.
    pub(super) machines: BTreeMap<usize, MachineState>,
    pub(super) points: usize,
    pub(super) trace: Vec<String>,
    pub(super) violation: Option<String>,
    faults: Vec<(usize, Fault)>,
    server_down_until_ms: u64,
    serial: usize,
}

pub(super) fn address(machine: usize) -> String {
    format!("192.0.2.{}", 10 + machine)
}

pub(super) fn peer_url(machine: usize) -> String {
    format!("https://{}:2380", address(machine))
}

impl Model {
    pub(super) fn new(world: World, scenario: Scenario, faults: &[(usize, Fault)]) -> Self {
        let (before, after) = scenario.size;
        let voter = |id| Member { id, machine: id, learner: false, started: true, promoting: false };
        Self {
            world,
            scenario,
            members: (0..before).map(voter).collect(),
            machines: (before..after).map(|at| (at, MachineState::default())).collect(),
            points: 0,
            trace: Vec::new(),
            violation: None,
            faults: faults.to_vec(),
            server_down_until_ms: 0,
            serial: after,
        }
    }

    pub(super) fn machine(&mut self, at: usize) -> &mut MachineState {
        self.machines.get_mut(&at).unwrap()
    }

    pub(super) fn log(&mut self, at: usize, text: impl std::fmt::Display) {
        self.trace.push(format!("{:5} cp{at} {text}", self.world.now_ms / 1000));
    }

    /// Marks a fault injection point on machine `at`, and injects the faults scheduled for that
    /// point.
    pub(super) fn point(&mut self, at: usize, name: &str) {
        let (number, now_ms) = (self.points, self.world.now_ms);
        self.points += 1;
        let due: Vec<Fault> = self.faults.iter().filter(|(point, _)| *point == number).map(|(_, it)| *it).collect();
        self.log(at, format_args!("#{number} {name} {due:?}"));
        for fault in due {
            let machine = self.machine(at);
            match fault {
                Fault::AgentCrash => machine.agent_down_until_ms = machine.agent_down_until_ms.max(now_ms + 9_000),
                Fault::PowerLoss => {
                    let lost = std::mem::take(&mut machine.unflushed);
                    machine.files.retain(|path, _| !lost.contains(path) && !path.starts_with("/run/"));
                    machine.kubeadm.take().iter().for_each(tokio::task::AbortHandle::abort);
                    (machine.off_until_ms, machine.agent_down_until_ms) = (now_ms + 15_000, now_ms + 15_000);
                    machine.csr = None;
                }
                Fault::ServerOutage => self.server_down_until_ms = now_ms + 45_000,
                Fault::KubeadmFailure => machine.kubeadm_fails = true,
                Fault::EtcdUnreachable => machine.partitioned_until_ms = now_ms + 75_000,
            }
        }
    }

    pub(super) fn server_is_up(&self) -> bool {
        self.world.now_ms >= self.server_down_until_ms
    }

    pub(super) fn agent_is_up(&self, at: usize) -> bool {
        self.world.now_ms >= self.machines[&at].agent_down_until_ms
    }

    pub(super) fn has_active_fault(&self) -> bool {
        !self.server_is_up() || self.machines.keys().any(|at| !self.agent_is_up(*at) || !self.is_connected(*at))
    }

    fn is_connected(&self, at: usize) -> bool {
        self.machines.get(&at).is_none_or(|it| self.world.now_ms >= it.partitioned_until_ms.max(it.off_until_ms))
    }

    fn has_etcd_pod(&self, at: usize) -> bool {
        let machine = &self.machines[&at];
        self.world.now_ms >= machine.off_until_ms
            && [ETCD_MANIFEST, ETCD_KEY, KUBELET_CONFIG].iter().all(|it| machine.has(it))
    }

    fn has_data(&self, member: &Member) -> bool {
        self.machines.get(&member.machine).is_none_or(|it| it.text(ETCD_DATA) == Some(member.id.to_string()))
    }

    pub(super) fn is_running(&self, member: &Member) -> bool {
        !self.machines.contains_key(&member.machine) || (self.has_etcd_pod(member.machine) && self.has_data(member))
    }

    pub(super) fn is_active(&self, member: &Member) -> bool {
        self.is_running(member) && self.is_connected(member.machine)
    }

    pub(super) fn has_quorum(&self) -> bool {
        let voters = || self.members.iter().filter(|member| !member.learner);
        voters().filter(|member| self.is_active(member)).count() >= quorum(voters().count())
    }

    /// Checks whether requests from machine `at` to etcd and the API server succeed.
    pub(super) fn reaches_quorum(&self, at: usize) -> bool {
        self.is_connected(at) && self.has_quorum()
    }

    pub(super) fn member_of(&self, at: usize) -> Option<&Member> {
        self.members.iter().find(|member| member.machine == at)
    }

    pub(super) fn node_is_ready(&self, at: usize) -> bool {
        self.machines[&at].heartbeat_ms.is_some_and(|last_ms| self.world.now_ms < last_ms + NODE_GRACE_MS)
    }

    pub(super) fn token_is_live(&self, id: &str) -> bool {
        self.world.state.bootstrap_tokens.get(&TokenId::from(id)).is_some_and(|it| it.is_live(self.world.now_ms))
    }

    pub(super) fn list(&self, self_id: usize) -> EtcdMembers {
        let listed = |member: &Member| ListedMember {
            id: member.id.to_string(),
            name: if member.started { format!("cp{}", member.machine) } else { String::new() },
            peer_urls: vec![peer_url(member.machine)],
            learner: member.learner,
        };
        EtcdMembers { members: self.members.iter().map(listed).collect(), self_id: self_id.to_string() }
    }

    /// Adds the machine as a learner unless it is already a member. etcd allows one learner, and
    /// only while all voters are connected.
    pub(super) fn add_learner(&mut self, at: usize) -> bool {
        let is_allowed = self.members.iter().all(|member| !member.learner && self.is_active(member));
        if self.reaches_quorum(at) && self.member_of(at).is_none() && is_allowed {
            self.serial += 1;
            self.members.push(Member { id: self.serial, machine: at, learner: true, started: false, promoting: false });
        }
        self.reaches_quorum(at) && self.member_of(at).is_some()
    }

    /// Removes a member, unless the remaining voters would have no quorum.
    pub(super) fn remove_member(&mut self, id: &str) -> bool {
        let rest = || self.members.iter().filter(|member| !member.learner && member.id.to_string() != id);
        let is_safe = rest().filter(|member| self.is_active(member)).count() >= quorum(rest().count());
        self.members.retain(|member| !is_safe || member.id.to_string() != id);
        is_safe
    }

    /// Advances the background activity of etcd and the kubelets.
    pub(super) fn advance(&mut self) {
        for at in self.machines.keys().copied().collect::<Vec<_>>() {
            self.advance_etcd(at);
            self.advance_kubelet(at);
        }
        let member =
            |it: ListedMember| EtcdMember { id: it.id, name: it.name, peer_urls: it.peer_urls, learner: it.learner };
        self.world.etcd = self.list(0).members.into_iter().map(member).collect();
        self.world.etcd_down =
            self.members.iter().filter(|it| !self.is_active(it)).map(|it| it.id.to_string()).collect();
    }

    fn advance_etcd(&mut self, at: usize) {
        let Some(index) = self.members.iter().position(|member| member.machine == at) else { return };
        let Member { id, started, promoting, .. } = self.members[index];
        // A member that has started once cannot start again without its data.
        if !started && self.has_etcd_pod(at) && self.reaches_quorum(at) && !self.machines[&at].has(ETCD_DATA) {
            self.machine(at).files.insert(ETCD_DATA.to_owned(), id.to_string().into_bytes());
            self.members[index].started = true;
        }
        if promoting && self.has_quorum() {
            (self.members[index].learner, self.members[index].promoting) = (false, false);
        }
    }

    fn advance_kubelet(&mut self, at: usize) {
        let (now_ms, machine) = (self.world.now_ms, &self.machines[&at]);
        let token = machine.text(BOOTSTRAP_CONF);
        if now_ms < machine.off_until_ms || !machine.has(KUBELET_CONFIG) {
            return;
        }
        if token.is_some() && !machine.has(KUBELET_CONF) {
            self.machine(at).write(KUBELET_CONF, "");
        }
        // From 1.33 on, the kubelet uses the local API server, which needs the local etcd.
        let has_local_api = self.member_of(at).is_some_and(|member| !member.learner && self.is_running(member));
        if !self.reaches_quorum(at) || !(has_local_api || self.scenario.kubeadm == Kubeadm::KubeletFirst) {
            return;
        }
        let machine = &self.machines[&at];
        if machine.has(KUBELET_CERTIFICATE) && machine.has(KUBELET_CONF) {
            self.machine(at).heartbeat_ms = Some(now_ms);
        } else if let Some(csr) = &machine.csr {
            if self.world.requests.approved.contains(csr) {
                self.machine(at).write(KUBELET_CERTIFICATE, PEM);
            }
        } else if let Some(token) = token.filter(|token| self.token_is_live(token)) {
            self.serial += 1;
            let (name, claim) =
                (format!("csr-{}", self.serial), leader::claim(&format!("cp{at}"), "control-plane", &token));
            self.world.requests.pending.insert(name.clone(), claim);
            self.machine(at).csr = Some(name);
        }
    }

    pub(super) fn check_invariants(&self) -> Result<(), String> {
        if let Some(member) = self.members.iter().find(|member| !member.learner && !self.has_data(member)) {
            return Err(format!("the data of voter cp{} was deleted", member.machine));
        }
        let locked = self.world.state.nodes.values().find_map(|node| node.locked.as_ref().map(ToString::to_string));
        self.violation.clone().or(locked).map_or(Ok(()), Err)
    }

    /// Checks that all etcd members are running voters, after Muster has reported all control
    /// planes as Ready.
    pub(super) fn check_complete(&self) -> Result<(), String> {
        let voters = self.members.iter().filter(|member| !member.learner && self.is_active(member)).count();
        let is_complete = voters == self.members.len() && voters == self.scenario.size.1;
        is_complete.then_some(()).ok_or_else(|| format!("reported Ready with {voters} running voters"))
    }
}
