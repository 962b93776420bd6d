//! Creates, uses and deletes 1,000 tokens on a real API server, and counts the requests. The
//! environment variable `THOUSAND` overrides the number of machines.

use std::{
    collections::BTreeMap,
    io::Write as _,
    sync::Arc,
    time::{Duration, Instant},
};

use http::{Method, Request};
use kube::Client;
use muster_state::testing::CLUSTER;
use muster_state::{
    ClusterId, NodeId, TokenId,
    command::Instruct,
    record::{BootstrapTokenState, JobKind, LinkCondition, Purpose},
};
use serde_json::Value;
use tokio::{sync::Semaphore, task::JoinSet};

use super::{
    fixture::{World, csr, pkcs10, until},
    real::{Lab, lab_at, pki, secrets},
};
use crate::join::mint_token;

const PORT: u16 = 17_543;
/// The maximum number of requests per token: check the Node name, create the Secret, approve the
/// CSR, delete the Secret, and one spare.
const CALLS_MAX: u64 = 5;
/// The link's request types, as labelled in the API server's metrics.
const CALLS: [&str; 5] =
    ["GET nodes", "POST secrets", "PUT secrets", "DELETE secrets", "PUT certificatesigningrequests/approval"];
/// The number of machines that act concurrently.
const CONCURRENCY: usize = 32;
/// The timeout for all machines to complete one stage.
const STAGE_TIMEOUT: Duration = Duration::from_secs(300);

#[expect(clippy::disallowed_methods, reason = "the number of machines comes from the environment")]
fn machines() -> usize {
    std::env::var("THOUSAND").ok().and_then(|text| text.parse().ok()).unwrap_or(1_000)
}

/// Returns the request counts from the API server's metrics, by verb and resource.
fn requests(lab: &Lab) -> BTreeMap<String, u64> {
    let Ok(Value::String(text)) = lab.kubectl(None, &["get", "--raw", "/metrics"], &Value::Null) else {
        return BTreeMap::new();
    };
    let mut all = BTreeMap::new();
    for line in text.lines().filter_map(|line| line.strip_prefix("apiserver_request_total{")) {
        let Some((labels, count)) = line.rsplit_once("} ") else { continue };
        let label = |name: &str| {
            let value = labels.split(',').find_map(|pair| pair.strip_prefix(&format!("{name}=\"")));
            value.unwrap_or_default().trim_end_matches('"').to_owned()
        };
        let key = format!("{} {}/{}", label("verb"), label("resource"), label("subresource"));
        *all.entry(key.trim_end_matches('/').to_owned()).or_default() +=
            count.parse::<f64>().unwrap_or_default() as u64;
    }
    all
}

fn cluster_info(lab: &Lab) -> String {
    let map =
        lab.kubectl(None, &["-n", "kube-public", "get", "cm", "cluster-info", "-o", "json"], &Value::Null).unwrap();
    map["data"].to_string()
}

fn cluster_info_bytes(lab: &Lab) -> usize {
    cluster_info(lab).len()
}

/// Runs `work` for each item, with up to `CONCURRENCY` running concurrently.
async fn each<T: Clone + Send + 'static, F>(all: &[T], work: impl Fn(T) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let (semaphore, mut tasks) = (Arc::new(Semaphore::new(CONCURRENCY)), JoinSet::new());
    for one in all {
        let slot = semaphore.clone().acquire_owned().await.unwrap();
        let work = work(one.clone());
        tasks.spawn(async move {
            work.await;
            drop(slot);
        });
    }
    while let Some(joined) = tasks.join_next().await {
        joined.unwrap();
    }
}

async fn until_all(what: &str, number: usize, count: impl AsyncFn() -> usize) -> Duration {
    let started = Instant::now();
    loop {
        let now = count().await;
        if now >= number {
            return started.elapsed();
        }
        assert!(started.elapsed() < STAGE_TIMEOUT, "{what}: {now} of {number}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Creates a CSR with a bootstrap token, as a kubelet does.
async fn post(client: Client, token: String, name: String) {
    let mut csr = csr(&name, &"abcdef".into(), &pkcs10(&format!("system:node:{name}"), "system:nodes"));
    let spec = csr["spec"].as_object_mut().unwrap();
    spec.retain(|field, _| ["request", "signerName", "usages"].contains(&field.as_str()));
    let path = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    let request = Request::builder().method(Method::POST).uri(path).header("content-type", "application/json");
    let request = request.header("authorization", format!("Bearer {token}"));
    client.request_text(request.body(csr.to_string().into_bytes()).unwrap()).await.unwrap();
}

/// Adds one worker per name that has passed preflight, and returns their IDs.
async fn admitted(world: &Arc<World>, names: &[String]) -> Vec<NodeId> {
    each(names, |name| {
        let world = world.clone();
        async move { drop(world.machine(&format!("machine-{name}"), &name).await) }
    })
    .await;
    let of = |name: &String| {
        let name = muster_state::NodeName::parse(name).unwrap();
        world.state(|state| state.node_named(&CLUSTER.into(), &name).unwrap().id.clone())
    };
    names.iter().map(of).collect()
}

/// Instructs each node to join and creates its kubelet's CSR. Returns the time until all CSRs were
/// created, approved and signed.
async fn used(lab: &Lab, world: &Arc<World>, all: &[(NodeId, TokenId)]) -> [Duration; 3] {
    each(all, |(node, token)| {
        let world = world.clone();
        async move {
            let steps = vec![JobKind::JoinWorker, JobKind::WaitReady];
            world
                .server
                .store
                .propose(Instruct { node, steps, token: Some(token), certify_kubelet: false })
                .await
                .unwrap();
        }
    })
    .await;
    let client = super::response_limits::client(&pki(lab), PORT);
    let name = |node: &NodeId| world.node(node).placement().unwrap().name.to_string();
    let posts: Vec<_> = all.iter().map(|(node, token)| (world.full_token(token), name(node))).collect();
    let started = Instant::now();
    each(&posts, |(token, name)| post(client.clone(), token, name)).await;
    let posted = started.elapsed();
    until_all("approved", all.len(), async || approved(lab).0).await;
    let decided = started.elapsed();
    until_all("signed", all.len(), async || approved(lab).1).await;
    [posted, decided, started.elapsed()]
}

async fn swept(world: &Arc<World>, nodes: &[NodeId]) -> Duration {
    let started = Instant::now();
    each(nodes, |node| {
        let world = world.clone();
        async move { world.has_joined(&node).await }
    })
    .await;
    until_all("swept", nodes.len(), async || count(world, BootstrapTokenState::Deleted)).await;
    started.elapsed()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs an API server"]
async fn api_calls_per_node_stay_below_a_limit_when_a_thousand_nodes_join() {
    let lab = lab_at(PORT);
    let world = Arc::new(World::start(&pki(&lab), &format!("127.0.0.1:{PORT}")).await);
    world.until_condition(LinkCondition::Connected).await;
    let names: Vec<String> = (0..machines()).map(|number| format!("t{number}")).collect();
    let nodes = admitted(&world, &names).await;
    // Wait until the controller manager has signed the cluster's own token.
    until("the signature of its own token", async || match cluster_info(&lab) {
        signed if signed.contains("jws-kubeconfig-") => Ok(()),
        other => Err(other),
    })
    .await;
    let (bytes, before) = (cluster_info_bytes(&lab), requests(&lab));
    let started = Instant::now();
    let all = mint(&world, &nodes).await;
    until_all("made", nodes.len(), async || count(&world, BootstrapTokenState::Present)).await;
    let creation_time = started.elapsed();
    assert_eq!(cluster_info_bytes(&lab), bytes);
    let [posted, approved, signed] = used(&lab, &world, &all).await;
    let swept = swept(&world, &nodes).await;
    assert!(!secrets(&lab).iter().any(|name| all.iter().any(|(_, id)| name.ends_with(id.as_str()))));
    assert!(world.state(|state| state.nodes.values().all(|node| node.locked.is_none())));
    assert_eq!((cluster_info_bytes(&lab), world.condition()), (bytes, Some(LinkCondition::Connected)));
    let after = requests(&lab);
    let more =
        |key: &&str| after.get(*key).copied().unwrap_or_default() - before.get(*key).copied().unwrap_or_default();
    let calls: Vec<(&str, u64)> = CALLS.iter().map(|key| (*key, more(key))).collect();
    let summary = format!(
        "{} tokens: made in {creation_time:.1?}, asked with in {posted:.1?}, all approved after {approved:.1?} and signed after {signed:.1?}, swept in {swept:.1?}; \
         cluster-info has {bytes} bytes as before; calls {calls:?}",
        nodes.len(),
    );
    let _ = writeln!(std::io::stderr(), "{summary}");
    // Unreadable metrics or changed labels would count as no calls, which is below any limit.
    for key in ["POST secrets", "DELETE secrets", "PUT certificatesigningrequests/approval"] {
        assert!(more(&key) >= nodes.len() as u64, "too few of {key}: {summary}");
    }
    assert!(calls.iter().map(|(_, count)| count).sum::<u64>() <= CALLS_MAX * nodes.len() as u64, "{summary}");
    Arc::into_inner(world).unwrap().stop().await;
}

async fn mint(world: &Arc<World>, nodes: &[NodeId]) -> Vec<(NodeId, TokenId)> {
    let minting = world.clone();
    each(nodes, |node| {
        let world = minting.clone();
        async move {
            let ttl_ms = mint_token::NODE_TOKEN_TTL_MS;
            drop(mint_token::run(&world.server, &ClusterId::from(CLUSTER), Purpose::Node(node), ttl_ms).await.unwrap());
        }
    })
    .await;
    let token = |node: &NodeId| world.node(node).bootstrap_token.unwrap();
    nodes.iter().map(|node| (node.clone(), token(node))).collect()
}

fn count(world: &World, expected: BootstrapTokenState) -> usize {
    world.state(|state| state.bootstrap_tokens.values().filter(|token| token.state == expected).count())
}

/// Returns the number of approved CSRs and the number of signed CSRs.
fn approved(lab: &Lab) -> (usize, usize) {
    let columns = "custom-columns=C:.status.conditions[0].type,S:.status.certificate";
    let text = lab.kubectl(None, &["get", "csr", "--no-headers", "-o", columns], &Value::Null).unwrap();
    let lines = text.as_str().unwrap_or_default().lines().filter(|line| line.starts_with("Approved"));
    (lines.clone().count(), lines.filter(|line| !line.contains("<none>")).count())
}
