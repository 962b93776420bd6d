//! Identifies this machine's etcd member from local files and from other members' member lists.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use super::Kubeadm;
use crate::host::manifests;
use crate::report::{EtcdMember, EtcdMembers};

/// The manifest of the local (stacked) etcd.
pub(crate) const MANIFEST: &str = "/etc/kubernetes/manifests/etcd.yaml";

/// kubeadm's ports for stacked etcd (kubeadm `constants.go`).
const CLIENT_PORT: u16 = 2379;
const PEER_PORT: u16 = 2380;

/// kubeadm's default for `etcd.local.dataDir`.
pub(crate) const ETCD_DIR: &str = "/var/lib/etcd";

/// This machine's etcd member, as local files describe it.
pub(crate) struct LocalMember {
    manifest: Option<String>,
    /// The directories that may hold the local etcd member's data. They come from etcd's
    /// `--data-dir` flag, kubeadm's default and the cluster's configuration.
    pub(crate) data_dirs: BTreeSet<String>,
    /// Whether any of `data_dirs` contains etcd data.
    pub(crate) has_data: bool,
}

impl LocalMember {
    /// Checks whether this machine has an etcd manifest or etcd data.
    pub(crate) const fn exists(&self) -> bool {
        self.manifest.is_some() || self.has_data
    }

    /// Returns the values of the flag `name` in etcd's static Pod manifest, split at commas.
    fn flag<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a str> {
        manifests::flag_values(self.manifest.as_deref().unwrap_or_default(), name)
    }
}

/// This machine's etcd membership, according to another etcd member.
pub(crate) struct Listing {
    /// The `HOST:PORT` of the etcd member that returned the member list.
    pub(crate) endpoint: String,
    /// This machine's entry in etcd's member list, if it has one.
    pub(crate) own: Option<EtcdMember>,
}

/// The reason why this machine's etcd membership could not be determined.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MembershipError {
    #[error("this machine has etcd data, but no etcd static Pod manifest that gives its etcd member name")]
    Unidentified,
    #[error("no other etcd member is known, so this may be the cluster's last one")]
    NoPeers,
    #[error("etcd lists a member named {0}, which is this machine's member name, but at another address")]
    Ambiguous(String),
    #[error("no other etcd member answered with a quorum ({0})")]
    Unreachable(String),
}

impl Kubeadm {
    pub(crate) fn local_member(&self) -> LocalMember {
        // An unreadable manifest still counts as one.
        let read = || String::from_utf8_lossy(&self.host.read(MANIFEST).unwrap_or_default()).into_owned();
        let manifest = self.host.exists(MANIFEST).then(read);
        let member = LocalMember { manifest, data_dirs: BTreeSet::new(), has_data: false };
        let configured = self.requirements().unwrap_or_default().etcd_dir;
        let dirs = member.flag("data-dir").chain([ETCD_DIR, &configured]).map(|dir| dir.trim_end_matches('/'));
        let data_dirs: BTreeSet<String> = dirs.filter(|dir| dir.starts_with('/')).map(str::to_owned).collect();
        let has_data = data_dirs.iter().any(|dir| self.host.exists(&format!("{dir}/member")));
        LocalMember { data_dirs, has_data, ..member }
    }

    /// Returns the member list if the local etcd is a voter and has a quorum.
    pub(crate) async fn local_voter(&self) -> Option<EtcdMembers> {
        self.host.etcd_members(true).await.ok().filter(EtcdMembers::self_is_voter)
    }

    /// Asks the other etcd members whether this machine is a member. The local etcd cannot always
    /// answer: it serves no member list while it is a learner, and it exits once it is removed.
    pub(crate) async fn list_through_peer(&self, local: &LocalMember) -> Result<Listing, MembershipError> {
        let requirements = self.requirements().unwrap_or_default();
        let cached = self.host.etcd_members(false).await.ok();
        let own_id = cached.as_ref().map(|list| list.self_id.clone());
        let cached = cached.map(|list| list.members).unwrap_or_default();
        let advertised = requirements.api_address.parse::<IpAddr>().ok();
        let advertised = advertised.map(|ip| format!("https://{}", SocketAddr::new(ip, PEER_PORT)));
        // Prefer the manifest: the cluster file may have changed since it was written.
        let mut own_urls: BTreeSet<&str> = local.flag("initial-advertise-peer-urls").collect();
        if own_urls.is_empty() {
            own_urls.extend(advertised.as_deref());
        }
        if own_urls.is_empty() && own_id.is_none() {
            return Err(MembershipError::Unidentified);
        }
        let is_own = |member: &EtcdMember| {
            Some(&member.id) == own_id.as_ref() || member.peer_urls.iter().any(|url| own_urls.contains(url.as_str()))
        };
        let initial = local.flag("initial-cluster").filter_map(|pair| Some(pair.split_once('=')?.1));
        let listed = cached.iter().filter(|member| !is_own(member)).flat_map(|member| &member.peer_urls);
        let urls = initial.chain(listed.map(String::as_str)).filter(|url| !own_urls.contains(url));
        let endpoints: BTreeSet<String> =
            urls.chain(requirements.etcd.iter().map(String::as_str)).filter_map(client_endpoint).collect();
        let mut error = MembershipError::NoPeers;
        for endpoint in endpoints {
            let list = match self.host.etcd_members_at(&endpoint).await {
                Ok(list) => list,
                Err(cause) => {
                    error = MembershipError::Unreachable(format!("{endpoint}: {cause}"));
                    continue;
                }
            };
            // Only an answer from another, current member counts.
            if !list.members.iter().any(|member| member.id == list.self_id && !is_own(member)) {
                continue;
            }
            let own = list.members.iter().find(|member| is_own(member)).cloned();
            let namesake = local.flag("name").find(|name| list.members.iter().any(|member| member.name == *name));
            return match namesake.filter(|_| own.is_none()) {
                Some(name) => Err(MembershipError::Ambiguous(name.to_owned())),
                None => Ok(Listing { endpoint, own }),
            };
        }
        Err(error)
    }
}

/// Returns the `HOST:PORT` at which an etcd member serves clients: the host of `url`, with etcd's
/// default client port.
fn client_endpoint(url: &str) -> Option<String> {
    Some(muster_model::address::Address::of_url(url)?.with_port(CLIENT_PORT).to_string())
}
