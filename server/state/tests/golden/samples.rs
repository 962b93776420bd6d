//! Sample values of every stored type.

mod artifacts;
mod backups;
mod certificates;
mod configuration;
mod drift;
mod importing;
mod kubectl;
pub(super) mod linking;
mod maintenance;
pub(super) mod refusals;
pub(crate) mod rotating;
mod servers;
mod snapshots;

use std::collections::BTreeMap;

use muster_state::{
    Bytes, CommandEnvelope, JobId, Reply, Request, Stamp, State,
    command::{
        ApproveNode, CreateFleet, DeleteCluster, DenyNode, Enrolled, EvaluatePreflight, GrantLock, Instruct,
        IssueCertificate, JobOutcome, LockNode, MintBootstrapToken, RebindNode, RecordDisconnection, RecordHello,
        RecordLabels, RecordRollback, RecordTokenMisuse, Release, ReleaseBackup, ReleaseJoinCommand, ReleaseLock,
        RemoveNode, RemovePendingNodes, RenewCaCertificates, RenewEnrolmentToken, RenewIdentity, ReplaceCertificateKey,
        Report, RetryNode, RevokeToken, ServerRequested, Sweep, UnlockNode, UpdateCluster,
    },
    facts::{Dropped, Finding, Preflight, Selector},
    record::{
        Attachment, CaCertificate, Certificate, EtcdMember, JobKind, LockKind, Observation, Origin, Purpose, Role,
        StreamEnd,
    },
    version::Version,
};

use crate::world::driver::done;
use crate::world::driver::failed;
use crate::world::{self, DAY_MS, START_MS, World, digest, driver, name, secret};

fn plain(command: impl Into<muster_state::Command>) -> CommandEnvelope {
    CommandEnvelope { request: None, command: command.into() }
}

fn certificate() -> Certificate {
    Certificate { chain: vec![Bytes(vec![1, 2, 3]), Bytes(vec![4])], not_after_ms: START_MS + DAY_MS }
}

fn ca() -> CaCertificate {
    let pins = vec!["sha256:00".into()];
    CaCertificate { name: "ca.crt".into(), pem: "PEM".into(), pins, not_after_ms: START_MS + DAY_MS }
}

fn report(outcome: JobOutcome) -> CommandEnvelope {
    let step = "etcd-join".into();
    plain(Report { node: "n1".into(), attempt: 2, job: step, outcome, elapsed_ms: 1_500 })
}

fn observation() -> Observation {
    Observation {
        found: true,
        ready: false,
        message: "KubeletNotReady: no network plugin".into(),
        kubelet_version: "v1.36.2".into(),
        uid: "uid-1".into(),
    }
}

fn members() -> Vec<EtcdMember> {
    let peer_urls = vec!["https://10.0.0.1:2380".into()];
    vec![EtcdMember { id: "8e9e05c52164694d".into(), name: "cp1".into(), peer_urls, learner: true }]
}

/// Returns a sample of every command, including each of its shapes.
pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let mut all = clusters_and_tokens();
    all.extend(machines());
    all.extend(planning());
    all.extend(reports());
    all.extend(servers::commands());
    all.extend(rotating::commands());
    all.extend(kubectl::commands());
    all.extend(certificates::commands());
    all.extend(snapshots::commands().into_iter().chain(backups::commands()));
    all.extend(drift::commands().into_iter().chain(artifacts::commands()));
    all.extend(maintenance::commands().into_iter().chain(configuration::commands()));
    all.extend(linking::commands().into_iter().chain(importing::commands()));
    all
}

fn clusters_and_tokens() -> Vec<(&'static str, CommandEnvelope)> {
    let request = Request {
        caller: "spiffe://fleet/user/anna".into(),
        id: "r-1".into(),
        digest: digest(1),
        scope: muster_state::record::UserScope::Fleet,
    };
    let imported =
        muster_state::command::CreateCluster { origin: Origin::Imported, first_token: None, ..world::create("c2") };
    let selector = Selector { labels: BTreeMap::from([("rack".into(), "7".into())]), ..Selector::default() };
    let bound =
        muster_state::command::CreateEnrolmentToken { selector, ..world::token("t2", "c1", "control", Some("cp1"), 1) };
    vec![
        ("CreateFleet", plain(CreateFleet { version: Version(1), ..world::found() })),
        ("CreateCluster", CommandEnvelope { request: Some(request), command: world::create("c1").into() }),
        ("CreateCluster-imported", plain(imported)),
        ("UpdateCluster", plain(UpdateCluster::new("c1".into(), 3, world::spec("c1")))),
        ("RenewCaCertificates", plain(RenewCaCertificates { cluster: "c1".into(), certificates: vec![ca()] })),
        ("DeleteCluster", plain(DeleteCluster { id: "c1".into(), force: true, reason: "built anew".into() })),
        ("CreateEnrolmentToken", plain(world::token("t1", "c1", "workers", None, 20))),
        ("CreateEnrolmentToken-bound", plain(bound)),
        ("RevokeToken", plain(RevokeToken { id: "t1".into() })),
        ("RenewEnrolmentToken", plain(RenewEnrolmentToken { id: "t1".into(), ttl_ms: DAY_MS })),
        (
            "RecordTokenMisuse",
            plain(RecordTokenMisuse {
                token: "t1".into(),
                key_sha256: digest(1),
                key: digest(2),
                from: "192.0.2.1".into(),
            }),
        ),
        ("Sweep", plain(Sweep {})),
    ]
}

fn machines() -> Vec<(&'static str, CommandEnvelope)> {
    let (node, key) = (|| "n1".into(), digest(1));
    let mut enrol = world::enrol(1, Some(("t1".into(), digest(3))));
    enrol.facts.labels.insert("rack".into(), "7".into());
    enrol.facts.dropped.push(Dropped { field: "serial".into(), value: "To Be Filled By O.E.M.".into() });
    let approve = ApproveNode {
        node: node(),
        key,
        facts_revision: 2,
        cluster: Some("c1".into()),
        pool: Some("workers".into()),
        name: Some(name("w1")),
        replace: true,
        alongside: false,
        force: false,
        workers_only: false,
        ignores_other_clusters: false,
    };
    let plain_approve = ApproveNode { cluster: None, pool: None, name: None, replace: false, ..approve.clone() };
    let renew = RenewIdentity {
        node: node(),
        key,
        generation: 1,
        new_key: digest(2),
        csr: Bytes(vec![9]),
        sealing_key: Bytes(vec![8]),
        device_key: None,
    };
    vec![
        ("Enrol", plain(enrol)),
        ("Enrol-without-token", plain(world::enrol(2, None))),
        ("IssueCertificate", plain(IssueCertificate { node: node(), key, certificate: certificate() })),
        ("RenewIdentity", plain(renew)),
        ("ApproveNode", plain(approve)),
        ("ApproveNode-as-suggested", plain(plain_approve)),
        ("DenyNode", plain(DenyNode { node: node(), reason: "not ours".into() })),
        ("RetryNode", plain(RetryNode { node: node(), automatic: true })),
        ("RemovePendingNodes", plain(RemovePendingNodes { nodes: vec![node()] })),
        ("RecordRollback", plain(RecordRollback { node: node(), key: digest(1), not_after_ms: 1 })),
        ("RecordClock", plain(muster_state::command::RecordClock { lead_ms: DAY_MS })),
        ("RecordLostEntries", plain(muster_state::command::RecordLostEntries { node: node(), issued_ms: 1 })),
        ("RemoveNode", plain(RemoveNode { node: node(), reason: "scrapped".into(), force: false })),
        (
            "StartRemoval",
            plain(muster_state::command::StartRemoval {
                nodes: [node()].into(),
                powered_off: [node()].into(),
                reason: "scrapped".into(),
                endpoint_addresses: [("c1".into(), vec![[192, 0, 2, 1].into()])].into(),
                ..Default::default()
            }),
        ),
        (
            "RecordNodeDeletion",
            plain(muster_state::command::RecordNodeDeletion {
                cluster: "c1".into(),
                gone: [crate::world::name("w1")].into(),
                problem: "forbidden".into(),
            }),
        ),
        ("LockNode", plain(LockNode { node: node(), reason: "looked at".into() })),
        ("UnlockNode", plain(UnlockNode { node: node() })),
        ("RebindNode", plain(RebindNode { node: node(), key: digest(2) })),
        ("RecordHello", plain(hello())),
        ("RecordHello-by-a-stream", plain(RecordHello { stream: Some(stream()), ..hello() })),
        ("RecordHello-that-confirms", plain(RecordHello { key: Some(key), ..hello() })),
        ("RecordHello-of-one-start", plain(RecordHello { key: Some(key), instance: 7, ..hello() })),
        ("RecordDisconnection", plain(RecordDisconnection { node: node(), stream: stream(), how: StreamEnd::Unseen })),
        (
            "RecordDisconnection-silent",
            plain(RecordDisconnection { node: node(), stream: stream(), how: StreamEnd::Silent }),
        ),
        (
            "EvaluatePreflight",
            plain(EvaluatePreflight { node: node(), revision: 2, problem: "kubelet too new".into() }),
        ),
    ]
}

fn stream() -> Attachment {
    Attachment { server: 2, start: 3, stream: 4 }
}

fn hello() -> RecordHello {
    let preflight = Preflight {
        kubeadm_version: "v1.36.2".into(),
        clock_offset_ms: -12,
        swap_on: true,
        ports_in_use: vec![6443],
        leftovers: vec!["/var/lib/etcd/member".into()],
        findings: vec![Finding {
            check: "Swap".into(),
            message: "swapoff -a".into(),
            fatal: true,
            ..Finding::default()
        }],
        ..Preflight::default()
    };
    RecordHello { preflight, ..world::hello(&"n1".into(), world::facts(1)) }
}

fn planning() -> Vec<(&'static str, CommandEnvelope)> {
    let (node, cluster) = (|| "n1".into(), || "c1".into());
    let every_step = vec![
        JobKind::Reset,
        JobKind::Init,
        JobKind::JoinPrepare,
        JobKind::JoinEtcd,
        JobKind::JoinFinish,
        JobKind::JoinWhole,
        JobKind::JoinWorker,
        JobKind::WaitReady,
    ];
    let mint = |purpose| MintBootstrapToken {
        id: "b1".into(),
        cluster: cluster(),
        purpose,
        secret: secret(1),
        ttl_ms: 900_000,
    };
    let release = Release {
        node: node(),
        attempt: 2,
        job: "init".into(),
        key: digest(1),
        caller: "spiffe://fleet/server/1".into(),
    };
    let join_line =
        ReleaseJoinCommand { token: "b1".into(), role: Role::Worker, caller: "spiffe://fleet/user/ann".into() };
    let backup = ReleaseBackup {
        key: digest(4),
        caller: "spiffe://fleet/user/ann".into(),
        server: "spiffe://fleet/server/1".into(),
    };
    let free = ReleaseLock { cluster: cluster(), kind: LockKind::EtcdJoin, holder: node(), reason: "it burned".into() };
    vec![
        (
            "Instruct",
            plain(Instruct { node: node(), steps: every_step, token: Some("b1".into()), certify_kubelet: false }),
        ),
        ("GrantLock-init", plain(GrantLock { cluster: cluster(), kind: LockKind::Init, node: node() })),
        ("GrantLock-etcd-join", plain(GrantLock { cluster: cluster(), kind: LockKind::EtcdJoin, node: node() })),
        ("ReleaseLock", plain(free)),
        ("SubmitJob", plain(crate::jobs::inspect(&node()))),
        ("RecordLabels", plain(RecordLabels { cluster: cluster(), relabel: crate::jobs::mk_relabel() })),
        ("ReleaseJoinCommand", plain(join_line)),
        ("ReleaseBackup", plain(backup)),
        ("MintBootstrapToken-node", plain(mint(Purpose::Node(node())))),
        ("MintBootstrapToken-join-command", plain(mint(Purpose::JoinCommand(Role::ControlPlane)))),
        ("Release", plain(release)),
        ("ReplaceCertificateKey", plain(ReplaceCertificateKey { cluster: cluster(), certificate_key: secret(2) })),
    ]
}

fn reports() -> Vec<(&'static str, CommandEnvelope)> {
    let complete = |outcome| plain(Report::new("n1".into(), JobId::numbered(7), outcome));
    let (cause, message) = ("LearnerNotInSync".into(), "etcd: not in sync".into());
    let running = JobOutcome::Running { phase: "etcd-join".into(), observation: Some(observation()) };
    let succeeded = done(Some(members()));
    vec![
        ("Report-running", report(running)),
        ("Report-succeeded", report(succeeded)),
        ("Report-failed", report(JobOutcome::Failed { cause, message, clean: false })),
        ("Report-task-done", complete(done(None))),
        ("Report-task-failed", complete(failed("connection refused"))),
    ]
}

/// Returns a sample of every reply.
pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    let enrolled = |it| Enrolled { node: "n1".into(), admitted: true, certificate: it, message: "admitted".into() };
    let requested = |certificate| ServerRequested { server: 2, admitted: true, certificate };
    let mut all = vec![
        ("CreateFleet", Reply::CreateFleet(())),
        ("CreateCluster", Reply::CreateCluster("c1".into())),
        ("UpdateCluster", Reply::UpdateCluster(4)),
        ("CreateEnrolmentToken", Reply::CreateEnrolmentToken(())),
        ("RevokeToken", Reply::RevokeToken(())),
        ("RenewEnrolmentToken", Reply::RenewEnrolmentToken(START_MS)),
        ("Enrol", Reply::Enrol(enrolled(Some(certificate())))),
        ("Enrol-without-certificate", Reply::Enrol(enrolled(None))),
        ("IssueCertificate", Reply::IssueCertificate(certificate())),
        ("RenewIdentity", Reply::RenewIdentity(2)),
        ("ApproveNode", Reply::ApproveNode(())),
        ("DenyNode", Reply::DenyNode(())),
        ("RetryNode", Reply::RetryNode(())),
        ("RemovePendingNodes", Reply::RemovePendingNodes(1)),
        ("RecordRollback", Reply::RecordRollback(())),
        ("RemoveNode", Reply::RemoveNode(())),
        ("StartRemoval", Reply::StartRemoval(())),
        ("RecordNodeDeletion", Reply::RecordNodeDeletion(())),
        ("LockNode", Reply::LockNode(())),
        ("UnlockNode", Reply::UnlockNode(())),
        ("RebindNode", Reply::RebindNode(())),
        ("RecordHello", Reply::RecordHello(())),
        ("RecordDisconnection", Reply::RecordDisconnection(())),
        ("EvaluatePreflight", Reply::EvaluatePreflight(())),
        ("Instruct", Reply::Instruct(3)),
        ("GrantLock", Reply::GrantLock(())),
        ("MintBootstrapToken", Reply::MintBootstrapToken(())),
        ("Release", Reply::Release(())),
        ("ReleaseJoinCommand", Reply::ReleaseJoinCommand(())),
        ("ReleaseBackup", Reply::ReleaseBackup(())),
        ("Report", Reply::Report(())),
        ("SubmitJob", Reply::SubmitJob(13)),
        ("RecordLabels", Reply::RecordLabels(())),
        ("ReplaceCertificateKey", Reply::ReplaceCertificateKey(())),
        ("ReleaseLock", Reply::ReleaseLock(())),
        ("RecordTokenMisuse", Reply::RecordTokenMisuse(())),
        ("Sweep", Reply::Sweep(())),
        ("CreateServerToken", Reply::CreateServerToken(())),
        ("RequestServer", Reply::RequestServer(requested(Some(certificate())))),
        ("RequestServer-without-certificate", Reply::RequestServer(requested(None))),
        ("ApproveServer", Reply::ApproveServer(())),
        ("IssueServerCertificate", Reply::IssueServerCertificate(certificate())),
        ("PromoteServer", Reply::PromoteServer(())),
        ("RemoveServer", Reply::RemoveServer(())),
        ("RecordServer", Reply::RecordServer(())),
        ("RecordCopy", Reply::RecordCopy(())),
        ("DistributeDataKeys", Reply::DistributeDataKeys(())),
        ("StartEpoch", Reply::StartEpoch(())),
        ("CompareState", Reply::CompareState(())),
        ("ResealSecrets", Reply::ResealSecrets(7)),
        ("EndEpoch", Reply::EndEpoch(())),
        ("ReplaceDataKeyCopies", Reply::ReplaceDataKeyCopies(())),
        ("RenewUser", Reply::RenewUser(())),
        ("AddUser", Reply::AddUser(())),
        ("RevokeUser", Reply::RevokeUser(())),
        ("RenewCaCertificates", Reply::RenewCaCertificates(())),
        ("RotateCa", Reply::RotateCa(())),
        ("FinishCaRotation", Reply::FinishCaRotation(())),
        ("FinishServerUpgrade", Reply::FinishServerUpgrade(Version(2))),
        ("DeleteCluster", Reply::DeleteCluster(())),
    ];
    all.extend(artifacts::replies());
    all.extend(kubectl::replies().into_iter().chain(maintenance::replies()).chain(configuration::replies()));
    all.extend(certificates::replies().into_iter().chain(snapshots::replies()).chain(drift::replies()));
    all.extend(linking::replies().into_iter().chain(importing::replies()).chain(backups::replies()));
    all
}

/// Returns a state in which every kind of record is populated.
pub(crate) fn rich() -> State {
    let mut world = World::busy();
    world.settle();
    let token = world.token("t-late", "workers", None, 3);
    let late = world.enrol(7, Some(token)).expect("admitted").node;
    world.advance_to(&late, JobKind::JoinWorker);
    let outcome = JobOutcome::Running { phase: "kubelet-start".into(), observation: Some(observation()) };
    world.report(&late, outcome);
    let failing = world.worker(8);
    world.advance_to(&failing, JobKind::JoinWorker);
    world.report(&failing, driver::failure("TokenExpired", true));
    let renews = RenewIdentity {
        node: "01node".into(),
        key: digest(1),
        generation: 1,
        new_key: digest(201),
        csr: Bytes(vec![7]),
        sealing_key: Bytes(vec![201]),
        device_key: None,
    };
    world.done(renews.clone());
    world.done(world.confirmation(&"01node".into(), digest(201)));
    world.done(RenewIdentity {
        key: digest(201),
        generation: 2,
        new_key: digest(202),
        sealing_key: Bytes(vec![202]),
        ..renews
    });
    world.done(LockNode { node: "05node".into(), reason: "looked at".into() });
    let duplicate = muster_state::command::Enrol { facts: world::facts(1), ..world::enrol(9, None) };
    world.done(duplicate);
    let denied = world.pending(10);
    world.done(DenyNode { node: denied, reason: "not ours".into() });
    world.done(RevokeToken { id: "t-late".into() });
    world.done(world::create("c2"));
    world.done(crate::jobs::inspect(&"02node".into()));
    servers::join(&mut world);
    kubectl::add_to(&mut world);
    linking::add_to(&mut world);
    certificates::add_to(&mut world);
    snapshots::add_to(&mut world);
    world.done(crate::artifacts::add(crate::artifacts::os_image("unused")));
    drift::add_to(&mut world);
    configuration::add_to(&mut world);
    maintenance::add_to(&mut world);
    let request = Request {
        caller: "spiffe://fleet/user/anna".into(),
        id: "r-1".into(),
        digest: digest(1),
        scope: muster_state::record::UserScope::Fleet,
    };
    let command = CommandEnvelope { request: Some(request), command: Sweep {}.into() };
    world.state.apply(Stamp { now_ms: world.now_ms }, command).reply.expect("swept");
    world.state
}
