//! Detects a single node's address or name in kubeadm settings that apply to all nodes. For
//! example, a fixed `advertise-address` would make every API server advertise the same node.
//!
//! The flags that Muster itself sets on each node (`node-ip`, `hostname-override`, `provider-id`)
//! are not checked here. Schema validation rejects them.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::net::IpAddr;

use aho_corasick::AhoCorasick;
use muster_model::KubeadmFields;
use serde_json::Value;

use crate::flags::{API_SERVER, CONTROLLER_MANAGER, ETCD, Flags, KUBELETS, SCHEDULER, at};

/// The type of a flag or field, which determines how to check whether its value applies to only one
/// node.
#[derive(Clone, Copy)]
enum Kind {
    /// A list of listen addresses or URLs. Any host other than `localhost`, a loopback address or
    /// an unspecified address (`0.0.0.0`, `::`) is reported as node-specific.
    Listens,
    /// An address that a component advertises, such as `advertise-address`. A node's own address is
    /// reported as node-specific. The control-plane endpoint's address is reported as possibly
    /// node-specific.
    Announces,
    /// A setting that always differs between nodes, such as the etcd member name.
    Own,
    /// The value is a list of node labels. It is node-specific if it includes
    /// `kubernetes.io/hostname`.
    Labels,
    /// A file path or host name. It is reported as possibly node-specific if it contains one node's
    /// name or address.
    Mentions,
}

use Kind::{Announces, Labels, Listens, Mentions, Own};

const KUBELET_FLAGS: &[(&str, Kind)] = &[
    ("address", Listens),
    ("healthz-bind-address", Listens),
    ("pod-cidr", Own),
    ("node-labels", Labels),
    ("tls-cert-file", Mentions),
    ("tls-private-key-file", Mentions),
];

const CONTROLLER_FLAGS: &[(&str, Kind)] = &[
    ("bind-address", Listens),
    ("address", Listens),
    ("master", Mentions),
    ("tls-cert-file", Mentions),
    ("tls-private-key-file", Mentions),
];

/// The component flags to check for values that apply to only one node, grouped by component.
const FLAGS: [(&str, &[(&str, Kind)]); 6] = [
    (
        API_SERVER,
        &[
            ("advertise-address", Announces),
            ("bind-address", Listens),
            ("peer-advertise-ip", Listens),
            ("external-hostname", Mentions),
            ("etcd-servers", Mentions),
            ("etcd-certfile", Mentions),
            ("etcd-keyfile", Mentions),
            ("tls-cert-file", Mentions),
            ("tls-private-key-file", Mentions),
            ("service-account-issuer", Mentions),
        ],
    ),
    (CONTROLLER_MANAGER, CONTROLLER_FLAGS),
    (SCHEDULER, CONTROLLER_FLAGS),
    (
        ETCD,
        &[
            ("name", Own),
            ("initial-cluster", Own),
            ("initial-cluster-state", Own),
            ("initial-advertise-peer-urls", Own),
            ("advertise-client-urls", Listens),
            ("listen-client-urls", Listens),
            ("listen-client-http-urls", Listens),
            ("listen-peer-urls", Listens),
            ("listen-metrics-urls", Listens),
            ("cert-file", Mentions),
            ("key-file", Mentions),
            ("peer-cert-file", Mentions),
            ("peer-key-file", Mentions),
        ],
    ),
    (KUBELETS[0], KUBELET_FLAGS),
    (KUBELETS[1], KUBELET_FLAGS),
];

/// The kubeadm fields to check for values that apply to only one node. Paths are relative to
/// `kubeadm:` in the cluster file.
const FIELDS: [(&str, Kind); 12] = [
    ("cluster.etcd.external.certFile", Mentions),
    ("cluster.etcd.external.keyFile", Mentions),
    ("kubelet.address", Listens),
    ("kubelet.healthzBindAddress", Listens),
    ("kubelet.podCIDR", Own),
    ("kubelet.providerID", Own),
    ("kubelet.tlsCertFile", Mentions),
    ("kubelet.tlsPrivateKeyFile", Mentions),
    ("proxy.bindAddress", Listens),
    ("proxy.healthzBindAddress", Listens),
    ("proxy.metricsBindAddress", Listens),
    ("proxy.nodePortAddresses", Mentions),
];

/// The label that the kubelet sets to its node's name.
pub(crate) const HOSTNAME_LABEL: &str = "kubernetes.io/hostname";

/// The known node names, node addresses and endpoint of a cluster.
#[derive(Debug, Default)]
pub(crate) struct ClusterHosts {
    /// The numbers of the nodes that have each name or address.
    marks: Vec<(String, Vec<usize>)>,
    /// Finds all of `marks` in one pass over a value. Few specs need it.
    searcher: OnceCell<Option<AhoCorasick>>,
    /// The host of the cluster's endpoint.
    endpoint: String,
}

impl ClusterHosts {
    /// Takes the names and addresses of each node, and the host of the cluster's endpoint.
    pub(crate) fn new(nodes: Vec<Vec<String>>, endpoint: String) -> Self {
        let mut marks = BTreeMap::<_, Vec<_>>::new();
        for (number, node) in nodes.into_iter().enumerate() {
            node.into_iter().filter(|it| !it.is_empty()).for_each(|it| marks.entry(it).or_default().push(number));
        }
        Self { marks: marks.into_iter().collect(), searcher: OnceCell::new(), endpoint }
    }

    /// Counts, up to 2, the nodes whose name or address `text` contains as a whole word, not as part of a
    /// longer word or number.
    fn mentioned_in(&self, text: &str) -> usize {
        // A longer value is no path or host name (PATH_MAX).
        let text = if text.len() > 4_096 { "" } else { text };
        let searcher = self.searcher.get_or_init(|| AhoCorasick::new(self.marks.iter().map(|(mark, _)| mark)).ok());
        let is_inner = |ch: char| ch.is_ascii_alphanumeric();
        let found = searcher.iter().flat_map(|searcher| searcher.find_overlapping_iter(text));
        let whole =
            found.filter(|at| !text[..at.start()].ends_with(is_inner) && !text[at.end()..].starts_with(is_inner));
        let mut nodes = whole.flat_map(|at| &self.marks[at.pattern().as_usize()].1);
        nodes.next().map_or(0, |first| 1 + usize::from(nodes.any(|other| other != first)))
    }
}

/// A node-specific value found in cluster-wide settings.
#[derive(Debug)]
pub(crate) struct NodeSpecificValue {
    /// The path relative to `kubeadm:`, such as `cluster.apiServer.extraArgs.bind-address`.
    pub(crate) path: String,
    /// A message that explains why the value is node-specific and how to fix it. The message never
    /// quotes the value.
    pub(crate) reason: &'static str,
    /// `true` if the value is definitely node-specific, and `false` if that is only suspected.
    pub(crate) is_certain: bool,
}

const AN_ADDRESS: &str = "it differs from node to node, but kubeadm applies this value to all nodes: leave it out, or write 0.0.0.0, :: \
     or 127.0.0.1 (set a node's own address in spec.pools[].nodes[].address)";
const OWN: &str = "it differs from node to node, but kubeadm applies this value to all nodes: leave it out";
const A_LABEL: &str = "the label kubernetes.io/hostname differs from node to node: leave it out";
const ENDPOINTS: &str = "it is the endpoint's address, and every API server would advertise it: leave it out, unless that is a virtual \
     address or a load balancer's";
const MENTIONED: &str = "it contains one node's name or address, but kubeadm applies this value to all nodes";

/// Returns all node-specific values in `fields`.
pub(crate) fn find(fields: &KubeadmFields, known: &ClusterHosts) -> Vec<NodeSpecificValue> {
    let mut found = Vec::new();
    let mut check_value = |path: String, kind: Kind, value: &str| {
        found.extend(classify_value(kind, value, known).map(|(reason, is_certain)| NodeSpecificValue {
            path,
            reason,
            is_certain,
        }));
    };
    for (program, table) in FLAGS {
        let flags = Flags::for_component(fields, program);
        for arg in &flags.all {
            if let Some((name, kind)) = table.iter().find(|(name, _)| *name == arg.name) {
                check_value(flags.path_of(name), *kind, &arg.value);
            }
        }
    }
    for (path, kind) in FIELDS {
        match at(fields, path) {
            Value::String(text) => check_value(path.to_owned(), kind, text),
            list @ Value::Array(_) => check_value(path.to_owned(), kind, &list.to_string()),
            _ => {}
        }
    }
    found
}

fn classify_value(kind: Kind, value: &str, known: &ClusterHosts) -> Option<(&'static str, bool)> {
    // Kubernetes expands `$(VAR)` from the Pod's environment, separately on each node.
    if value.is_empty() || value.contains("$(") {
        return None;
    }
    let mentioned = || known.mentioned_in(value);
    match kind {
        Announces if value == known.endpoint && mentioned() == 0 => Some((ENDPOINTS, false)),
        Listens | Announces => (!value.split(',').map(host).all(is_local_host)).then_some((AN_ADDRESS, true)),
        Own => Some((OWN, true)),
        Labels => value.split([',', '=']).any(|key| key == HOSTNAME_LABEL).then_some((A_LABEL, true)),
        Mentions => (mentioned() == 1).then_some((MENTIONED, false)),
    }
}

/// Returns the host part of an address, a `HOST:PORT` pair or a URL. Returns an empty string for a
/// Unix socket.
pub(crate) fn host(text: &str) -> &str {
    let text = text.trim();
    if text.starts_with("unix") && text.contains(":/") {
        return "";
    }
    let rest = text.split_once("://").map_or(text, |(_, rest)| rest).trim_end_matches('/');
    match rest.strip_prefix('[') {
        Some(inside) => inside.split(']').next().unwrap_or(inside),
        None if rest.parse::<IpAddr>().is_ok() => rest,
        None => rest.split(':').next().unwrap_or(rest),
    }
}

/// Checks whether `host` is empty, `localhost`, a loopback address or an unspecified address.
pub(crate) fn is_local_host(host: &str) -> bool {
    let is_local = |address: IpAddr| address.is_unspecified() || address.is_loopback();
    host.is_empty() || host == "localhost" || host.parse().is_ok_and(is_local)
}
