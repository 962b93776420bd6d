//! Tests authentication by certificates, enrolment statements and connections against misbehaving
//! clients.

use anyhow::{Context as _, Result, bail};
use muster_proto::join::v1::{Outcome as StepOutcome, Report};
use muster_tests::raw::{
    Applicant, Attached, Certified, EnrolmentOutcome, EnrolmentStream, Listener, Outcome, call, connect,
    full_error_text, rpcs, user,
};
use muster_tests::{ClusterFile, MEDIUM_TIMEOUT, Server, eventually_async};
use rcgen::{CustomExtension, DnType, ExtendedKeyUsagePurpose, KeyPair, SanType};
use tonic::Code;

/// Starts a server with the cluster `prod`: a token pool for workers and one control plane bound by
/// name.
fn prod() -> Result<Server> {
    let server = Server::bootstrap()?;
    ClusterFile::new("prod")
        .pool("cp", "control-plane", "bound", &["cp-1"])
        .pool("worker", "worker", "token", &[])
        .apply(&server)?;
    Ok(server)
}

async fn worker(server: &Server, name: &str) -> Result<(Applicant, Certified)> {
    let machine = Applicant::new(name)?;
    let certified = machine.admitted(server, &server.token(&["--cluster", "prod", "--pool", "worker"])?).await?;
    Ok((machine, certified))
}

/// Returns the gRPC status of an attempt that must have been rejected.
fn status_of<T>(attempt: Result<T>) -> Result<tonic::Status> {
    match attempt {
        Ok(_) => bail!("it was admitted"),
        Err(error) => match error.downcast::<tonic::Status>() {
            Ok(status) => Ok(status),
            Err(error) => bail!("no status: {error:#}"),
        },
    }
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn csr_that_requests_extra_names_or_rights_is_rejected_without_consuming_the_token() -> Result<()> {
    let server = prod()?;
    let token = server.token(&["--cluster", "prod", "--pool", "worker"])?;
    let machine = Applicant::new("greedy")?;
    let ca = || {
        let mut extension = CustomExtension::from_oid_content(&[2, 5, 29, 19], vec![0x30, 0x03, 0x01, 0x01, 0xff]);
        extension.set_criticality(true);
        extension
    };
    let uri = |text: &str| Ok::<_, rcgen::Error>(SanType::URI(text.try_into()?));
    let server_uri = uri("spiffe://fleet/server/1")?;
    let requests = [
        (
            "a DNS name",
            machine.request_with(|params| {
                params.subject_alt_names = vec![SanType::DnsName("a.example".try_into().unwrap())]
            })?,
        ),
        (
            "an address",
            machine
                .request_with(|params| params.subject_alt_names = vec![SanType::IpAddress([192, 0, 2, 1].into())])?,
        ),
        ("a server's identity", machine.request_with(|params| params.subject_alt_names = vec![server_uri])?),
        ("another name", machine.request_with(|params| params.distinguished_name.push(DnType::CommonName, "cp-1"))?),
        (
            "a group",
            machine
                .request_with(|params| params.distinguished_name.push(DnType::OrganizationName, "system:masters"))?,
        ),
        (
            "server authentication",
            machine.request_with(|params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth])?,
        ),
        ("a certificate authority", machine.request_with(|params| params.custom_extensions = vec![ca()])?),
        ("no request at all", b"nonsense".to_vec()),
    ];
    for (what, request) in requests {
        let mut stream = EnrolmentStream::open(&server).await?;
        let proof = machine.proof_for(&stream.challenge, request, &token)?;
        let answer = stream.prove(proof).await?;
        assert_eq!(answer.word(), "BadCertificateRequest", "{what}: {answer:?}");
    }
    // RSA keys and keys on other curves are not supported.
    let other_curve =
        Applicant { key: KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384)?, ..Applicant::new("p384")? };
    let mut stream = EnrolmentStream::open(&server).await?;
    let mut proof = machine.proof_for(&stream.challenge, other_curve.request()?, &token)?;
    proof.signature = vec![0; 96];
    assert_eq!(stream.prove(proof).await?.word(), "BadCertificateRequest");

    assert!(server.nodes()?.is_empty(), "a refused request left a node behind");
    let certified = machine.admitted(&server, &token).await?;
    assert_eq!(certified.generation, 1);
    Ok(())
}

#[tokio::test]
async fn signed_enrolment_request_is_rejected_if_it_is_replayed_or_modified() -> Result<()> {
    let server = prod()?;
    let token = server.token(&["--cluster", "prod", "--pool", "worker", "--uses", "9"])?;
    let (machine, attacker) = (Applicant::new("honest")?, Applicant::new("thief")?);

    // Signed for one stream, sent on another.
    let recorded = EnrolmentStream::open(&server).await?;
    let proof = machine.proof(&recorded.challenge, &token)?;
    let mut other = EnrolmentStream::open(&server).await?;
    assert_ne!(recorded.challenge.nonce, other.challenge.nonce);
    assert_eq!(other.prove(proof.clone()).await?.word(), "BadStatement");

    // The thief signs a statement that contains the machine's CSR.
    let mut stream = EnrolmentStream::open(&server).await?;
    let mixed = attacker.proof_for(&stream.challenge, machine.request()?, &token)?;
    assert_eq!(stream.prove(mixed).await?.word(), "BadStatement");

    // Signed for another fleet.
    let mut stream = EnrolmentStream::open(&server).await?;
    let mut challenge = stream.challenge.clone();
    challenge.fleet = "another".to_owned();
    let elsewhere = machine.proof(&challenge, &token)?;
    assert_eq!(stream.prove(elsewhere).await?.word(), "BadStatement");

    // A byte changed after signing.
    let mut stream = EnrolmentStream::open(&server).await?;
    let mut bent = machine.proof(&stream.challenge, &token)?;
    let last = bent.statement.len() - 1;
    bent.statement[last] ^= 1;
    assert_eq!(stream.prove(bent).await?.word(), "BadStatement");

    assert!(server.nodes()?.is_empty(), "one of them left a node behind");
    // The recorded proof is valid on its original stream and cannot be replayed.
    let mut recorded = recorded;
    assert!(matches!(recorded.prove(proof.clone()).await?, EnrolmentOutcome::Issued(_)));
    let mut replay = EnrolmentStream::open(&server).await?;
    assert_eq!(replay.prove(proof).await?.word(), "BadStatement");
    assert_eq!(server.nodes()?.len(), 1);
    Ok(())
}

#[tokio::test]
async fn repeated_enrolment_with_same_key_returns_same_certificate() -> Result<()> {
    let server = prod()?;
    let token = server.token(&["--cluster", "prod", "--pool", "worker"])?;
    let machine = Applicant::new("repeats")?;
    let first = machine.admitted(&server, &token).await?;
    let again = machine.admitted(&server, &token).await?;
    assert_eq!((first.chain.clone(), first.node_id.clone()), (again.chain, again.node_id));
    // The key identifies the node. The token is not needed, since this node has already consumed
    // it.
    assert_eq!(machine.admitted(&server, "").await?.chain, first.chain);
    let mut attached = Attached::open(&server, &first, &machine).await?;
    attached.instruction().await?;
    for token in [token.as_str(), ""] {
        assert_eq!(machine.admitted(&server, token).await?.chain, first.chain);
    }
    Ok(())
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn each_rpc_is_available_only_to_its_intended_callers_on_its_intended_port() -> Result<()> {
    let (server, foreign) = (prod()?, prod()?);
    let (_, node) = worker(&server, "a-node").await?;
    let (_, foreign_node) = worker(&foreign, "a-node").await?;
    let users = || user(&server);
    let callers = [
        ("nobody", None),
        ("a node", Some(node.tls())),
        ("a user", Some(users()?)),
        ("a node of another fleet", Some(foreign_node.tls())),
        ("a user of another fleet", Some(user(&foreign)?)),
    ];
    let rpcs = rpcs()?;
    assert!(rpcs.len() > 20, "{rpcs:?}");
    let mut served = 0;
    for (who, identity) in &callers {
        for listener in Listener::ALL {
            for path in &rpcs {
                let identity = identity
                    .as_ref()
                    .map(|tls| muster_trust::TlsIdentity { chain: tls.chain.clone(), key: tls.key.clone_key() });
                let outcome = match connect(&server, listener, identity).await {
                    Ok(channel) => call(channel, path).await?,
                    Err(error) => Outcome::Rejected(full_error_text(&error)),
                };
                let let_in = match listener {
                    Listener::Enrolment => true,
                    Listener::Nodes => *who == "a node",
                    Listener::Users => *who == "a user",
                };
                let home = match path.split('/').nth(1) {
                    Some("muster.enrolment.v1.EnrolmentService" | "muster.enrolment.v1.SignInService") => {
                        Some(Listener::Enrolment)
                    }
                    Some("muster.join.v1.JoinService") => Some(Listener::Nodes),
                    Some(service) if service.starts_with("muster.admin.v1.") => Some(Listener::Users),
                    // Only servers may call the peer service, and none of these callers is a
                    // server.
                    Some("muster.internal.raft.v1.PeerService") => None,
                    other => bail!("who may call {other:?}?"),
                };
                let fits = match outcome {
                    Outcome::Rejected(_) => !let_in,
                    Outcome::NotServed => let_in && Some(listener) != home,
                    Outcome::Served(_) => let_in && Some(listener) == home,
                };
                assert!(fits, "{who} at {listener:?} calls {path}: {outcome:?}");
                served += usize::from(matches!(outcome, Outcome::Served(_)));
            }
        }
    }
    // The enrolment listener requests no client certificate, so it serves all 5 callers as
    // anonymous.
    let enrolments = rpcs.iter().filter(|path| path.starts_with("/muster.enrolment.v1.")).count();
    let peers = rpcs.iter().filter(|path| path.contains("PeerService")).count();
    assert_eq!(served, rpcs.len() - peers - enrolments + callers.len() * enrolments);
    Ok(())
}

#[tokio::test]
async fn certificate_of_a_quarantined_or_removed_node_is_denied_access() -> Result<()> {
    let server = prod()?;
    let (machine, node) = worker(&server, "suspect").await?;
    let mut attached = Attached::open(&server, &node, &machine).await?;
    attached.instruction().await?;

    server.done(&["node", "lock", &node.node_id, "--reason", "under suspicion"])?;
    let held = eventually_async("a held instruction", MEDIUM_TIMEOUT, async || {
        let instruction = attached.instruction().await.map_err(|error| format!("{error:#}"))?;
        if instruction.hold { Ok(instruction) } else { Err(format!("{:?}", instruction.phase())) }
    });
    let held = held.await?;
    assert!(held.steps.iter().all(|step| step.payload.is_none()), "{held:?}");
    let status = status_of(Attached::open(&server, &node, &machine).await)?;
    assert_eq!(status.code(), Code::PermissionDenied, "{status:?}");
    assert!(status.message().contains("under suspicion"), "{status:?}");
    let renewal = node.renew(&server, &Applicant::new("next")?).await?;
    assert_eq!(renewal.err().map(|status| status.code()), Some(Code::PermissionDenied));

    server.done(&["node", "unlock", &node.node_id])?;
    let mut attached = Attached::open(&server, &node, &machine).await?;
    attached.instruction().await?;
    server.done(&["node", "remove", &node.node_id, "--yes"])?;
    let status = attached.end().await?;
    assert_eq!(status.code(), Code::PermissionDenied, "{status:?}");
    let status = status_of(Attached::open(&server, &node, &machine).await)?;
    assert_eq!(status.code(), Code::PermissionDenied, "{status:?}");
    let renewal = node.renew(&server, &Applicant::new("next")?).await?;
    assert_eq!(renewal.err().map(|status| status.code()), Some(Code::PermissionDenied));
    Ok(())
}

#[tokio::test]
async fn node_cannot_report_join_steps_for_another_node() -> Result<()> {
    let server = Server::bootstrap()?;
    let lines = ClusterFile::new("prod")
        .pool("cp", "control-plane", "bound", &["cp-1"])
        .pool("worker", "worker", "token", &[])
        .apply(&server)?;
    let bound = lines[0].line.split_whitespace().nth(1).context("no token in the command")?;
    let (control_plane, worker_machine) = (Applicant::new("cp-1")?, Applicant::new("meddler")?);
    let cp = control_plane.admitted(&server, bound).await?;
    let meddler = worker_machine.admitted(&server, &server.token(&["--cluster", "prod", "--pool", "worker"])?).await?;
    let mut cp_stream = Attached::open(&server, &cp, &control_plane).await?;
    let opened = eventually_async("an open init step", MEDIUM_TIMEOUT, async || {
        let instruction = cp_stream.instruction().await.map_err(|error| format!("{error:#}"))?;
        let open = instruction.steps.iter().find(|step| step.id == "init" && step.open);
        open.map(|_| instruction.attempt).ok_or_else(|| format!("{:?}", instruction.phase()))
    });
    let attempt = opened.await?;
    let report = |sequence| Report {
        sequence,
        attempt,
        step: "init".to_owned(),
        outcome: StepOutcome::Succeeded.into(),
        ..Report::default()
    };
    let mut stream = Attached::open(&server, &meddler, &worker_machine).await?;
    // The report is acknowledged, because a retry would have the same result, but it has no effect.
    stream.report(report(1)).await?;
    let initialised = || -> Result<bool> {
        let list = server.json(&["get", "clusters"])?;
        Ok(list["items"][0]["initialised"].as_bool().unwrap_or_default())
    };
    assert!(!initialised()?, "a worker's report initialised the cluster");
    // The same report from the right node takes effect.
    cp_stream.report(report(1)).await?;
    assert!(initialised()?);
    Ok(())
}
