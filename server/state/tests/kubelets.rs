//! Tests of CSRs from joined kubelets: client certificate renewals and serving certificates.

use muster_state::{
    NodeId,
    command::{ApproveNode, Enrol, LockNode, MintBootstrapToken, RemoveNode},
    csr::{CLIENT_SIGNER, CsrClaim, CsrContent, CsrDecision, SERVING_SIGNER},
    facts::Facts,
    record::{Purpose, Role},
    testing::mk_hello,
};

use crate::{
    linking::{attacks, decide_csr, is_denied, mk_joining, node_name, set},
    world::{HOUR_MS, World, enrol, facts, name, secret},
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

/// Returns the facts of a machine that reports `addresses`.
fn facts_with(machine: u8, addresses: &[&str]) -> Facts {
    Facts { addresses: addresses.iter().map(|it| (*it).to_owned()).collect(), ..facts(machine) }
}

/// Approves a machine that reports `addresses` as the node `NAME` of `pool`.
fn approve_with(world: &mut World, machine: u8, (pool, node_name): (&str, &str), addresses: &[&str]) -> NodeId {
    let node = world.done(Enrol { facts: facts_with(machine, addresses), ..enrol(machine, None) }).node;
    world.done(ApproveNode { pool: Some(pool.into()), name: Some(name(node_name)), ..world.approval(&node) });
    node
}

/// Returns the decision on the serving CSR of the node `own` for one address.
fn judge_address(world: &World, own: &str, address: &str) -> CsrDecision {
    let usages = set(&["digital signature", "server auth"]);
    let mut serving = CsrClaim { signer: SERVING_SIGNER.into(), usages, ..claim(own, own) };
    serving.content.as_mut().unwrap().addresses = vec![address.to_owned()];
    world.state.judge_csr(&"c1".into(), "uid", &serving)
}

#[test]
fn serving_csr_may_contain_an_address_that_only_its_node_has_had_since_its_approval() {
    let mut world = World::with_approval();
    let first = approve_with(&mut world, 4, ("workers", "a"), &["192.0.2.4", "2001:db8::4", "172.17.0.1"]);
    let second = approve_with(&mut world, 5, ("workers", "b"), &["192.0.2.5", "172.17.0.1"]);
    let waits = |world: &World, own, address| matches!(judge_address(world, own, address), CsrDecision::Wait(_));
    for address in ["192.0.2.4", "2001:db8::4"] {
        assert_eq!(judge_address(&world, "a", address), CsrDecision::Approve);
    }
    assert!(waits(&world, "a", "172.17.0.1") && waits(&world, "a", "192.0.2.5"));

    world.done(mk_hello(&first, facts_with(4, &["192.0.2.4", "192.0.2.99"]), None));
    assert!(waits(&world, "a", "192.0.2.99"), "it was reported after the approval");
    world.done(mk_hello(&second, facts_with(5, &["192.0.2.4"]), None));
    assert!(waits(&world, "a", "192.0.2.4") && waits(&world, "b", "192.0.2.4"), "both may have it");
}

#[test]
fn only_the_control_plane_that_had_an_address_of_the_api_server_gets_a_serving_certificate_for_it() {
    let mut world = World::with_approval();
    let spec = &mut world.state.clusters.get_mut(&"c1".into()).unwrap().spec;
    spec.kubernetes.endpoint = "192.0.2.1:6443".into();
    spec.kubeadm.cluster = serde_json::json!({ "apiServer": { "certSANs": ["198.51.100.1"] } });
    approve_with(&mut world, 1, ("control", "first"), &["192.0.2.1"]);
    approve_with(&mut world, 2, ("control", "second"), &["192.0.2.2"]);
    assert_eq!(judge_address(&world, "first", "192.0.2.1"), CsrDecision::Approve);
    assert!(is_denied(&judge_address(&world, "second", "192.0.2.1")));

    let claimed = ["192.0.2.1", "::ffff:192.0.2.1", "198.51.100.1", "192.0.2.2", "10.96.0.1", "127.0.0.1", "::1"];
    approve_with(&mut world, 4, ("workers", "a"), &claimed);
    for address in claimed {
        assert_ne!(judge_address(&world, "a", address), CsrDecision::Approve, "{address}");
    }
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
