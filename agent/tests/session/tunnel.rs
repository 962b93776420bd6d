//! Tunnels from the fake servers to TCP listeners on loopback, while a job is running.

use std::sync::Arc;
use std::time::Duration;

use muster_agent::Settings;
use muster_agent::clients::ClusterHost as _;
use muster_agent::host::Host as _;
use muster_model::etcd::EtcdReport;
use muster_proto::join::v1::{Outcome, TunnelTarget};
use muster_proto::tunnel::{OpenError, Tunnel};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::net::TcpListener;
use tokio::time::{sleep, timeout};

use crate::fake::{Agent, Fleet};
use crate::machine::MachineInMemory;

const API_MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
/// The time to wait when checking that the agent makes no call.
const QUIET: Duration = Duration::from_millis(300);
const TIMEOUT: Duration = Duration::from_secs(30);

struct Setup {
    fleet: Fleet,
    agent: Agent,
    machine: Arc<MachineInMemory>,
    _dir: tempfile::TempDir,
}

/// Starts a listener that sends `greeting` and then echoes, and returns its port.
async fn echo(greeting: u8) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let (mut reader, mut writer) = stream.into_split();
                writer.write_u8(greeting).await?;
                tokio::io::copy(&mut reader, &mut writer).await
            });
        }
    });
    port
}

async fn echoes(stream: &mut DuplexStream) -> bool {
    stream.write_u8(7).await.is_ok() && timeout(TIMEOUT, stream.read_u8()).await.unwrap().is_ok_and(|byte| byte == 7)
}

impl Setup {
    async fn start(servers: usize, no_etcd_tunnel: bool) -> Self {
        let (fleet, dir) = (Fleet::start(servers).await, tempfile::tempdir().unwrap());
        let machine = Arc::new(MachineInMemory::never_ready());
        let settings = Settings { once: false, no_etcd_tunnel, ..fleet.settings(dir.path(), "n1") };
        let agent = fleet.agent_on(settings, machine.clone());
        fleet.until("the wait for the Node", |world| !world.reports_of("ready", Outcome::Progress).is_empty()).await;
        machine.write_atomic(API_MANIFEST, 0o600, format!("- --secure-port={}", echo(b'a').await).as_bytes()).unwrap();
        let etcd = format!("- --listen-client-urls=https://127.0.0.1:{}", echo(b'e').await);
        machine.write_atomic("/etc/kubernetes/manifests/etcd.yaml", 0o600, etcd.as_bytes()).unwrap();
        assert!(fleet.world().tunnels.is_empty());
        fleet.change(|world| world.wants_tunnel = true);
        Self { fleet, agent, machine, _dir: dir }
    }

    /// Takes the idle call, which must be the only one, and returns it with the index of its
    /// server.
    async fn idle(&self) -> (usize, Tunnel) {
        self.fleet.until("an idle call", |world| !world.tunnels.is_empty()).await;
        let mut world = self.fleet.world();
        assert_eq!(world.tunnels.len(), 1);
        world.tunnels.remove(0)
    }

    async fn open(&self, target: TunnelTarget) -> Result<DuplexStream, OpenError> {
        let (_, mut tunnel) = self.idle().await;
        tunnel.open(target).await?;
        let (near, far) = tokio::io::duplex(64 * 1024);
        tokio::spawn(async move { tunnel.copy(far).await });
        Ok(near)
    }

    async fn open_api_server(&self) -> DuplexStream {
        let mut stream = self.open(TunnelTarget::ApiServer).await.unwrap();
        assert_eq!(stream.read_u8().await.unwrap(), b'a');
        stream
    }

    async fn refusal(&self, target: TunnelTarget) -> String {
        let Err(OpenError::Target(error)) = self.open(target).await else { panic!("{target:?} was not refused") };
        error
    }

    async fn assert_no_offer(&self) {
        sleep(QUIET).await;
        assert!(self.fleet.world().tunnels.is_empty());
    }
}

#[tokio::test]
async fn tunnel_with_a_stalled_reader_loses_no_data_and_does_not_block_other_tunnels() {
    let setup = Setup::start(1, false).await;
    let (mut reader, mut writer) = tokio::io::split(setup.open_api_server().await);
    let sent: Arc<Vec<u8>> = Arc::new((0..4_000_000_u32).flat_map(u32::to_be_bytes).collect());
    let sending = sent.clone();
    tokio::spawn(async move { writer.write_all(&sending).await.unwrap() });

    let mut etcd = setup.open(TunnelTarget::Etcd).await.unwrap();
    assert_eq!(etcd.read_u8().await.unwrap(), b'e');
    assert!(echoes(&mut etcd).await && echoes(&mut setup.open_api_server().await).await);

    let mut received = vec![0; sent.len()];
    timeout(TIMEOUT, reader.read_exact(&mut received)).await.unwrap().unwrap();
    assert!(received == *sent);
}

#[tokio::test]
async fn agent_opens_at_most_32_concurrent_tunnels() {
    let setup = Setup::start(1, false).await;
    let mut streams = Vec::new();
    for _ in 0..32 {
        streams.push(setup.open_api_server().await);
    }
    setup.assert_no_offer().await;
    streams.pop();
    streams.push(setup.open_api_server().await);
    for stream in &mut streams {
        assert!(echoes(stream).await);
    }
}

#[tokio::test]
async fn agent_explains_why_it_refuses_to_open_a_tunnel() {
    let setup = Setup::start(1, true).await;
    assert!(setup.refusal(TunnelTarget::Etcd).await.starts_with("the etcd tunnel is disabled"));
    assert!(setup.refusal(TunnelTarget::Unspecified).await.contains("does not know"));
    setup.open_api_server().await;
    setup.machine.write_atomic(API_MANIFEST, 0o600, b"- --secure-port=1").unwrap();
    assert!(setup.refusal(TunnelTarget::ApiServer).await.starts_with("kube-apiserver is not running"));

    let mut json = Vec::new();
    setup.open(TunnelTarget::EtcdReport).await.unwrap().read_to_end(&mut json).await.unwrap();
    assert_eq!(serde_json::from_slice::<EtcdReport>(&json).unwrap(), setup.machine.etcd_report().await.unwrap());
}

#[tokio::test]
async fn agent_keeps_one_idle_tunnel_open_only_while_the_server_requests_one() {
    let setup = Setup::start(1, false).await;
    for _ in 0..3 {
        drop(setup.idle().await);
    }
    let (_, mut idle) = setup.idle().await;
    setup.assert_no_offer().await;
    setup.fleet.change(|world| world.wants_tunnel = false);
    assert_eq!(timeout(TIMEOUT, idle.requested()).await.unwrap(), None);
    setup.assert_no_offer().await;
}

#[tokio::test]
async fn open_tunnel_survives_a_failover_but_closes_if_its_server_is_removed_or_the_agent_exits() {
    let setup = Setup::start(2, false).await;
    let mut first = setup.open_api_server().await;
    let (server, mut idle) = setup.idle().await;
    setup.fleet.change(|world| world.drops_streams = Some(server));
    assert_eq!(timeout(TIMEOUT, idle.requested()).await.unwrap(), None);
    assert_eq!(setup.idle().await.0, 1 - server);
    let mut second = setup.open_api_server().await;
    assert!(echoes(&mut first).await);

    setup.fleet.change(|world| world.removed_servers.push(server as u64));
    assert!(timeout(TIMEOUT, first.read_u8()).await.unwrap().is_err());
    assert!(echoes(&mut second).await);

    setup.agent.kill().await;
    assert!(timeout(TIMEOUT, second.read_u8()).await.unwrap().is_err());
}
