//! Tests of join windows: when the `kubeadm-certs` Secret is needed, when its key may change, and
//! other preconditions for a join instruction.

use std::collections::BTreeMap;

use muster_state::{
    Phase, State, TokenId,
    command::{
        AdvanceCertsSecret, AdvanceTokens, CertificatesStep, Instruct, MintBootstrapToken, ObserveNodes,
        RecordApiAccess, ReplaceCertificateKey, TokenStep, UpdateCluster,
    },
    record::{ApiNode, Certificates, CsrApproval, Discovery, JobKind, LinkCondition, Purpose, Role},
};

use crate::world::{self, HOUR_MS, World};

fn is_open(world: &World) -> bool {
    world.state.is_join_window_open(&"c1".into(), world.now_ms)
}

fn uploaded_ms(state: &State) -> u64 {
    state.clusters[&"c1".into()].certificates_uploaded_ms
}

fn moved(to: CertificatesStep) -> AdvanceCertsSecret {
    AdvanceCertsSecret { cluster: "c1".into(), to }
}

fn replace() -> ReplaceCertificateKey {
    ReplaceCertificateKey { cluster: "c1".into(), certificate_key: world::secret(9) }
}

/// Returns a cluster whose first control plane has joined.
fn mk_initialised() -> World {
    let mut world = World::with_approval();
    let first = world.control_plane(1, "cp1");
    world.advance_to(&first, JobKind::WaitReady);
    world
}

#[test]
fn certificate_key_cannot_be_rotated_while_a_control_plane_is_joining() {
    let mut world = mk_initialised();
    assert!(!is_open(&world), "the first control plane needs no uploaded certificates");
    assert_eq!(uploaded_ms(&world.state), 0);
    let second = world.control_plane(2, "cp2");
    world.advance_to(&second, JobKind::JoinEtcd);
    assert!(is_open(&world));
    world.done(moved(CertificatesStep::Uploaded));
    assert_eq!(uploaded_ms(&world.state), world.state.now_ms);
    assert!(world.apply(replace()).is_err(), "it would leave a control plane that joins with the wrong key");
    world.advance_to(&second, JobKind::WaitReady);
    assert!(!is_open(&world));
    world.done(replace());
    let cluster = &world.state.clusters[&"c1".into()];
    assert!(
        cluster.certificates_ending
            && cluster.certificates_uploaded_ms == 0
            && cluster.certificate_key == world::secret(9)
    );
    world.done(moved(CertificatesStep::Removed));
    assert!(!world.state.clusters[&"c1".into()].certificates_ending);
}

#[test]
fn kubeadm_certs_secret_is_not_needed_for_workers_or_if_muster_sends_the_certificates() {
    let mut world = mk_initialised();
    let worker = world.worker(3);
    world.advance_to(&worker, JobKind::JoinWorker);
    assert!(!is_open(&world));
    world.state.clusters.get_mut(&"c1".into()).unwrap().spec.pools[0].certificates = Certificates::Direct;
    let direct = world.control_plane(2, "cp2");
    world.advance_to(&direct, JobKind::JoinEtcd);
    assert!(!is_open(&world));
}

#[test]
fn kubeadm_certs_secret_is_kept_until_the_control_plane_join_command_expires() {
    let mut world = mk_initialised();
    let to_make = |world: &World| {
        let cluster = &world.state.clusters[&"c1".into()];
        world.state.tokens_to_create(cluster, world.now_ms).cloned().collect::<Vec<TokenId>>()
    };
    let purpose = Purpose::NamedJoinCommand(Role::ControlPlane, world::name("cp9"));
    let (id, secret) = (TokenId::from("line"), world::secret(9));
    world.done(MintBootstrapToken { id: id.clone(), cluster: "c1".into(), purpose, secret, ttl_ms: HOUR_MS });
    assert!(is_open(&world) && world.apply(replace()).is_err());
    assert!(to_make(&world).is_empty(), "the token must wait for the certificate upload");
    world.done(moved(CertificatesStep::Uploaded));
    assert_eq!(to_make(&world), std::slice::from_ref(&id));
    world.now_ms += HOUR_MS;
    assert!(is_open(&world), "the token's lifetime has not started");
    for to in [TokenStep::Offered, TokenStep::Present] {
        world.done(AdvanceTokens { cluster: "c1".into(), tokens: vec![id.clone()], to });
    }
    assert!(is_open(&world) && world.apply(replace()).is_err());
    world.now_ms += HOUR_MS;
    assert!(!is_open(&world));
    world.done(replace());
}

#[test]
fn join_waits_while_a_ready_node_has_the_same_name() {
    let mut world = mk_initialised();
    let id = world.worker(3);
    let node = world.node(&id).placement().unwrap().name.clone();
    let see = |world: &mut World, ready: Option<bool>| {
        let seen = ready.map(|ready| ApiNode {
            uid: "u".into(),
            ready,
            message: String::new(),
            kubelet_version: String::new(),
        });
        world.done(ObserveNodes { cluster: "c1".into(), nodes: BTreeMap::from([(node.clone(), seen)]) });
    };
    // Clear the steps to get a node that has its token but no join instruction yet.
    world.advance_to(&id, JobKind::JoinWorker);
    world.state.nodes.get_mut(&id).unwrap().steps.clear();
    see(&mut world, Some(true));
    let seen = world.node(&id);
    assert!(seen.phase == Phase::Preflight && seen.message.to_string().contains("name is taken"), "{}", seen.message);
    let token = seen.bootstrap_token.clone();
    let instruct = Instruct {
        node: id.clone(),
        steps: vec![JobKind::JoinWorker, JobKind::WaitReady],
        token,
        certify_kubelet: false,
    };
    assert!(world.apply(instruct.clone()).unwrap_err().to_string().contains("Ready Node"));
    see(&mut world, Some(false));
    world.done(instruct);
}

#[test]
fn token_discovery_is_rejected_if_cluster_info_is_not_public() {
    let mut world = World::with_approval();
    let revision = world.state.clusters[&"c1".into()].revision;
    let open = world::approved_by(world::spec("c1"), CsrApproval::Muster);
    let closed = world::closed(open.clone());
    let mut by_token = closed.clone();
    by_token.pools[1].discovery = Discovery::Token;
    assert!(world.apply(UpdateCluster::new("c1".into(), revision, by_token)).is_err());
    world.done(UpdateCluster::new("c1".into(), revision, closed));
    let first = world.control_plane(1, "cp1");
    world.advance_to(&first, JobKind::WaitReady);
    let token = &world.state.bootstrap_tokens[&"first-c1".into()];
    assert!(!token.is_live(world.now_ms), "nobody could discover the cluster with it");
    assert!(world.apply(UpdateCluster::new("c1".into(), revision + 1, open)).is_err());
    let told = |world: &mut World, public| {
        let (condition, message) = (LinkCondition::Connected, String::new());
        world.done(RecordApiAccess { cluster: "c1".into(), condition, message, cluster_info_public: public });
        world.state.clusters[&"c1".into()].link.as_ref().unwrap().cluster_info_public
    };
    assert_eq!([told(&mut world, Some(true)), told(&mut world, None)], [Some(true); 2]);
    assert_eq!(told(&mut world, Some(false)), Some(false));
}
