//! A simulated fleet for the tests of planners, with no real clock or I/O.

pub mod leader;

use std::collections::{BTreeMap, BTreeSet};

use muster_state::{
    Bytes, ClusterId, Command, Digest, NodeId, NodeTokens, Phase, Sealed, State, TokenId, command::CreateCluster,
    command::CreateEnrolmentToken, command::Enrol, command::MintBootstrapToken, command::RecordHello, facts::Facts,
    facts::Preflight, record::Admission, record::CaCertificate, record::ClusterSpec, record::CsrApproval,
    record::EtcdMember, record::Kubernetes, record::NamedNode, record::Node, record::Origin, record::Pool,
    record::Purpose, record::Role, record::SealedSecret,
};

use super::{PlanInput, PlannedAction, plan_cluster, plan_sweep};

pub fn sealed() -> SealedSecret {
    SealedSecret { revision: 1, sealed: Sealed { epoch: 1, format: 1, bytes: Bytes(vec![0; 40]) } }
}

pub fn mk_pool(name: &str, role: Role, nodes: &[String]) -> Pool {
    let named = |name: &String| NamedNode::new(name.clone().try_into().expect("a name"));
    Pool { admission: Some(Admission::Bound), nodes: nodes.iter().map(named).collect(), ..Pool::new(name, role) }
}

/// A simulated fleet whose machines follow their instructions.
#[derive(Clone)]
pub struct World {
    pub state: State,
    pub cluster: ClusterId,
    pub now_ms: u64,
    pub minted: u32,
    pub attached: BTreeSet<NodeId>,
    /// The steps that fail on their next run. The value is `true` if the failure leaves the machine
    /// unchanged.
    pub fails: BTreeMap<(NodeId, &'static str), bool>,
    pub etcd: Vec<EtcdMember>,
    /// The ids of the unreachable etcd members.
    pub etcd_down: BTreeSet<String>,
    /// Whether the leader's requests to the API server and to etcd succeed.
    pub api_is_up: bool,
    pub requests: leader::Requests,
}

impl World {
    pub fn new(version: &str, control_planes: usize, workers: usize) -> Self {
        let cluster = ClusterId::from("c");
        let names = |prefix: &str, count| (0..count).map(|n| format!("{prefix}{n}")).collect::<Vec<_>>();
        let (cps, ws) = (names("cp", control_planes), names("w", workers));
        let endpoint = "192.0.2.10:6443".into();
        let spec = ClusterSpec {
            name: "demo".into(),
            kubernetes: Kubernetes {
                version: version.into(),
                endpoint,
                csr_approval: Some(CsrApproval::Auto),
                ..Kubernetes::default()
            },
            pools: vec![mk_pool("cp", Role::ControlPlane, &cps), mk_pool("w", Role::Worker, &ws)],
            ..ClusterSpec::default()
        };
        let mut world = Self {
            state: State::default(),
            cluster: cluster.clone(),
            now_ms: 1_000_000,
            minted: 0,
            attached: BTreeSet::new(),
            fails: BTreeMap::new(),
            etcd: Vec::new(),
            etcd_down: BTreeSet::new(),
            api_is_up: true,
            requests: leader::Requests::default(),
        };
        let ca = CaCertificate { name: "ca.crt".into(), pem: String::new(), pins: Vec::new(), not_after_ms: u64::MAX };
        let create = CreateCluster {
            id: cluster,
            spec,
            tokens: NodeTokens::default(),
            origin: Origin::Created,
            certificates: vec![ca],
            service_account_public: String::new(),
            keys: BTreeMap::new(),
            certificate_key: sealed(),
            file_hash_key: sealed(),
            first_token: Some((TokenId::from("first0"), sealed())),
            first_token_ttl_ms: 86_400_000,
            credentials: None,
            workers_only: String::new(),
            lacks_endpoint: false,
        };
        world.state.apply_command(world.now_ms, create).expect("a cluster");
        for name in cps.iter().chain(&ws) {
            world.enrol(name, version);
        }
        world
    }

    pub fn enrol(&mut self, name: &str, version: &str) {
        let token = TokenId(format!("t-{name}"));
        let byte = u8::try_from(self.state.nodes.len()).expect("few nodes") + 1;
        let create = CreateEnrolmentToken {
            id: token.clone(),
            key_sha256: Digest([byte; 32]),
            cluster: self.cluster.clone(),
            pool: String::new(),
            node_name: Some(name.to_owned().try_into().expect("a name")),
            selector: Default::default(),
            ttl_ms: 60_000,
            uses: 1,
        };
        self.state.apply_command(self.now_ms, create).expect("a token");
        let facts = Facts { uuid: format!("u-{name}"), ..Facts::default() };
        let enrol = Enrol {
            candidate: NodeId::from(format!("id-{name}")),
            token: Some((token, Digest([byte; 32]))),
            key: Digest([byte; 32]),
            csr: Bytes(vec![1]),
            sealing_key: Bytes(vec![2]),
            facts: facts.clone(),
            from: "192.0.2.1".into(),
            device_key: None,
        };
        let node = self.state.apply_command(self.now_ms, enrol).expect("enrolled").node;
        let preflight = Preflight {
            kubeadm_version: version.into(),
            kubelet_version: version.into(),
            join_phases: vec!["preflight".into(), "etcd-join".into()],
            ..Preflight::default()
        };
        let hello = RecordHello {
            node: node.clone(),
            boot_id: "b".into(),
            agent_version: "0".into(),
            facts,
            preflight,
            simulated: true,
            job_kinds: muster_model::JobKinds::EVERY,
            stream: None,
            key: None,
            instance: 0,
            was_taken_over: false,
        };
        self.state.apply_command(self.now_ms, hello).expect("hello");
        self.attached.insert(node);
    }

    pub fn node(&self, name: &str) -> &Node {
        &self.state.nodes[&NodeId::from(format!("id-{name}"))]
    }

    pub fn plan(&self) -> Vec<PlannedAction> {
        let is_attached = &|node: &Node| self.attached.contains(&node.id);
        plan(PlanInput { state: &self.state, now_ms: self.now_ms, is_attached })
    }

    /// Plans and executes actions until the plan is empty.
    pub fn reconcile(&mut self) {
        for _ in 0..100 {
            let planned = self.plan();
            if planned.is_empty() {
                return;
            }
            planned.into_iter().for_each(|planned| self.execute(planned));
        }
        panic!("the plan never ends");
    }

    pub fn execute(&mut self, planned: PlannedAction) {
        let (state, now_ms) = (&mut self.state, self.now_ms);
        // Refusals are expected, because the state changes while a plan is executed.
        let _ = match planned {
            PlannedAction::Propose(command) => state.apply_command(now_ms, *command).map(|_| ()),
            PlannedAction::Snapshot { .. } => panic!("no upgrade runs"),
            PlannedAction::Mint { cluster, node } => {
                self.minted += 1;
                let id = TokenId(format!("{:06}", self.minted));
                let command = MintBootstrapToken {
                    id,
                    cluster,
                    purpose: Purpose::Node(node),
                    secret: sealed(),
                    ttl_ms: 3_600_000,
                };
                state.apply_command(now_ms, command).map(|_| ())
            }
        };
    }

    pub fn all_ready(&self) -> bool {
        self.state.nodes.values().all(|node| node.phase == Phase::Ready)
    }
}

/// Returns all actions that are due, in order.
pub fn plan(view: PlanInput<'_>) -> Vec<PlannedAction> {
    let of_clusters = view
        .state
        .clusters
        .values()
        .flat_map(|cluster| plan_cluster(view, cluster, muster_planner::maintenance::Coverage::All));
    plan_sweep(view.state, view.now_ms).into_iter().chain(of_clusters).collect()
}
