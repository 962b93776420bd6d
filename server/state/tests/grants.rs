//! Tests of the authors and the audit records of settings that give lasting access.

use muster_model::{ClusterSpec, configuration::Settings};
use muster_state::{
    Command, CommandEnvelope, Reason, Refusal, Request,
    command::{AddArtifact, AddUser, DeleteIssuer, RevokeUser, SetIssuer, Sweep, UpdateCluster},
    limits,
    record::{AccessRule, Generation, UserRole, UserScope},
    users::grants::Grant,
};
use serde_json::json;

use crate::oidc::{issuer, sign_in};
use crate::world::{self, World, cluster, digest};

/// Returns a world with the administrators ann, bob and eve.
fn with_users() -> World {
    let mut world = World::new();
    for (name, key) in [("ann", 11), ("bob", 12), ("eve", 13)] {
        world.done(AddUser::new(name.into(), digest(key), UserRole::Admin));
    }
    world
}

fn by(world: &mut World, user: &str, command: impl Into<Command>) {
    let (caller, id) = (format!("spiffe://f/user/{user}"), world.state.audit.last.to_string());
    let request = Some(Request { caller, id, digest: digest(0), scope: UserScope::Fleet });
    world.command(CommandEnvelope { request, command: command.into() }).reply.unwrap();
}

fn settings(grants: Vec<(Grant, String)>) -> Vec<String> {
    let setting = |(grant, _)| match grant {
        Grant::Setting { id, description, .. } => Some(format!("{} {description}", id.kind)),
        _ => None,
    };
    grants.into_iter().filter_map(setting).collect()
}

fn settings_of(world: &World, user: &str) -> Vec<String> {
    settings(world.state.grants_of(user, "bob", world.now_ms))
}

fn audited(world: &World) -> Vec<String> {
    let records = world.state.audit.latest.iter().filter(|record| record.action == "GrantAccess");
    records.map(|record| record.what.to_string()).collect()
}

fn rule(group: &str) -> AccessRule {
    AccessRule { claims: [("groups".into(), group.into())].into(), role: UserRole::Admin, scope: UserScope::Fleet }
}

fn with_rules(rules: impl IntoIterator<Item = AccessRule>) -> SetIssuer {
    let mut command = SetIssuer { client_secret: None, ..issuer() };
    command.spec.rules = rules.into_iter().collect();
    command
}

fn revoke_eve() -> RevokeUser {
    RevokeUser { name: "eve".into(), with_all_but: Some("bob".into()) }
}

fn with_host(host: serde_json::Value) -> ClusterSpec {
    ClusterSpec { host: serde_json::from_value(host).unwrap(), ..world::spec("c1") }
}

/// Returns an update to `spec`, in which every file has the content `hash`.
fn update(world: &World, spec: ClusterSpec, hash: u64) -> UpdateCluster {
    let desired = cluster(world).configuration.desired();
    let settings = Settings::from_spec(&spec, |_| hash);
    let generation = Generation { number: desired.number + 1, settings, started: false, ..desired.clone() };
    UpdateCluster { generations: vec![generation], ..UpdateCluster::new("c1".into(), cluster(world).revision, spec) }
}

fn apply_by(world: &mut World, user: &str, spec: ClusterSpec, hash: u64) {
    let command = update(world, spec, hash);
    by(world, user, command);
}

#[test]
fn revocation_disables_only_the_users_rules_and_refuses_a_sign_in_that_was_under_way() {
    let mut world = with_users();
    by(&mut world, "ann", with_rules([rule("ops")]));
    by(&mut world, "eve", with_rules([rule("ops"), rule("eves")]));
    by(&mut world, "ann", with_rules([rule("dev"), rule("ops"), rule("eves")]));
    assert_eq!(settings_of(&world, "eve"), ["issuer-rule corp: Admin for groups=eves"]);
    world.done(sign_in(&world, "eve", 1));
    let late = sign_in(&world, "eve", 2);

    world.done(revoke_eve());
    let issuer = &world.state.issuers["corp"];
    assert_eq!((&issuer.spec.rules, &issuer.disabled_rules), (&vec![rule("dev"), rule("ops")], &vec![rule("eves")]));
    assert_eq!(world.state.role_of_user("oidc.1", &digest(1)), None);
    assert!(world.apply(late).unwrap_err().to_string().contains("was changed during the sign-in"));
    world.done(DeleteIssuer { name: "corp".into() });
    let warnings = world.state.events.iter().filter(|event| event.warning && event.reason == Reason::IssuerChanged);
    assert_eq!(warnings.count(), 5);
}

#[test]
fn issuer_whose_ca_the_user_replaced_loses_all_rules_even_after_a_later_change() {
    let (mut world, mut changed) = (with_users(), with_rules([rule("ops")]));
    by(&mut world, "ann", changed.clone());
    changed.spec.certificate_authority = Some("PEM".into());
    by(&mut world, "eve", changed.clone());
    changed.spec.scopes = vec!["groups".into()];
    by(&mut world, "ann", changed);
    world.done(revoke_eve());
    assert_eq!(world.state.issuers["corp"].spec.rules, []);
}

#[test]
fn setting_keeps_its_author_after_the_sign_in_is_deleted() {
    let mut world = with_users();
    by(&mut world, "eve", issuer());
    world.done(sign_in(&world, "carol", 1));
    by(&mut world, "oidc.1", AddArtifact { artifact: crate::artifacts::os_image("base"), replace: false, server: 1 });
    by(&mut world, "oidc.1", crate::addons::set(crate::addons::content(1)));
    world.now_ms += 24 * 3600 * 1000;
    world.done(Sweep {});
    assert!(!world.state.users.contains_key("oidc.1"));
    world.done(sign_in(&world, "carol", 2));
    let carols = ["addon cni in cluster c1", "artifact os-image/base/x86_64"];
    assert_eq!(settings_of(&world, "oidc.2"), carols);
    world.done(revoke_eve());
    assert_eq!(settings_of(&world, "eve"), [&["client-secret corp"][..], &carols].concat());
}

#[test]
fn replaced_password_leaves_its_authors_list_and_changed_ca_has_both_authors() {
    let mut world = with_users();
    let proxy = json!({ "url": "http://proxy", "username": "robot", "passwordFile": "password" });
    let spec = with_host(json!({ "proxy": proxy, "trustedCAs": ["ca.pem"] }));
    apply_by(&mut world, "eve", spec.clone(), 1);
    let all = ["trusted-ca ca.pem", "proxy http://proxy", "password robot at http://proxy"]
        .map(|it| format!("{it} in cluster c1"));
    assert_eq!(settings_of(&world, "eve"), all);
    apply_by(&mut world, "ann", spec, 2);
    assert_eq!(settings_of(&world, "eve"), all[..2]);
    assert_eq!(settings_of(&world, "ann"), [all[0].as_str(), &all[2]]);
}

#[test]
fn ssh_key_that_only_a_generation_has_is_audited_and_listed() {
    let mut world = World::busy();
    world.settle();
    let hidden = update(&world, with_host(json!({ "sshKeys": ["ssh-ed25519 AAAA hidden"] })), 1);
    world.done(UpdateCluster { spec: cluster(&world).spec.clone(), ..hidden });
    let is_listed = |world: &World| settings(world.state.all_grants(world.now_ms)).concat().contains("hidden");
    assert!(is_listed(&world) && audited(&world).concat().contains("hidden"));
    world.done(update(&world, cluster(&world).spec.clone(), 1));
    assert!(!is_listed(&world), "no machine has received it");
}

#[test]
fn filler_hides_no_grant_of_access_from_the_audit_log() {
    let mut world = with_users();
    let mut registries =
        Vec::from_iter((0..63).map(|it| json!({ "name": format!("filler-{it}.registry.example.org") })));
    registries.push(json!({ "name": "z.example.org", "mirrors": ["https://mirror"], "ca": "registry.pem" }));
    let mut spec =
        with_host(json!({ "registries": registries, "trustedCAs": ["ca.pem"], "proxy": { "url": "http://proxy" } }));
    spec.pools[0].host.ssh_keys = vec!["ssh-ed25519 AAAA planted".into()];
    spec.kubeadm.cluster = json!({ "apiServer": { "extraArgs": { "oidc_issuer_url": "https://id", "v": 2 } } });
    apply_by(&mut world, "eve", spec.clone(), 1);
    assert!(world.state.audit.latest.back().unwrap().what.to_string().contains(" more in the spec with digest"));
    let expected = [
        "ssh-key SHA256:cJ6AyISHokEeHuTfufIqhhSS0gxHZRUMDHlKvXD4FHw \"planted\"",
        "trusted-ca ca.pem",
        "registry-ca z.example.org",
        "mirror https://mirror for z.example.org",
        "proxy http://proxy",
        "api-server-flag --oidc_issuer_url=https://id",
    ];
    assert_eq!(audited(&world), expected.map(|it| format!("{it} in cluster c1")));

    spec.host.ssh_keys = std::mem::take(&mut spec.pools[0].host.ssh_keys);
    apply_by(&mut world, "eve", spec, 1);
    assert!(audited(&world).len() == 7 && audited(&world)[6].starts_with("ssh-key"), "more machines get the key");
}

#[test]
fn change_whose_grants_do_not_fit_the_audit_log_is_refused() {
    let mut world = World::new();
    let problem = |refusal: Refusal| refusal.to_string();
    let many = with_rules((0..limits::ISSUER_GRANTS_MAX).map(|number| rule(&number.to_string())));
    assert!(problem(world.apply(many).unwrap_err()).contains("in several steps"));
    let long = with_rules([rule(&"x".repeat(limits::TEXT_MAX))]);
    assert!(problem(world.apply(long).unwrap_err()).contains("too long for the audit log"));
    let scope = UserScope::Clusters((0..65).map(|number| format!("c{number}").as_str().into()).collect());
    let wide = with_rules([AccessRule { scope, ..rule("ops") }]);
    assert!(problem(world.apply(wide).unwrap_err()).contains("at most 64 clusters"));

    let keys = Vec::from_iter((0..limits::CLUSTER_GRANTS_MAX).map(|number| format!("ssh-ed25519 AAAA{number:04}")));
    let both = with_host(json!({ "sshKeys": keys, "trustedCAs": ["ca.pem"] }));
    assert!(problem(world.apply(update(&world, both.clone(), 1)).unwrap_err()).contains("in several steps"));
    world.done(update(&world, with_host(json!({ "sshKeys": keys })), 1));
    world.done(update(&world, both, 1));
    assert_eq!(audited(&world).len(), limits::CLUSTER_GRANTS_MAX + 1);
}
