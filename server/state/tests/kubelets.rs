//! Tests of CSRs from joined kubelets: client certificate renewals and serving certificates.

use muster_state::{
    command::{ApproveNode, LockNode, MintBootstrapToken, RemoveNode},
    csr::{CLIENT_SIGNER, CsrClaim, CsrContent, CsrDecision, SERVING_SIGNER},
    record::{Purpose, Role},
};

use crate::{
    linking::{attacks, decide_csr, is_denied, mk_joining, node_name, set},
    world::{HOUR_MS, name, secret},
};

/// Returns the renewal CSR that the kubelet of node `user` submits for node `subject`.
pub(crate) fn claim(user: &str, subject: &str) -> CsrClaim {
    CsrClaim {
        signer: CLIENT_SIGNER.into(),
        user: format!("system:node:{user}"),
        groups: set(&["system:nodes", "system:authenticated"]),
        usages: set(&["digital signature", "client auth"]),
        content: Some(CsrContent {
            common_names: vec![format!("system:node:{subject}")],
            organizations: vec!["system:nodes".into()],
            ..CsrContent::default()
        }),
        node_is_ready: false,
    }
}

/// A removed node's kubelet has a certificate that is valid for a year, and could otherwise renew
/// it forever.
#[test]
fn kubelet_certificate_renewal_for_a_removed_node_is_denied_until_a_join_token_is_issued_for_its_name() {
    let (mut world, id, _) = mk_joining();
    let own = node_name(&world, &id);
    world.done(RemoveNode { node: id, reason: "scrapped".into(), force: false });
    let CsrDecision::Deny(why) = decide_csr(&mut world, "r1", &claim(&own, &own)) else { panic!("it was renewed") };
    assert!(why.to_string().contains("scrapped"), "{why}");
    let purpose = Purpose::NamedJoinCommand(Role::Worker, name(&own));
    world.done(MintBootstrapToken {
        id: "line".into(),
        cluster: "c1".into(),
        purpose,
        secret: secret(9),
        ttl_ms: HOUR_MS,
    });
    assert_eq!(decide_csr(&mut world, "r2", &claim(&own, &own)), CsrDecision::Approve);
}

/// Muster must approve renewals, because the cluster's auto-approval of renewals is removed
/// together with that of initial CSRs.
#[test]
fn kubelet_renews_only_its_own_client_certificate() {
    let (mut world, id, _) = mk_joining();
    let own = node_name(&world, &id);
    assert_eq!(decide_csr(&mut world, "r1", &claim(&own, &own)), CsrDecision::Approve);
    assert_eq!(
        decide_csr(&mut world, "r2", &claim("by-a-line", "by-a-line")),
        CsrDecision::Approve,
        "it gets no more than it has"
    );
    for (user, subject) in [(own.as_str(), "cp1"), ("cp1", own.as_str()), (own.as_str(), "by-a-line")] {
        assert!(is_denied(&decide_csr(&mut world, "r3", &claim(user, subject))), "{user} for {subject}");
    }
    for (what, more) in attacks(&claim(&own, &own)) {
        assert_ne!(decide_csr(&mut world, "r4", &more), CsrDecision::Approve, "{what}");
    }
    world.done(LockNode { node: id, reason: String::new() });
    assert!(is_denied(&decide_csr(&mut world, "r5", &claim(&own, &own))));
}

#[test]
fn serving_csr_may_contain_only_the_name_and_declared_address_of_its_node() {
    let (mut world, _, _) = mk_joining();
    let node = world.pending(4);
    world.done(ApproveNode { pool: Some("workers".into()), name: Some(name("w-listed")), ..world.approval(&node) });
    let cluster = world.state.clusters.get_mut(&"c1".into()).unwrap();
    cluster.spec.kubernetes.endpoint = "192.0.2.1:6443".into();
    cluster.spec.pools[1].nodes[0].address = "192.0.2.7".into();
    let claim = |dns: &[&str], addresses: &[&str]| CsrClaim {
        signer: SERVING_SIGNER.into(),
        user: "system:node:w-listed".into(),
        groups: set(&["system:nodes", "system:authenticated"]),
        usages: set(&["digital signature", "server auth"]),
        content: Some(CsrContent {
            common_names: vec!["system:node:w-listed".into()],
            organizations: vec!["system:nodes".into()],
            dns_names: dns.iter().map(|text| (*text).to_owned()).collect(),
            addresses: addresses.iter().map(|text| (*text).to_owned()).collect(),
            others: Vec::new(),
        }),
        node_is_ready: false,
    };
    assert_eq!(decide_csr(&mut world, "s1", &claim(&["w-listed"], &["192.0.2.7"])), CsrDecision::Approve);
    assert_eq!(decide_csr(&mut world, "s2", &claim(&["w-listed"], &[])), CsrDecision::Approve);
    for bad in
        [claim(&["cp1"], &[]), claim(&["w-listed"], &["192.0.2.1"]), claim(&[], &[]), claim(&["kubernetes"], &[])]
    {
        assert!(is_denied(&decide_csr(&mut world, "s3", &bad)), "{bad:?}");
    }
    assert!(matches!(decide_csr(&mut world, "s4", &claim(&["w-listed"], &["198.51.100.9"])), CsrDecision::Wait(_)));
    let forged = CsrClaim { user: "system:node:cp1".into(), ..claim(&["w-listed"], &[]) };
    assert!(is_denied(&decide_csr(&mut world, "s5", &forged)));
    for uid in 0..20 {
        decide_csr(&mut world, &format!("again-{uid}"), &claim(&["w-listed"], &[]));
    }
    assert!(world.state.nodes.values().all(|node| node.requests.len() <= 4));
}

#[test]
fn worker_cannot_use_an_api_server_dns_name_as_its_node_name_or_in_a_certificate() {
    let (mut world, id, _) = mk_joining();
    let own = node_name(&world, &id);
    let mut serving = CsrClaim {
        signer: SERVING_SIGNER.into(),
        usages: set(&["digital signature", "server auth"]),
        ..claim(&own, &own)
    };
    serving.content.as_mut().unwrap().dns_names = vec![own.clone()];
    assert_eq!(decide_csr(&mut world, "r1", &serving), CsrDecision::Approve);
    let spec = &mut world.state.clusters.get_mut(&"c1".into()).unwrap().spec;
    spec.kubeadm.cluster = serde_json::json!({ "apiServer": { "certSANs": [own, "api.example"] } });
    let endpoint = spec.endpoint_host().to_owned();
    assert!(is_denied(&decide_csr(&mut world, "r2", &serving)));

    let node = world.pending(4);
    for taken in [endpoint.as_str(), "api.example", "kubernetes.default.svc"] {
        let approval = ApproveNode { pool: Some("workers".into()), name: Some(name(taken)), ..world.approval(&node) };
        let purpose = Purpose::NamedJoinCommand(Role::Worker, name(taken));
        let line =
            MintBootstrapToken { id: "line".into(), cluster: "c1".into(), purpose, secret: secret(9), ttl_ms: HOUR_MS };
        let token = crate::world::token("named", "c1", "workers", Some(taken), 1);
        for refusal in [world.apply(approval).err(), world.apply(line).err(), world.apply(token).err()] {
            assert!(refusal.unwrap().to_string().contains("a name of the API server"), "{taken}");
        }
    }
    world.control_plane(5, "api.example");
}
