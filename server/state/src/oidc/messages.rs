//! Messages about issuers and sign-ins.

use crate::message::messages;

messages! {
    issuer(name) = "issuer {name}";
    issuer_with_rules(name, url, count) = "issuer {name} at {url}, rules: {count}";
    issuer_at(name, url, client, authority) = "{name} at {url}{client}{authority}";
    with_client(id) = ", client {id}";
    with_device_client(id) = ", client {id} with the device flow";
    with_ca(digest) = ", CA file {digest}";
    rule_of_issuer(name, rule) = "{name}: {rule}";
    rules_of_issuer(name) = "rules of issuer {name}";
    issuer_applied(issuer) = "applied {issuer}";
    issuer_deleted(name) = "deleted issuer {name}";
    issuer_rules_disabled(name, count, user) = "disabled rules of issuer {name} when user {user} was revoked: {count}";
    rule_with_too_many_clusters(limit) = "a rule can name at most {limit} clusters; split it";
    access_rule(role, claims) = "{role} for {claims}";
    required_claim(name, value) = "{name}={value}";
    oidc_identity(subject, issuer) = "subject {subject:?} of issuer {issuer}";
    issuer_changed() = "was changed during the sign-in; sign in again";
    identity_token_reused() = "was already used; request a new one from its issuer";
    oidc_user_prefix_reserved() = "the prefix oidc. is reserved for users who sign in";
    sign_in_not_renewable() = "has signed in, so its certificate cannot be renewed; run `muster login`";
    not_signed_in() = "did not sign in through an issuer; to end its access, run `muster user revoke`";
    this_rule(name) = "this rule of issuer {name}";
    sign_ins_per_hour(owner) = "sign-ins of {owner} within an hour";
    secret_oidc_client(name) = "client secret of issuer {name}";
}
