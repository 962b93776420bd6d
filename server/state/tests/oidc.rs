//! Tests of issuers, sign-ins and the expiry of users.

use muster_state::{
    Refusal,
    command::{AddUser, DeleteIssuer, RefuseSignIn, RenewUser, RevokeUser, SetIssuer, SignIn, SignOut, Sweep},
    limits,
    record::{AccessRule, IssuerSpec, OidcIdentity, SignInRecord, UserRole, UserScope},
};

use crate::users::by;
use crate::world::{self, World, digest};

const MINUTE_MS: u64 = 60_000;

pub(crate) fn issuer() -> SetIssuer {
    let rule =
        AccessRule { claims: [("groups".into(), "ops".into())].into(), role: UserRole::Admin, scope: UserScope::Fleet };
    let spec = IssuerSpec {
        url: "https://id".into(),
        client_id: Some("muster".into()),
        rules: vec![rule],
        ..IssuerSpec::default()
    };
    SetIssuer { name: "corp".into(), spec, client_secret: Some(world::secret(9)) }
}

fn identity(subject: &str) -> OidcIdentity {
    OidcIdentity { issuer: "corp".into(), subject: subject.into() }
}

/// Returns a sign-in for 1 minute, with a token that is valid for 30.
pub(crate) fn sign_in(world: &World, subject: &str, key: u8) -> SignIn {
    let user = AddUser::new(format!("oidc.{key}"), digest(key), UserRole::Admin);
    SignIn {
        user: AddUser { expires_ms: Some(world.now_ms + MINUTE_MS), ..user },
        record: SignInRecord {
            identity: identity(subject),
            rule: None,
            token: digest(key),
            token_expires_ms: world.now_ms + 30 * MINUTE_MS,
        },
        issuer_revision: world.state.issuers.get("corp").map_or(0, |it| it.revision),
    }
}

pub(crate) fn refusal(subject: &str) -> RefuseSignIn {
    RefuseSignIn { identity: identity(subject), reason: "NoMatchingRule".into(), revokes: true }
}

/// Returns a world in which ann has signed in with the keys 1 and 2, and bob with 3.
fn signed_in() -> World {
    let mut world = World::new();
    world.done(issuer());
    for (subject, key) in [("ann", 1), ("ann", 2), ("bob", 3)] {
        world.done(sign_in(&world, subject, key));
    }
    world
}

fn active(world: &World) -> Vec<u8> {
    (1..=4).filter(|key| world.state.role_of_user(&format!("oidc.{key}"), &digest(*key)).is_some()).collect()
}

#[test]
fn token_is_exchanged_for_one_key_and_remembered_until_it_expires() {
    let mut world = signed_in();
    let first = sign_in(&world, "ann", 4);
    world.done(first.clone());
    world.done(first.clone());
    assert!(world.apply(RenewUser { name: "oidc.4".into(), key: digest(4) }).is_err());
    world.now_ms += 29 * MINUTE_MS;
    world.done(Sweep {});
    for key in [4, 5] {
        let replay = SignIn { record: first.record.clone(), ..sign_in(&world, "ann", key) };
        assert_eq!(world.apply(replay), Err(SignIn::token_reused()));
    }
    world.now_ms += MINUTE_MS + limits::EXPIRED_USER_KEPT_MS;
    world.done(Sweep {});
    assert!(world.state.users.is_empty());
}

#[test]
fn sign_ins_end_when_their_access_is_withdrawn() {
    let after = |command: muster_state::Command| {
        let mut world = signed_in();
        by(&mut world, "root", command);
        active(&world)
    };
    let (mut extended, mut narrowed, mut demoted) = (issuer(), issuer(), sign_in(&signed_in(), "ann", 4));
    extended.spec.rules.extend(issuer().spec.rules);
    (narrowed.spec.rules[0].role, demoted.user.role) = (UserRole::Viewer, UserRole::Viewer);
    assert_eq!(after(extended.into()), [1, 2, 3]);
    assert_eq!(after(SignOut { name: "oidc.1".into() }.into()), [2, 3]);
    assert_eq!(after(RevokeUser { name: "oidc.1".into(), with_all_but: None }.into()), [3]);
    assert_eq!(after(refusal("ann").into()), [3]);
    assert_eq!(after(demoted.into()), [3, 4]);
    assert!(after(narrowed.into()).is_empty() && after(DeleteIssuer { name: "corp".into() }.into()).is_empty());
}

#[test]
fn changed_issuer_inherits_neither_sign_ins_in_progress_nor_the_secret_of_another_url() {
    let mut world = signed_in();
    let (late, mut moved) = (sign_in(&world, "ann", 4), SetIssuer { client_secret: None, ..issuer() });
    moved.spec.url = "https://elsewhere".into();
    by(&mut world, "root", moved);
    assert!(world.apply(late).is_err() && world.state.issuers["corp"].client_secret.is_none());
}

#[test]
fn sign_ins_exhaust_neither_the_places_of_other_people_nor_those_of_added_users() {
    let mut world = signed_in();
    for key in 10..60 {
        world.done(sign_in(&world, "eve", key));
    }
    assert_eq!(world.state.sign_ins_of(&identity("eve")).count(), limits::SIGN_INS_PER_PERSON_MAX);
    world.done(sign_in(&world, "ann", 4));
    let (next, user) = (sign_in(&world, "ann", 5), world.state.users["oidc.3"].clone());
    world.state.users.extend((0..limits::USERS_MAX).map(|number| (format!("oidc.x{number}"), user.clone())));
    assert!(matches!(world.state.apply_command(world.now_ms, next), Err(Refusal::Full { .. })));
    assert_eq!(
        world.state.apply_command(world.now_ms, AddUser::new("root".into(), digest(9), UserRole::Admin)),
        Ok(())
    );
}

#[test]
fn further_sign_in_of_a_person_replaces_the_oldest_whose_grants_stay_revocable() {
    let mut world = signed_in();
    let added = AddUser { name: "spare".into(), ..sign_in(&world, "ann", 9).user };
    by(&mut world, "oidc.1", added);
    for key in (10..).take(limits::SIGN_INS_PER_PERSON_MAX - 1) {
        world.now_ms += 1;
        world.done(sign_in(&world, "ann", key));
    }
    assert_eq!(active(&world), [2, 3]);
    assert!(world.state.role_of_user("spare", &digest(9)).is_some());
    world.done(refusal("ann"));
    assert_eq!(world.state.role_of_user("spare", &digest(9)), None);
}

#[test]
fn pipelines_of_one_rule_share_their_limits_whatever_their_subjects() {
    let mut world = signed_in();
    let job = |world: &World, rule: u8, key: u8| {
        let mut job = sign_in(world, &format!("environment:{key}"), key);
        job.record.rule = Some(digest(rule));
        job
    };
    for (rule, key) in [(1, 10), (1, 11), (2, 12)] {
        world.done(job(&world, rule, key));
    }
    let [first, second, other] = ["oidc.10", "oidc.11", "oidc.12"].map(|user| world.state.limited_as(user));
    assert!(first == second && first != other);
    let user = world.state.users["oidc.10"].clone();
    world.state.users.extend((2..limits::SIGN_INS_PER_RULE_MAX).map(|it| (format!("oidc.x{it}"), user.clone())));
    let (of_full_rule, of_other_rule) = (job(&world, 1, 13), job(&world, 2, 14));
    assert!(matches!(world.state.apply_command(world.now_ms, of_full_rule), Err(Refusal::Full { .. })));
    assert_eq!(world.state.apply_command(world.now_ms, of_other_rule), Ok(()));
}

#[test]
fn token_expires_no_later_than_the_user_who_created_it() {
    let mut world = signed_in();
    by(&mut world, "oidc.1", world::server_token("abcdefgh"));
    let expiries: Vec<_> = world.state.server_tokens.values().map(|token| Some(token.expires_ms)).collect();
    assert_eq!(expiries, [world.state.users["oidc.1"].expires_ms]);
}

#[test]
fn deleting_an_issuer_revokes_the_users_that_its_sign_ins_added() {
    let mut world = signed_in();
    let added = AddUser { name: "spare".into(), ..sign_in(&world, "ann", 9).user };
    by(&mut world, "oidc.1", added);
    world.done(DeleteIssuer { name: "corp".into() });
    assert_eq!(world.state.role_of_user("spare", &digest(9)), None);
}
