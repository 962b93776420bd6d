//! Tests for switching a node to another control plane endpoint.

use muster_model::configuration::{CHANGE_PATH, ConfigurationChange, NodeConfiguration};
use serde_json::json;
use zeroize::Zeroizing;

use super::configuration_changes::{report, take_signals};
use super::*;
use crate::instruction::JobKind::UpdateKubeconfigs;
use crate::instruction::PayloadFile;

/// The address of the scripted machine's own API server.
const OWN: &str = "192.0.2.11:6443";
pub(super) const FORMER: &str = "old.site.example:6443";
const NEXT: &str = "192.0.2.100:6443";

/// Creates a node whose kubeconfigs, given by their names without `.conf`, have these servers.
pub(super) fn mk_node(servers: &[(&str, &str)]) -> Arc<Scripted> {
    let (host, _) = mk_machine(servers.len() > 1);
    for (name, server) in servers {
        let text = format!(
            "clusters:\n- cluster:\n    server: https://{server}\n  name: a\n\
             contexts: [{{ name: a, context: {{ cluster: a }} }}]\ncurrent-context: a\n"
        );
        host.world().write(&format!("/etc/kubernetes/{name}.conf"), &text);
    }
    host
}

fn server(host: &Scripted, name: &str) -> String {
    api::server_address(host, &format!("/etc/kubernetes/{name}.conf")).unwrap()
}

/// Runs a job of the generation that replaces the endpoint `former` with [`NEXT`].
pub(super) async fn switch(host: &Arc<Scripted>, kind: JobKind, former: &str) -> Result<(), Failure> {
    let node = NodeConfiguration { endpoint: NEXT.to_owned(), ..NodeConfiguration::default() };
    let change = ConfigurationChange { node, former_endpoints: [former.to_owned()].into(), ..Default::default() };
    let content = Zeroizing::new(json!(change).to_string().into_bytes());
    let file = PayloadFile { path: CHANGE_PATH.to_owned(), mode: 0o600, content, transient: true };
    let target = Target { generation: 3, control_plane: host.exists(api::ADMIN), ..Target::default() };
    Box::pin(execute_with(host, kind, &target, Payload { files: vec![file], ..Payload::default() })).await
}

#[tokio::test(start_paused = true)]
async fn worker_switches_its_kubelet_once_even_if_the_former_endpoint_is_gone() {
    let host = mk_node(&[("kubelet", FORMER)]);
    host.world().dead_endpoint = Some(FORMER);
    switch(&host, PrepareUpdate, FORMER).await.unwrap();
    assert_eq!(report(&host).await.api_endpoints, [FORMER]);
    assert!(take_signals(&host).is_empty());
    for expected in [&["systemctl stop kubelet"][..], &[]] {
        switch(&host, UpdateKubeconfigs, FORMER).await.unwrap();
        assert_eq!(take_signals(&host), expected);
        assert_eq!(report(&host).await.api_endpoints, [NEXT]);
    }
}

#[tokio::test(start_paused = true)]
async fn switch_fails_if_the_kubelet_stops_renewing_its_lease() {
    let host = mk_node(&[("kubelet", FORMER)]);
    host.world().is_kubelet_cut_off = true;
    let failure = switch(&host, UpdateKubeconfigs, FORMER).await.unwrap_err();
    assert!(failure.message.contains("does not renew its Lease"), "{failure:?}");
}

#[tokio::test(start_paused = true)]
async fn node_does_not_switch_to_an_endpoint_that_does_not_answer() {
    let host = mk_node(&[("kubelet", FORMER)]);
    host.world().dead_endpoint = Some(NEXT);
    for kind in [PrepareUpdate, UpdateKubeconfigs] {
        let failure = switch(&host, kind, FORMER).await.unwrap_err();
        assert!(failure.message.contains(&format!("{NEXT} does not lead to this cluster")), "{failure:?}");
        assert_eq!((server(&host, "kubelet").as_str(), take_signals(&host).len()), (FORMER, 0));
    }
    assert!(!host.world().files.keys().any(|path| path.starts_with(render::WORK)));
}

#[tokio::test(start_paused = true)]
async fn components_keep_their_own_api_server_even_if_its_address_was_the_endpoint() {
    let names = ["admin", "super-admin", "kubelet", "controller-manager", "scheduler"];
    let host = mk_node(&names.map(|name| (name, OWN)));
    switch(&host, UpdateKubeconfigs, OWN).await.unwrap();
    assert_eq!(names.map(|name| server(&host, name)), [NEXT, NEXT, OWN, OWN, OWN]);
    assert!(take_signals(&host).is_empty());
    assert_eq!(report(&host).await.api_endpoints, [NEXT]);
}

#[tokio::test(start_paused = true)]
async fn only_static_pods_that_name_the_former_endpoint_restart() {
    let proxy = "127.0.0.1:7443";
    let host = mk_node(&[("admin", FORMER), ("kubelet", proxy), ("controller-manager", OWN), ("scheduler", FORMER)]);
    switch(&host, UpdateKubeconfigs, FORMER).await.unwrap();
    assert_eq!(["admin", "kubelet", "scheduler"].map(|name| server(&host, name)), [NEXT, proxy, NEXT]);
    assert_eq!(take_signals(&host), ["systemctl stop kubelet", "TERM kube-scheduler"]);
}

#[tokio::test(start_paused = true)]
async fn requested_kubelet_restart_succeeds_only_if_the_kubelet_renews_its_lease() {
    for is_cut_off in [false, true] {
        let host = mk_node(&[("kubelet", FORMER)]);
        host.world().is_kubelet_cut_off = is_cut_off;
        let kubeadm = Kubeadm::new(host.clone());
        let outcome = execute_argument(&kubeadm, JobKind::RestartKubelet, JobArgument::None, Payload::default()).await;
        assert_eq!(calls(&host, &["systemctl restart"]), ["systemctl restart kubelet"]);
        assert_eq!(outcome.is_err_and(|failure| failure.message.contains("does not renew")), is_cut_off);
    }
}

#[tokio::test(start_paused = true)]
async fn kubelet_restart_waits_for_the_pods_that_were_ready_but_not_for_ever() {
    for (from, until, expected) in [(8, 30, 30..33), (0, 999, 0..3), (8, 999, 120..125)] {
        let (host, start) = (mk_node(&[("kubelet", FORMER)]), tokio::time::Instant::now());
        let at = |seconds| start + std::time::Duration::from_secs(seconds);
        host.world().pod_unready = Some(at(from)..at(until));
        let kubeadm = Kubeadm::new(host);
        execute_argument(&kubeadm, JobKind::RestartKubelet, JobArgument::None, Payload::default()).await.unwrap();
        assert!(expected.contains(&start.elapsed().as_secs()), "{:?}", start.elapsed());
    }
}
