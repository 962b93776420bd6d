//! Tests the etcd client against a real etcd.

pub(in crate::kubernetes) mod members;

use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};

use http_body_util::{BodyExt as _, Full};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto::Builder,
    service::TowerToHyperService,
};
use muster_proto::etcd::{Member, MemberListResponse, ResponseHeader, StatusResponse};
use muster_secrets::pki::{ClientTerms, ClusterPki, KeyAlgorithm, PkiFile, file, issue_for_link};
use muster_state::{etcd::check_removal, limits, record::WatchedMember};
use muster_trust::TlsIdentity;
use prost::Message as _;
use tokio::net::TcpListener;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use self::members::Etcd;
use super::{
    Observed,
    client::{self, EtcdError},
    watched,
};
use crate::{
    clock::now_ms,
    kubernetes::{
        route::{Destination, Dialer, Target},
        tests::fake_api_server,
        transport,
    },
};

fn dialer(ca: &str, identity: TlsIdentity) -> Dialer {
    let tls = transport::tls(ca, Some(identity), &[muster_trust::ALPN_H2]).unwrap();
    Dialer { tls: TlsConnector::from(Arc::new(tls)), server: None }
}

/// The production etcd client with a fixed list of seeds.
struct Client {
    inner: client::Client,
    seeds: Vec<Destination>,
}

impl Client {
    fn new(seeds: Vec<Target>, ca: &str, identity: TlsIdentity) -> Self {
        let inner = client::Client::new(dialer(ca, identity));
        Self { inner, seeds: seeds.into_iter().map(Destination::at).collect() }
    }

    /// Returns the members, or an error if etcd has no quorum.
    async fn list_members(&mut self) -> Result<Vec<WatchedMember>, String> {
        match Box::pin(self.inner.observe(&self.seeds)).await {
            Ok(report) if report.has_quorum => Ok(report.members.into_iter().map(watched).collect()),
            other => Err(other.map_or_else(Observed::Failed, Observed::Report).problem()),
        }
    }

    async fn remove(&self, id: &str) -> Result<(), EtcdError> {
        self.inner.remove(id).await
    }
}

fn mk_pki() -> ClusterPki {
    ClusterPki::generate(KeyAlgorithm::EcdsaP256, now_ms()).unwrap()
}

/// Returns `(name, voter, healthy)` for each member, sorted by name.
fn member_summary(members: &[WatchedMember]) -> Vec<(&str, bool, bool)> {
    let mut reported: Vec<_> =
        members.iter().map(|one| (one.member.name.as_str(), one.is_voter(), one.healthy)).collect();
    reported.sort_unstable();
    reported
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs etcd"]
async fn client_lists_members_and_removes_unstarted_learner() {
    let mut etcd = Etcd::start(mk_pki(), 3).await;
    let mut client = etcd.client(&[1, 2, 3]);
    let id = etcd.add(4, true).await;
    let seen = client.list_members().await.unwrap();
    assert_eq!(
        member_summary(&seen),
        [("", false, false), ("cp1", true, true), ("cp2", true, true), ("cp3", true, true)]
    );
    let learner = seen.iter().find(|one| one.member.id == id).unwrap();
    assert!(learner.is_unstarted_learner() && learner.member.peer_urls == [etcd.peer_url(4)], "{learner:?}");
    client.remove(&id).await.unwrap();
    assert_eq!(client.list_members().await.unwrap().len(), 3);
    client.remove(&id).await.expect("removal is idempotent");

    etcd.kill(3);
    let seen = client.list_members().await.unwrap();
    assert_eq!(member_summary(&seen), [("cp1", true, true), ("cp2", true, true), ("cp3", true, false)]);
    let named = |name: &str| seen.iter().find(|one| one.member.name == name).unwrap().member.id.clone();
    assert!(check_removal(&seen, &named("cp1")).is_err(), "one of the two that are left");
    client.remove(&named("cp1")).await.expect_err("etcd also rejects the removal");
    assert_eq!(client.list_members().await.unwrap().len(), 3);
    check_removal(&seen, &named("cp3")).unwrap();
    client.remove(&named("cp3")).await.unwrap();
    assert_eq!(member_summary(&client.list_members().await.unwrap()), [("cp1", true, true), ("cp2", true, true)]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs etcd"]
async fn client_skips_unresponsive_etcd_members_but_fails_if_quorum_is_lost() {
    let mut etcd = Etcd::start(mk_pki(), 3).await;
    let silent = TcpListener::bind(format!("{}:0", etcd.address(9))).await.unwrap();
    let silent = Target { host: etcd.address(9), port: silent.local_addr().unwrap().port() };
    let dead = Target { host: etcd.address(10), port: 2379 };
    let mut client = etcd.client_of(vec![dead, silent, etcd.target(1), etcd.target(2)]);
    let started = Instant::now();
    assert_eq!(client.list_members().await.unwrap().len(), 3);
    assert!(started.elapsed() < Duration::from_secs(9), "{:?}", started.elapsed());

    // Freeze the member that responded last while its connection is open.
    etcd.freeze(1, true);
    let started = Instant::now();
    let seen = loop {
        match client.list_members().await {
            Ok(seen) => break seen,
            Err(err) if started.elapsed() > Duration::from_secs(60) => panic!("{err}"),
            // A leader election is in progress.
            Err(_) => {}
        }
    };
    assert_eq!(member_summary(&seen), [("cp1", true, false), ("cp2", true, true), ("cp3", true, true)]);
    etcd.kill(3);
    let err = client.list_members().await.unwrap_err();
    assert_eq!(err, "quorum unavailable");
    assert!(matches!(client.remove(&seen[0].member.id).await, Err(EtcdError::Unreachable(_))));
    etcd.freeze(1, false);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs etcd"]
async fn certificates_from_another_ca_are_rejected() {
    let etcd = Etcd::start(mk_pki(), 1).await;
    let other = mk_pki();
    let text = |pki: &ClusterPki, name| pki.files.get(name).map(PkiFile::expose).unwrap().to_owned();
    let identity = |pki: &ClusterPki, crt, key| {
        let terms = ClientTerms { user: "muster:server:1", group: "muster:controller" };
        issue_for_link(&text(pki, crt), text(pki, key).as_bytes(), terms, now_ms()).unwrap()
    };
    let (crt, key) = (file::ETCD_CA_CRT, file::ETCD_CA_KEY);
    let mut wrong_anchor = Client::new(vec![etcd.target(1)], &text(&other, crt), identity(&etcd.pki, crt, key));
    let err = wrong_anchor.list_members().await.unwrap_err();
    assert!(err.contains("certificate"), "{err}");
    let untrusted = identity(&other, crt, key);
    let mut wrong_identity = Client::new(vec![etcd.target(1)], &text(&etcd.pki, crt), untrusted);
    wrong_identity.list_members().await.unwrap_err();
    // The cluster CA is different from the etcd CA.
    let of_cluster = identity(&etcd.pki, file::CA_CRT, file::CA_KEY);
    Client::new(vec![etcd.target(1)], &text(&etcd.pki, crt), of_cluster).list_members().await.unwrap_err();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs etcd"]
async fn etcd_scan_visits_each_key_once_despite_oversized_pages_and_skipped_key_prefixes() {
    let mut etcd = Etcd::start(mk_pki(), 1).await;
    etcd.put((0..600).map(|number| format!("/registry/pods/{number:03}")), b"pod").await;
    etcd.put((0..10).map(|number| format!("/registry/secrets/{number}")), &vec![0; 1 << 20]).await;
    etcd.put(["/registry/podtemplates/t", "/registry2/secrets/other"].map(str::to_owned), b"x").await;
    let mut client = etcd.client(&[1]);
    client.list_members().await.unwrap();
    let mut seen: Vec<String> = Vec::new();
    let scan = client.inner.scan("/registry/", |path, _| {
        seen.push(path.to_owned());
        path.starts_with("pods/").then(|| "pods".to_owned())
    });
    scan.await.unwrap();
    let (pods, others): (Vec<String>, Vec<String>) = seen.into_iter().partition(|path| path.starts_with("pods/"));
    let secrets = (0..10).map(|number| format!("secrets/{number}"));
    assert_eq!(others, std::iter::once("podtemplates/t".to_owned()).chain(secrets).collect::<Vec<_>>());
    assert!(pods.len() < 600);

    etcd.kill(1);
    client.inner.scan("/registry/", |_, _| None).await.unwrap_err();
}

fn mk_status(member_id: u64, leader: u64, errors: &[&str]) -> StatusResponse {
    StatusResponse {
        header: Some(ResponseHeader { member_id, ..ResponseHeader::default() }),
        version: "3.6.5".into(),
        leader,
        errors: errors.iter().map(|text| (*text).to_owned()).collect(),
        ..StatusResponse::default()
    }
}

#[test]
fn etcd_member_is_healthy_only_if_it_responds_with_the_expected_id_and_has_a_leader() {
    let report = |id, status: StatusResponse| Member { id, ..Member::default() }.into_report(Some(&status));
    let healthy = watched(report(26, mk_status(26, 1, &[])));
    assert!(healthy.healthy && healthy.member.id == "1a" && healthy.version == "3.6.5", "{healthy:?}");
    assert_eq!(report(7, mk_status(8, 1, &[])).status, None, "another member answers there");
    assert_eq!(report(0, StatusResponse::default()).status, None, "no header");
    assert!(!watched(report(7, mk_status(7, 0, &[]))).healthy);
    let errors = ["etcdserver: no leader", "memberID:7 alarm:NOSPACE "];
    assert_eq!(report(7, mk_status(7, 1, &errors)).status.unwrap().alarms, ["NOSPACE"]);
}

/// Builds the gRPC response of an etcd with too many members, all located at `url`.
fn oversized_response(path: &str, url: &str) -> http::Response<axum::body::Body> {
    let member = |id| Member { id, client_ur_ls: vec![url.to_owned()], ..Member::default() };
    let members = (1..).take(limits::ETCD_MEMBERS_MAX + 1).map(member).collect();
    let list = MemberListResponse { members, ..MemberListResponse::default() };
    let message = if path.ends_with("/Status") { mk_status(1, 1, &[]).encode_to_vec() } else { list.encode_to_vec() };
    let frame = [&[0][..], &u32::try_from(message.len()).unwrap().to_be_bytes(), &message].concat();
    let trailers = http::HeaderMap::from_iter([(http::HeaderName::from_static("grpc-status"), 0.into())]);
    let body = Full::<axum::body::Bytes>::from(frame).with_trailers(std::future::ready(Some(Ok(trailers))));
    http::Response::new(axum::body::Body::new(body))
}

#[tokio::test]
async fn oversized_member_list_is_rejected_without_connecting_to_the_listed_members() {
    let (pki, members) = (mk_pki(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let target = Target { host: "127.0.0.1".into(), port: listener.local_addr().unwrap().port() };
    let url = format!("https://{}", members.local_addr().unwrap());
    let acceptor = TlsAcceptor::from(Arc::new(fake_api_server::tls(&pki)));
    let crowded = tower::service_fn(move |request: http::Request<_>| {
        std::future::ready(Ok::<_, Infallible>(oversized_response(request.uri().path(), &url)))
    });
    tokio::spawn(async move {
        let stream = acceptor.accept(listener.accept().await.unwrap().0).await.unwrap();
        let served = Builder::new(TokioExecutor::new());
        let _ = served.serve_connection(TokioIo::new(stream), TowerToHyperService::new(crowded)).await;
    });
    let text = |name| pki.files.get(name).map(PkiFile::expose).unwrap();
    let terms = ClientTerms { user: "muster:server:1", group: "muster:controller" };
    let identity = issue_for_link(text(file::CA_CRT), text(file::CA_KEY).as_bytes(), terms, now_ms()).unwrap();
    let mut client = Client::new(vec![target], text(file::CA_CRT), identity);
    tokio::select! {
        seen = client.list_members() => {
            let why = seen.unwrap_err();
            assert!(why.contains("lists 65 members, more than 64"), "{why}");
        }
        _ = members.accept() => panic!("a member was dialled"),
    }
}
