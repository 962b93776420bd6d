//! Finds the settings that give lasting access, and the secrets that users have supplied, and records
//! who set them.
//!
//! A command names the [`Owner`] whose settings it may change. The state compares them before and after
//! the command, so a new field needs only an entry here.

mod cluster_file;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{
    ClusterId, Digest, NodeName, Refusal, State,
    message::{Message, ToMessage as _, msg},
    record::{AccessRule, IssuerSpec, OidcIdentity},
    size_limit::bytes_of,
};
pub(crate) use cluster_file::of_cluster_file;

/// The maximum size of a setting's description, in bytes of JSON. It keeps the rendered text below
/// [`limits::TEXT_MAX`], where it would be cut off.
const DESCRIPTION_BYTES_MAX: u64 = 1_800;

/// A record whose settings one command changes together.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    /// The issuer with this name.
    Issuer(String),
    /// A cluster's spec and its sealed files.
    ClusterFile(ClusterId),
    /// A cluster's add-ons.
    Addons(ClusterId),
    /// The kubeconfig of an imported cluster.
    Kubeconfig(ClusterId),
    /// The BMC of a node name.
    Bmc(ClusterId, NodeName),
    /// The fleet's bundles, OS images and agent releases.
    Artifacts,
}

impl Owner {
    /// Returns the owner's key in [`Authors`].
    pub(crate) fn key(&self) -> String {
        match self {
            Self::Issuer(name) => format!("issuer/{name}"),
            Self::ClusterFile(id) => format!("cluster/{id}"),
            Self::Addons(id) => format!("addons/{id}"),
            Self::Kubeconfig(id) => format!("kubeconfig/{id}"),
            Self::Bmc(id, name) => format!("bmc/{id}/{name}"),
            Self::Artifacts => "artifacts".to_owned(),
        }
    }
}

/// The type of a setting. Its name in kebab case is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum SettingKind {
    /// The URL, CA, client and scopes of an issuer that has a rule.
    Issuer,
    /// An access rule of an issuer.
    IssuerRule,
    /// A key that may log in as root.
    SshKey,
    /// A CA in the machines' trust store.
    TrustedCa,
    /// A CA of a container registry.
    RegistryCa,
    /// A mirror of a container registry.
    Mirror,
    /// The machines' HTTP proxy.
    Proxy,
    /// The repository of Kubernetes packages, with its key.
    PackageRepository,
    /// A flag that determines whom the API server authenticates or authorises.
    ApiServerFlag,
    /// A managed file, which may also be a secret.
    File,
    /// A cluster's kubeadm fields, packages, kernel modules and sysctls together.
    Configuration,
    /// An add-on.
    Addon,
    /// A bundle, an OS image or an agent release.
    Artifact,
    /// The OAuth client secret of an issuer.
    ClientSecret,
    /// The password for a registry or the proxy.
    Password,
    /// The credentials for a BMC.
    BmcPassword,
    /// The credentials for an imported cluster.
    Kubeconfig,
}

impl SettingKind {
    /// Checks whether each such setting gets an audit record of its own. The record of an issuer or a
    /// cluster file could not hold them all.
    pub(crate) const fn has_audit_record(self) -> bool {
        match self {
            Self::Issuer
            | Self::IssuerRule
            | Self::SshKey
            | Self::TrustedCa
            | Self::RegistryCa
            | Self::Mirror
            | Self::Proxy
            | Self::PackageRepository
            | Self::ApiServerFlag
            | Self::File => true,
            Self::Configuration
            | Self::Addon
            | Self::Artifact
            | Self::ClientSecret
            | Self::Password
            | Self::BmcPassword
            | Self::Kubeconfig => false,
        }
    }
}

/// Identifies a setting among those of its owner.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SettingId {
    /// The type.
    pub kind: SettingKind,
    name: String,
}

impl SettingId {
    fn new(kind: SettingKind, name: impl Into<String>) -> Self {
        Self { kind, name: name.into() }
    }

    /// Returns the ID of an issuer's own settings.
    pub(crate) fn of_issuer() -> Self {
        Self::new(SettingKind::Issuer, "")
    }

    /// Returns the ID of a rule, which depends only on its content.
    pub(crate) fn of_rule(rule: &AccessRule) -> Self {
        Self::new(SettingKind::IssuerRule, digest_of(rule).to_string())
    }

    /// Returns the setting's key in [`Authors`].
    pub(crate) fn key(&self) -> String {
        format!("{}/{}", self.kind, self.name)
    }
}

/// The value of a setting. It is derived from the owner's record, and never stored.
pub(crate) struct Setting {
    pub(super) description: Message,
    /// A digest that differs after each change. `None` if the setting was removed, but machines may
    /// still have it.
    version: Option<Digest>,
}

impl Setting {
    fn new(description: Message, value: &impl Serialize) -> Self {
        Self { description, version: Some(digest_of(value)) }
    }
}

pub(crate) type Settings = BTreeMap<SettingId, Setting>;

/// A user who has created or changed a setting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Author {
    pub(super) user: String,
    /// Who signed in as `user`. A sign-in's own record is deleted within hours.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) identity: Option<OidcIdentity>,
}

impl Author {
    pub(super) fn is_same_as(&self, other: &Self) -> bool {
        self.user == other.user || (self.identity.is_some() && self.identity == other.identity)
    }

    /// Returns the author's name for display.
    pub(super) fn name(&self) -> String {
        self.identity.as_ref().map_or_else(|| self.user.clone(), |identity| identity.describe().to_string())
    }
}

/// The authors of each setting, oldest first, by the keys of its owner and of the setting.
pub(crate) type Authors = BTreeMap<String, BTreeMap<String, Vec<Author>>>;

fn digest_of(value: &impl Serialize) -> Digest {
    // Records are stored as JSON, so serialisation cannot fail.
    Digest(Sha256::digest(serde_json::to_vec(value).unwrap_or_default()).into())
}

/// Returns the settings in `after` that are new or changed.
pub(crate) fn changed<'a>(
    before: &'a Settings,
    after: &'a Settings,
) -> impl Iterator<Item = (&'a SettingId, &'a Setting)> {
    after
        .iter()
        .filter(|(id, new)| new.version.is_some() && before.get(id).is_none_or(|old| old.version != new.version))
}

/// Checks that the audit log can record each new setting in full, and that there are at most `limit`.
pub(crate) fn check_auditable(before: &Settings, after: &Settings, limit: usize) -> Result<(), Refusal> {
    let audited: Vec<_> = changed(before, after).filter(|(id, _)| id.kind.has_audit_record()).collect();
    if audited.len() > limit {
        return Err(Refusal::invalid("spec", msg::too_many_grants(&audited.len(), &limit)));
    }
    match audited.iter().find(|(_, setting)| bytes_of(&setting.description) > DESCRIPTION_BYTES_MAX) {
        Some((id, setting)) => {
            Err(Refusal::invalid("spec", msg::grant_too_long(&id.kind.to_string(), &setting.description)))
        }
        None => Ok(()),
    }
}

/// Returns the settings in an issuer's `spec`. Without a rule, an issuer grants nothing.
pub(crate) fn of_issuer(state: &State, name: &str, spec: &IssuerSpec) -> Settings {
    let IssuerSpec { url, certificate_authority, client_id, scopes, device_flow, rules } = spec;
    let mut settings = Settings::new();
    for rule in rules {
        let description = msg::rule_of_issuer(&name, &rule.describe(state));
        settings.insert(SettingId::of_rule(rule), Setting::new(description, rule));
    }
    if !rules.is_empty() {
        let authority = certificate_authority.as_ref().map(|pem| msg::with_ca(&Digest(Sha256::digest(pem).into())));
        let client =
            client_id.as_ref().map(|id| if *device_flow { msg::with_device_client(id) } else { msg::with_client(id) });
        let description = msg::issuer_at(&name, url, &client, &authority);
        settings.insert(
            SettingId::of_issuer(),
            Setting::new(description, &(url, certificate_authority, client_id, scopes, device_flow)),
        );
    }
    settings
}

impl State {
    /// Returns every record that can have settings.
    pub(super) fn owners(&self) -> impl Iterator<Item = Owner> {
        let of_clusters = self.clusters.iter().flat_map(|(id, cluster)| {
            let bmcs = cluster.machines.keys().map(|name| Owner::Bmc(id.clone(), name.clone()));
            [Owner::ClusterFile(id.clone()), Owner::Addons(id.clone()), Owner::Kubeconfig(id.clone())]
                .into_iter()
                .chain(bmcs)
        });
        self.issuers.keys().cloned().map(Owner::Issuer).chain(of_clusters).chain([Owner::Artifacts])
    }

    /// Returns the settings of `owner`, or none if it does not exist.
    pub(crate) fn settings_of(&self, owner: &Owner) -> Settings {
        self.find_settings(owner).unwrap_or_default()
    }

    fn find_settings(&self, owner: &Owner) -> Option<Settings> {
        let one = |kind, name: &str, secret| (SettingId::new(kind, ""), Setting::new(name.to_message(), &secret));
        Some(match owner {
            Owner::Issuer(name) => {
                let issuer = self.issuers.get(name)?;
                let mut settings = of_issuer(self, name, &issuer.spec);
                settings
                    .extend(issuer.client_secret.as_ref().map(|secret| one(SettingKind::ClientSecret, name, secret)));
                settings
            }
            Owner::ClusterFile(id) => {
                let cluster = self.clusters.get(id)?;
                of_cluster_file(&cluster.spec, cluster.configuration.generations())
            }
            Owner::Addons(id) => {
                let cluster = self.clusters.get(id)?;
                let settings = cluster.addons.iter().map(|addon| {
                    let description = msg::in_cluster(&addon.name, &cluster.spec.name);
                    (SettingId::new(SettingKind::Addon, &addon.name), Setting::new(description, &addon.revision()))
                });
                settings.collect()
            }
            Owner::Kubeconfig(id) => {
                let cluster = self.clusters.get(id)?;
                [one(SettingKind::Kubeconfig, &cluster.spec.name, &cluster.credentials.as_ref()?.secret)].into()
            }
            // All BMCs of a cluster have the same description, so that a list shows them once.
            Owner::Bmc(id, name) => {
                let cluster = self.clusters.get(id)?;
                let bmc = cluster.machines.get(name)?.bmc.as_ref()?;
                [one(SettingKind::BmcPassword, &cluster.spec.name, &bmc.credentials)].into()
            }
            Owner::Artifacts => {
                let settings = self.artifacts.iter().map(|stored| &stored.artifact).map(|it| {
                    let name = format!("{}/{}/{}", it.kind, it.name, it.architecture);
                    (SettingId::new(SettingKind::Artifact, &name), Setting::new(name.to_message(), it))
                });
                settings.collect()
            }
        })
    }

    pub(super) fn author(&self, user: &str) -> Author {
        Author { user: user.to_owned(), identity: self.users.get(user).and_then(|it| it.oidc_identity()).cloned() }
    }

    /// Returns who has created or changed a setting.
    pub(super) fn authors_of(&self, owner: &Owner, id: &SettingId) -> &[Author] {
        self.authors.get(&owner.key()).and_then(|all| all.get(&id.key())).map_or(&[], Vec::as_slice)
    }

    /// Returns the authors of an issuer and its rules, including disabled ones.
    pub(super) fn authors_of_issuer(&self, name: &str) -> impl Iterator<Item = &Author> + use<'_> {
        let all = self.authors.get(&Owner::Issuer(name.to_owned()).key()).into_iter().flatten();
        let secret = SettingId::new(SettingKind::ClientSecret, "").key();
        all.filter(move |(key, _)| **key != secret).flat_map(|(_, authors)| authors)
    }
}
