//! The fields of a kubeconfig that Muster reads (client-go tools/clientcmd/api/v1). All others are ignored.

use serde::{Deserialize, Deserializer, de::IgnoredAny};
use zeroize::Zeroizing;

/// A kubeconfig file.
#[derive(Deserialize)]
pub struct Kubeconfig {
    #[serde(rename = "current-context", default)]
    current_context: Option<String>,
    #[serde(default)]
    contexts: Option<Vec<NamedContext>>,
    #[serde(default)]
    clusters: Option<Vec<NamedCluster>>,
    #[serde(default)]
    users: Option<Vec<NamedUser>>,
}

#[derive(Deserialize)]
struct NamedContext {
    #[serde(default)]
    name: String,
    context: Context,
}

#[derive(Deserialize)]
struct Context {
    #[serde(default)]
    cluster: String,
    #[serde(default)]
    user: String,
}

#[derive(Deserialize)]
struct NamedCluster {
    #[serde(default)]
    name: String,
    cluster: Cluster,
}

/// A `cluster` entry: the API server's address and TLS settings.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the fields have the names of the file format")]
pub struct Cluster {
    pub server: Option<String>,
    pub certificate_authority_data: Option<String>,
    pub certificate_authority: Option<String>,
    pub insecure_skip_tls_verify: Option<bool>,
    pub proxy_url: Option<IgnoredAny>,
    pub tls_server_name: Option<String>,
}

#[derive(Deserialize)]
struct NamedUser {
    #[serde(default)]
    name: String,
    #[serde(default)]
    user: User,
}

/// A `user` entry. Secret fields are zeroized on drop.
#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the fields have the names of the file format")]
pub struct User {
    #[serde(default, deserialize_with = "secret")]
    pub client_certificate_data: Option<Zeroizing<String>>,
    #[serde(default, deserialize_with = "secret")]
    pub client_key_data: Option<Zeroizing<String>>,
    #[serde(default, deserialize_with = "secret")]
    pub token: Option<Zeroizing<String>>,
    #[serde(rename = "tokenFile")]
    pub token_file: Option<IgnoredAny>,
    pub client_certificate: Option<String>,
    pub client_key: Option<String>,
    pub exec: Option<IgnoredAny>,
    pub auth_provider: Option<IgnoredAny>,
    pub username: Option<IgnoredAny>,
    pub password: Option<IgnoredAny>,
    #[serde(rename = "as")]
    pub as_user: Option<IgnoredAny>,
    pub as_uid: Option<IgnoredAny>,
    pub as_groups: Option<IgnoredAny>,
    pub as_user_extra: Option<IgnoredAny>,
}

fn secret<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Zeroizing<String>>, D::Error> {
    Ok(Option::<String>::deserialize(deserializer)?.map(Zeroizing::new))
}

impl Kubeconfig {
    /// Parses a kubeconfig in YAML or JSON.
    ///
    /// # Errors
    /// Names only the line and column, because the YAML parser's messages quote the input.
    pub fn parse(content: &[u8]) -> Result<Self, String> {
        let options = serde_saphyr::options! { with_snippet: false };
        serde_saphyr::from_slice_with_options(content, options).map_err(|error| {
            let at = error.location().map(|at| format!(" (line {}, column {})", at.line(), at.column()));
            format!("its YAML can't be read{}", at.unwrap_or_default())
        })
    }

    /// Returns the names and entries of all clusters, in the order of the file.
    pub fn clusters(&self) -> impl Iterator<Item = (&str, &Cluster)> {
        self.clusters.iter().flatten().map(|entry| (entry.name.as_str(), &entry.cluster))
    }

    /// Returns the first cluster, which is the only one in the files of kubeadm.
    pub fn first_cluster(&self) -> Option<&Cluster> {
        self.clusters().next().map(|(_, cluster)| cluster)
    }

    /// Returns all users, in the order of the file.
    pub fn users(&self) -> impl Iterator<Item = &User> {
        self.users.iter().flatten().map(|entry| &entry.user)
    }

    /// Returns the cluster of the current context.
    ///
    /// # Errors
    /// Names the entry that is missing or ambiguous.
    pub fn current_cluster(&self) -> Result<&Cluster, String> {
        let name = &self.context()?.cluster;
        let found = only(self.clusters.iter().flatten().filter(|entry| entry.name == *name));
        found.map(|entry| &entry.cluster).ok_or_else(|| format!("the kubeconfig has no cluster {name:?}, or several"))
    }

    /// Returns the user of the current context.
    ///
    /// # Errors
    /// Names the entry that is missing or ambiguous.
    pub fn current_user(&self) -> Result<&User, String> {
        let name = &self.context()?.user;
        let found = only(self.users.iter().flatten().filter(|entry| entry.name == *name));
        found.map(|entry| &entry.user).ok_or_else(|| format!("the kubeconfig has no user {name:?}, or several"))
    }

    fn context(&self) -> Result<&Context, String> {
        const FIX: &str = "choose one with `kubectl config use-context`";
        let name = self.current_context.as_deref().filter(|name| !name.is_empty());
        let name = name.ok_or_else(|| format!("the kubeconfig has no current-context: {FIX}"))?;
        let found = only(self.contexts.iter().flatten().filter(|entry| entry.name == name));
        found
            .map(|entry| &entry.context)
            .ok_or_else(|| format!("the kubeconfig has no context {name:?}, or several: {FIX}"))
    }
}

fn only<T>(mut all: impl Iterator<Item = T>) -> Option<T> {
    let one = all.next()?;
    all.next().is_none().then_some(one)
}
