//! Renders lasting access and the secrets to replace, each with its fix.

use std::collections::{BTreeMap, BTreeSet};

use muster_proto::admin::v1::Grant as WireGrant;
use muster_state::users::{grants::Grant, settings::SettingKind};

use crate::context::Server;

/// Returns what user `name` has created, as listed for the user `caller`.
pub(super) fn grants_of_user(server: &Server, name: &str, caller: &str) -> Vec<WireGrant> {
    let now_ms = server.store.now_ms();
    render_all(server.store.read(|state| state.grants_of(name, caller, now_ms)))
}

/// Returns everything that new CAs of the fleet leave valid.
pub(crate) fn grants_of_fleet(server: &Server) -> Vec<WireGrant> {
    let now_ms = server.store.now_ms();
    render_all(server.store.read(|state| state.all_grants(now_ms)))
}

/// Renders grants in order. Those that look the same become one, with all their creators.
fn render_all(grants: Vec<(Grant, String)>) -> Vec<WireGrant> {
    let (mut rows, mut positions) = (Vec::<(WireGrant, BTreeSet<String>)>::new(), BTreeMap::new());
    for (grant, creator) in grants {
        let rendered = render(grant);
        let at = *positions.entry((rendered.kind.clone(), rendered.id.clone())).or_insert(rows.len());
        if at == rows.len() {
            rows.push((rendered, BTreeSet::new()));
        }
        rows[at].1.extend((!creator.is_empty()).then_some(creator));
    }
    let join = |creators: BTreeSet<String>| Vec::from_iter(creators).join(", ");
    rows.into_iter().map(|(grant, creators)| WireGrant { created_by: join(creators), ..grant }).collect()
}

fn render(grant: Grant) -> WireGrant {
    let revocable = grant.is_revocable();
    let row = |kind: &str, id: &dyn ToString, next: &str| WireGrant {
        kind: kind.to_owned(),
        id: id.to_string(),
        created_by: String::new(),
        next: next.to_owned(),
        revocable,
    };
    match grant {
        Grant::User(name) => row("user", &name, &format!("muster user revoke {name}")),
        Grant::Token(id) => row("token", &id, &format!("muster token revoke {id}")),
        Grant::ServerToken(id) => row("server-token", &id, &format!("muster token revoke {id}")),
        Grant::JoinLine(id) => row("join-line", &id, &format!("muster token revoke {id}")),
        Grant::Server(id) => row("server", &id, &format!("check who owns the host: muster describe server {id}")),
        Grant::Backups(count) => {
            row("backups", &count, "backups contain all keys: run muster fleet ca rotate and replace the clusters' CAs")
        }
        Grant::Tokens(count) => row("tokens", &count, "review muster get tokens"),
        Grant::ClusterKeys(name) => {
            row("cluster-keys", &name, &format!("muster cluster rotate-ca {name} --compromised"))
        }
        Grant::Setting { id, description, .. } => row(&id.kind.to_string(), &description, fix(id.kind)),
    }
}

const fn fix(kind: SettingKind) -> &'static str {
    match kind {
        SettingKind::Issuer => "muster fleet issuer delete",
        SettingKind::IssuerRule => "apply the issuer's file without it",
        SettingKind::SshKey
        | SettingKind::TrustedCa
        | SettingKind::RegistryCa
        | SettingKind::Mirror
        | SettingKind::Proxy
        | SettingKind::PackageRepository
        | SettingKind::ApiServerFlag => "apply the cluster file without it",
        SettingKind::File => "apply the cluster file with your own copy; replace any key in it",
        SettingKind::Configuration => "compare it with your own cluster file: muster cluster diff",
        SettingKind::Addon => "apply the cluster file with your own copy; replace its Secrets",
        SettingKind::Artifact => "upload your own copy with --replace, or delete it",
        SettingKind::ClientSecret => "replace the secret: muster fleet issuer apply --client-secret-file",
        SettingKind::Password => "replace the password, and apply the cluster file",
        SettingKind::BmcPassword => "replace the passwords: muster node bmc bind",
        SettingKind::Kubeconfig => "replace the credentials: muster cluster credentials",
    }
}
