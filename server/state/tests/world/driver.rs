//! A simulated controller, agents and administrator that always take the next expected action.
//! Tests use them to advance a state and to check that progress is possible.

use muster_state::{
    Bytes, ClusterId, Command, CommandEnvelope, JobId, NodeId, State, TokenId,
    command::{
        AdvanceTokens, EtcdObserved, EvaluatePreflight, GrantLock, Instruct, IssueCertificate, JobOutcome,
        MintBootstrapToken, ObserveEtcd, ReleaseLock, Report, RetryNode, Sweep, TokenStep, UnlockNode,
    },
    record::{
        BootstrapTokenState, Certificate, EtcdMember, Job, JobKind, JobState, LockKind, Node, Observation, Placement,
        Purpose, Role, WatchedMember,
    },
};

use super::{World, hello, secret, servers};

/// Returns the next command for each node, task and token that can make progress.
pub(crate) fn next(state: &State) -> Vec<Command> {
    let nodes = state.nodes.values().filter_map(|node| next_for(state, node));
    let jobs = state.nodes.values().flat_map(|node| node.open_jobs().filter(move |job| state.is_due(node, job)));
    let reports = jobs.map(|job| Report::new(job.node.clone(), job.id.clone(), done(None)).into());
    let of_leader = state.clusters.keys().flat_map(|cluster| api_work(state, cluster));
    let of_leader = of_leader.chain(state.clusters.keys().filter_map(|cluster| removal_work(state, cluster)));
    let sweep = Sweep::is_due(state, state.now_ms).then(|| Sweep {}.into());
    nodes.chain(reports).chain(of_leader).chain(servers::next(state)).chain(sweep).collect()
}

/// Returns the moves that the leader proposes for a cluster's maintenance.
pub(crate) fn planned_moves(
    state: &State,
    id: &ClusterId,
    now_ms: u64,
) -> Vec<muster_state::command::AdvanceMaintenance> {
    let cluster = &state.clusters[id];
    muster_planner::maintenance::commands(
        state,
        cluster,
        muster_planner::maintenance::plan(state, cluster, now_ms).as_ref(),
        now_ms,
    )
}

/// Returns the next command that advances the removals of powered-off nodes in a cluster.
fn removal_work(state: &State, id: &ClusterId) -> Option<Command> {
    let cluster = &state.clusters[id];
    let node = state.nodes_of(id).find(|node| node.has_left())?;
    let staying = state.control_planes(id).filter(|it| it.has_joined() && !it.has_left());
    Some(if muster_planner::removal::wait(state, node).is_none() {
        planned_moves(state, id, state.now_ms).into_iter().next()?.into()
    } else if cluster.nodes_to_delete.is_empty() {
        let observation = observe_etcd(state, id, staying.map(|it| member(&it.label(), false)).collect());
        observation.changes_state(state).then_some(observation)?.into()
    } else {
        let gone = cluster.nodes_to_delete.clone();
        muster_state::command::RecordNodeDeletion { cluster: id.clone(), gone, problem: String::new() }.into()
    })
}

/// Returns whether a command from [`next`] is background work: a result of the leader's API calls,
/// or a report on a job that the leader planned or a user requested.
pub(crate) fn is_background(command: &Command) -> bool {
    matches!(command, Command::AdvanceTokens(_) | Command::ObserveEtcd(_))
        || matches!(command, Command::Report(report) if report.attempt == 0)
}

pub(crate) fn member(name: &str, learner: bool) -> EtcdMember {
    EtcdMember { id: format!("id-{name}"), name: name.into(), peer_urls: Vec::new(), learner }
}

/// Returns the next command for one node.
pub(crate) fn next_for(state: &State, node: &Node) -> Option<Command> {
    let id = node.id.clone();
    let place = node.placement().filter(|_| node.has_verified_key())?;
    if node.locked.is_some() {
        return Some(UnlockNode { node: id }.into());
    }
    if node.identity.certificate.is_none() {
        let certificate = Certificate { chain: vec![Bytes(vec![9])], not_after_ms: state.now_ms + 86_400_000 };
        return Some(IssueCertificate { node: id, key: node.identity.key, certificate }.into());
    }
    if node.failure.is_some() && node.has_stopped() {
        return Some(RetryNode { node: id, automatic: false }.into());
    }
    if node.preflight.is_none() {
        return Some(hello(&id, node.facts.clone()).into());
    }
    match node.current_step() {
        Some(step) => at_step(state, node, place, step),
        None if !node.steps.is_empty() => None,
        None if !node.preflight_passed => {
            Some(EvaluatePreflight { node: id, revision: node.preflight_revision, problem: String::new() }.into())
        }
        None => begin(state, node, place),
    }
}

fn begin(state: &State, node: &Node, place: &Placement) -> Option<Command> {
    let cluster = &state.clusters[&place.cluster];
    let id = node.id.clone();
    if state.join_blocker(node).is_some() {
        return None;
    }
    if !cluster.initialised {
        let lock = cluster.lock(LockKind::Init);
        if place.role == Role::Worker {
            return None;
        }
        if lock.holder.as_ref() == Some(&id) && lock.attempt == node.attempt + 1 {
            let steps = vec![JobKind::Init, JobKind::WaitReady];
            return Some(Instruct { node: id, steps, token: None, certify_kubelet: false }.into());
        }
        let mine = lock.holder.is_none() || lock.holder.as_ref() == Some(&id);
        return mine.then(|| GrantLock { cluster: cluster.id.clone(), kind: LockKind::Init, node: id }.into());
    }
    let token = node.bootstrap_token.as_ref().and_then(|token| state.bootstrap_tokens.get(token));
    match token.map(|token| (token, token.state)) {
        Some((_, BootstrapTokenState::Minted)) => None,
        Some((token, BootstrapTokenState::Present)) if token.is_live(state.now_ms) => {
            let steps = match place.role {
                Role::Worker => vec![JobKind::JoinWorker, JobKind::WaitReady],
                Role::ControlPlane => {
                    vec![JobKind::JoinPrepare, JobKind::JoinEtcd, JobKind::JoinFinish, JobKind::WaitReady]
                }
            };
            Some(Instruct { node: id, steps, token: Some(token.id.clone()), certify_kubelet: false }.into())
        }
        Some((_, BootstrapTokenState::Present)) => None,
        Some((_, BootstrapTokenState::Ending | BootstrapTokenState::Deleted)) | None => Some(mint(state, node, place)),
    }
}

fn mint(state: &State, node: &Node, place: &Placement) -> Command {
    // Find an unused ID. The event counter alone is not unique, because not every change emits an
    // event.
    let mut fresh = (state.last_event..).map(|number| TokenId(format!("b{}-{number}", node.id)));
    let id = fresh.find(|id| !state.bootstrap_tokens.contains_key(id)).unwrap_or_else(|| "none".into());
    // Seal with the current data key, because the first epoch may have ended.
    let newest = state.fleet.as_ref().and_then(|fleet| fleet.epochs.keys().next_back().copied());
    let mut sealed = secret(8);
    sealed.sealed.epoch = newest.unwrap_or(sealed.sealed.epoch);
    MintBootstrapToken {
        id,
        cluster: place.cluster.clone(),
        purpose: Purpose::Node(node.id.clone()),
        secret: sealed,
        ttl_ms: 900_000,
    }
    .into()
}

fn at_step(state: &State, node: &Node, place: &Placement, step: &Job) -> Option<Command> {
    if step.state == JobState::Waiting && !state.may_run(node, step.kind) {
        let kind = step.kind.lock()?;
        let lock = state.clusters[&place.cluster].lock(kind);
        let mine = lock.holder.is_none() || lock.holder.as_ref() == Some(&node.id);
        let (cluster, node) = (place.cluster.clone(), node.id.clone());
        return mine.then(|| GrantLock { cluster, kind, node }.into());
    }
    let outcome = if step.state == JobState::Waiting {
        JobOutcome::Running { phase: "preflight".into(), observation: None }
    } else {
        let members = (step.kind == JobKind::JoinEtcd).then(|| vec![member(place.name.as_str(), false)]);
        let observation = Observation { found: true, ready: true, ..Observation::default() };
        JobOutcome::Succeeded {
            members,
            observation: Some(observation),
            summary: String::new(),
            patch: None,
            kept_static_pods: false,
        }
    };
    Some(report(node, step.kind, outcome).into())
}

pub(crate) fn report(node: &Node, step: JobKind, outcome: JobOutcome) -> Report {
    let step = step.step_id().into();
    Report { node: node.id.clone(), attempt: node.attempt, job: step, outcome, elapsed_ms: 1_000 }
}

/// Returns whether the cluster has an API server that the leader can use.
pub(crate) fn has_api(state: &State, cluster: &ClusterId) -> bool {
    state.clusters[cluster].credentials.is_some() || state.joined_control_planes(cluster).next().is_some()
}

/// Returns an observation of etcd that starts now. Members that have started are healthy.
pub(crate) fn observe_etcd(state: &State, cluster: &ClusterId, members: Vec<EtcdMember>) -> ObserveEtcd {
    let watch =
        |member: EtcdMember| WatchedMember { healthy: !member.name.is_empty(), version: "3.6.5".into(), member };
    let seen = EtcdObserved::Members(members.into_iter().map(watch).collect());
    ObserveEtcd { cluster: cluster.clone(), after: state.last_event, seen }
}

/// Returns the results of the leader's next work through the APIs of Kubernetes and etcd.
pub(crate) fn api_work(state: &State, cluster: &ClusterId) -> Vec<Command> {
    if !has_api(state, cluster) {
        return Vec::new();
    }
    let is_wanted = state.clusters[cluster].lock(LockKind::EtcdJoin).etcd_check_requested;
    let evidence = is_wanted.then(|| observe_etcd(state, cluster, vec![member("old", false)]).into());
    let tokens = state.bootstrap_tokens.values().filter(|token| token.cluster == *cluster).filter_map(|token| {
        let to = match token.state {
            BootstrapTokenState::Minted if token.expires_ms <= state.now_ms => TokenStep::Offered,
            BootstrapTokenState::Minted => TokenStep::Present,
            BootstrapTokenState::Ending => TokenStep::Deleted,
            BootstrapTokenState::Present | BootstrapTokenState::Deleted => return None,
        };
        Some(AdvanceTokens { cluster: cluster.clone(), tokens: vec![token.id.clone()], to }.into())
    });
    evidence.into_iter().chain(tokens).collect()
}

impl World {
    /// Applies the next commands until the state stops changing. Force-releases an etcd lock that
    /// is stuck because no control plane is left.
    #[track_caller]
    pub(crate) fn settle(&mut self) {
        for _ in 0..400 {
            let mut moves = next(&self.state);
            if moves.is_empty() {
                moves = self.freed().map(Command::from).into_iter().collect();
            }
            let before = self.state.clone();
            for command in moves {
                // Ignore refusals: an earlier command may have made this one obsolete.
                let _ = self.command(CommandEnvelope { request: None, command });
            }
            self.now_ms += 1_000;
            let idle = before == self.state;
            if idle && self.waits_for_time() {
                self.now_ms += 600_000;
            } else if idle {
                return;
            }
        }
        panic!("the fleet does not converge: {:?}", next(&self.state));
    }

    fn waits_for_time(&self) -> bool {
        let live = |token: &&muster_state::record::BootstrapToken| match token.state {
            BootstrapTokenState::Minted | BootstrapTokenState::Ending => true,
            BootstrapTokenState::Present => matches!(token.purpose, Purpose::Node(_)),
            BootstrapTokenState::Deleted => false,
        };
        self.state.bootstrap_tokens.values().filter(live).any(|token| has_api(&self.state, &token.cluster))
    }

    fn freed(&self) -> Option<ReleaseLock> {
        self.state.clusters.values().find_map(|cluster| {
            let lock = cluster.lock(LockKind::EtcdJoin);
            let stuck = lock.etcd_check_requested && !has_api(&self.state, &cluster.id);
            let (cluster, kind) = (cluster.id.clone(), LockKind::EtcdJoin);
            let reason = "no control plane is left".into();
            Some(ReleaseLock { cluster, kind, holder: lock.holder.filter(|_| stuck)?, reason })
        })
    }

    /// Returns the job with the given number.
    #[track_caller]
    pub(crate) fn job(&self, number: u64) -> &Job {
        self.state.job(&JobId::numbered(number)).expect("a job")
    }

    /// Returns the node with the given ID.
    #[track_caller]
    pub(crate) fn node(&self, id: &NodeId) -> &Node {
        &self.state.nodes[id]
    }

    /// Advances a node until `step` is its current step and may run.
    #[track_caller]
    pub(crate) fn advance_to(&mut self, id: &NodeId, step: JobKind) {
        for _ in 0..100 {
            let node = self.node(id);
            let at = node.current_step().is_some_and(|at| at.kind == step);
            if at && self.state.may_run(node, step) {
                return;
            }
            let own = next_for(&self.state, node);
            let others = next(&self.state).into_iter().filter(is_background);
            let moves: Vec<Command> = own.into_iter().chain(others).collect();
            assert!(!moves.is_empty(), "{id} is stuck at {} before {}", self.node(id).message, step.step_id());
            for command in moves {
                let _ = self.command(CommandEnvelope { request: None, command });
            }
            self.now_ms += 1_000;
        }
        panic!("{id} never reaches {}", step.step_id());
    }

    /// Reports `outcome` for a node's current step.
    pub(crate) fn report(&mut self, id: &NodeId, outcome: JobOutcome) {
        let node = self.node(id);
        let step = node.current_step().expect("a current step").kind;
        let report = report(node, step, outcome);
        self.done(report);
    }
}

/// Returns a failed outcome. `clean` means that the machine was reset.
pub(crate) fn failure(cause: &str, clean: bool) -> JobOutcome {
    JobOutcome::Failed { cause: cause.into(), message: "it did not work".into(), clean }
}

/// Returns a successful outcome, with etcd's member list if given.
pub(crate) fn done(members: Option<Vec<EtcdMember>>) -> JobOutcome {
    JobOutcome::Succeeded { members, observation: None, summary: String::new(), patch: None, kept_static_pods: false }
}

/// Returns a failed outcome that left the machine unchanged.
pub(crate) fn failed(message: &str) -> JobOutcome {
    JobOutcome::Failed { cause: "Unknown".into(), message: message.into(), clean: true }
}
