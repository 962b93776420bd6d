//! Tests divergence detection by corrupting replicas in a group of 3 servers.

use std::sync::{Arc, Mutex};
use std::task::Waker;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

use muster_consensus::mesh::{LONG, Mesh, until};
use muster_consensus::{Consensus, Options, Peer, ServerId};
use muster_secrets::seal::SealKey;
use muster_state::{Bytes, Reason, command::*, record::ServerUrls, version};
use muster_storage::process::Simulated;
use tempfile::TempDir;
use tokio::task::AbortHandle;

use super::*;
use crate::fleet::create;

/// A simulated process that only records why it was terminated.
#[derive(Default)]
struct Process(Mutex<Vec<String>>);

impl Simulated for Process {
    fn adopt(&self, _: AbortHandle) {}

    fn may_run(&self, _: &Waker) -> bool {
        true
    }

    fn random(&self) -> u64 {
        0
    }

    fn disk_pause(&self) -> Duration {
        Duration::ZERO
    }

    fn end(&self, why: &str) {
        self.0.lock().unwrap().push(why.to_owned());
    }
}

struct Server {
    consensus: Consensus<State>,
    store: StateStore,
    process: Arc<Process>,
    _temp_dir: TempDir,
}

struct Group {
    mesh: Mesh<State>,
    servers: Vec<Server>,
    stop: CancellationToken,
}

fn mk_record(server: u8) -> RecordServer {
    RecordServer {
        server: server.into(),
        key: Digest([server; 32]),
        sealing_key: Bytes(vec![server; 32]),
        address: format!("10.0.0.{server}:9446"),
        urls: ServerUrls::default(),
        version: "0.2.0".into(),
        knows: version::newest(),
        generation: 1,
    }
}

async fn open(mesh: &Mesh<State>, id: ServerId) -> Server {
    let temp_dir = tempfile::tempdir().unwrap();
    let consensus = muster_consensus::open(Options::new(temp_dir.path(), id), Arc::new(mesh.end(id))).await.unwrap();
    mesh.connect(id, consensus.peer());
    let store = StateStore::new(consensus.clone());
    Server { consensus, store, process: Arc::default(), _temp_dir: temp_dir }
}

/// Starts an initialised fleet of `voters` voters, each running the consistency check.
async fn mk_group(voters: u8) -> Group {
    let mesh = Mesh::default();
    let mut servers = Vec::new();
    for id in 1..=voters {
        servers.push(open(&mesh, id.into()).await);
    }
    let founder = &servers[0];
    let peer = |id: u8| Peer { address: mk_record(id).address };
    founder.consensus.initialize(peer(1)).await.unwrap();
    founder.consensus.wait_ready(LONG).await.unwrap();
    for id in 2..=voters {
        founder.consensus.add_learner(id.into(), peer(id)).await.unwrap();
    }
    founder.consensus.change_voters((1..=voters).map(u64::from).collect()).await.unwrap();
    let found = create::build(&SealKey::from_bytes(&[7; 32]).unwrap(), 1, 1_800_000_000_000).unwrap();
    founder.store.propose(found).await.unwrap();
    founder.store.propose(mk_record(1)).await.unwrap();
    for id in 2..=voters {
        join(&founder.store, id).await;
    }
    let stop = CancellationToken::new();
    for (server, id) in servers.iter().zip(1..) {
        server.consensus.wait_ready(LONG).await.unwrap();
        process::spawn_in(
            server.process.clone(),
            stop.clone().run_until_cancelled_owned(run(server.store.clone(), id)),
        );
    }
    Group { mesh, servers, stop }
}

async fn join(store: &StateStore, id: u8) {
    let (token, key_sha256) = (format!("s{id}").as_str().into(), Digest([id; 32]));
    let RecordServer { key, sealing_key, address, urls, version, knows, .. } = mk_record(id);
    let (server, from) = (u64::from(id), String::new());
    store.propose(CreateServerToken { id: token, key_sha256, ttl_ms: 3_600_000 }).await.unwrap();
    let presented = Some((format!("s{id}").as_str().into(), key_sha256));
    let csr = Bytes(vec![id]);
    store
        .propose(RequestServer { token: presented, key, csr, sealing_key, address, urls, version, knows, from })
        .await
        .unwrap();
    store.propose(ApproveServer { server, fingerprint: key }).await.unwrap();
    store.propose(mk_record(id)).await.unwrap();
    store.propose(PromoteServer { server }).await.unwrap();
}

impl Group {
    fn why(&self, server: usize) -> Option<String> {
        self.servers[server].process.0.lock().unwrap().first().cloned()
    }

    /// Proposes Raft entries through server `from` until it has applied `windows` hash intervals of
    /// 256 entries each, or has stopped.
    async fn write(&self, from: usize, windows: u64) {
        let store = &self.servers[from].store;
        let until = store.status().applied_index.unwrap_or(0) + windows * 256;
        while store.status().applied_index.unwrap_or(0) < until && self.why(from).is_none() {
            store.propose(Sweep {}).await.unwrap();
        }
    }

    async fn end(self) {
        self.stop.cancel();
        for server in &self.servers {
            server.consensus.shutdown().await;
        }
    }

    fn reported_divergences(&self, at: usize) -> Vec<Option<u64>> {
        self.servers[at].store.read(|state| {
            state
                .events
                .iter()
                .filter(|event| event.reason == Reason::StateDiverged)
                .map(|event| event.server)
                .collect()
        })
    }
}

/// Simulates memory corruption in a field that no command modifies.
fn corrupt_state(server: &Server, by: u64) {
    server.consensus.tamper(|state| state.servers.get_mut(&1).unwrap().requested_ms += by);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn consistent_replicas_keep_running() {
    let group = mk_group(3).await;
    group.write(0, 3).await;
    let decided =
        || group.servers[2].store.read(|state| state.comparisons.values().filter_map(|one| one.agreed).count());
    until(|| (decided() >= 2).then_some(())).await;
    assert!((0..3).all(|server| group.why(server).is_none()));
    assert_eq!(group.reported_divergences(0), []);
    group.end().await;
}

/// Corrupts one replica and asserts that only that server stops.
///
/// An unchanged record is hashed only once in 64 comparisons, so the test updates server 1's record
/// to include it in the next hash.
async fn assert_diverged_server_stops(wrong_leads: bool) {
    let group = mk_group(3).await;
    let leader = until(|| {
        group.servers.iter().position(|server| server.consensus.status().leader == Some(server.consensus.status().id))
    })
    .await;
    let wrong = if wrong_leads { leader } else { (leader + 1) % 3 };
    let right = (wrong + 1) % 3;
    corrupt_state(&group.servers[wrong], 1);
    group.servers[right].store.propose(RecordServer { generation: 2, ..mk_record(1) }).await.unwrap();
    group.write(right, 1).await;
    let why = until(|| group.why(wrong)).await;
    let id = wrong as u64 + 1;
    assert!(
        why.contains(&format!("server {id}'s state has diverged"))
            && why.contains(&format!("muster server remove {id}")),
        "{why}"
    );
    until(|| (group.reported_divergences(right) == [Some(id)]).then_some(())).await;
    assert!((0..3).filter(|server| *server != wrong).all(|server| group.why(server).is_none()), "another one stopped");
    group.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn diverged_follower_stops_and_the_other_servers_keep_running() {
    assert_diverged_server_stops(false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn diverged_leader_stops_and_the_other_servers_keep_running() {
    assert_diverged_server_stops(true).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn lagging_server_with_corrupt_state_reports_the_mismatch_before_it_stops() {
    let group = mk_group(3).await;
    group.mesh.isolate(3);
    corrupt_state(&group.servers[2], 1);
    group.servers[0].store.propose(RecordServer { generation: 2, ..mk_record(1) }).await.unwrap();
    group.write(0, 1).await;
    until(|| group.servers[0].store.read(|state| state.comparisons.values().find_map(|one| one.agreed))).await;
    group.mesh.heal();
    until(|| group.why(2)).await;
    until(|| (group.reported_divergences(0) == [Some(3)]).then_some(())).await;
    group.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn all_voters_stop_when_no_state_hash_has_a_majority() {
    let group = mk_group(3).await;
    corrupt_state(&group.servers[0], 1);
    corrupt_state(&group.servers[1], 2);
    group.servers[2].store.propose(RecordServer { generation: 2, ..mk_record(1) }).await.unwrap();
    group.write(2, 1).await;
    for server in 0..3 {
        let why = until(|| group.why(server)).await;
        assert!(why.contains("no majority agrees"), "{why}");
    }
    group.end().await;
}
