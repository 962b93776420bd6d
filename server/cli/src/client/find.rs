//! Resolves a user-supplied name or unique ID prefix to a single resource.

use std::collections::BTreeSet;

use muster_proto::admin::v1::{
    Cluster, Event, GetStatusRequest, ListClustersRequest, ListEventsRequest, ListNodesRequest, ListServersRequest,
    ListTokensRequest, Node, Server, Status, Token,
};
use muster_proto::enrolment::v1::Phase;

use super::Session;
use crate::console::plain;
use crate::exit::{Exit, Failure};

impl Session {
    /// Fetches the fleet's status from any server, with or without quorum.
    pub(crate) async fn status(&self) -> Result<Status, Failure> {
        self.call(async |client| client.fleet().get_status(GetStatusRequest::default()).await).await
    }

    /// Lists the nodes that match `request`.
    ///
    /// # Errors
    /// Fails if the request fails or no server is reachable.
    pub async fn nodes(&self, request: &ListNodesRequest) -> Result<Vec<Node>, Failure> {
        self.list(request).await
    }

    /// Lists the nodes of `cluster`, or all nodes if it is empty.
    pub(crate) async fn nodes_in(&self, cluster: &str) -> Result<Vec<Node>, Failure> {
        self.nodes(&ListNodesRequest { cluster: cluster.to_owned(), ..Default::default() }).await
    }

    /// Lists the nodes that are pending approval.
    pub(crate) async fn pending_nodes(&self) -> Result<Vec<Node>, Failure> {
        self.nodes(&ListNodesRequest { phase: Phase::PendingApproval.into(), ..Default::default() }).await
    }

    /// Lists the clusters that match a name or ID prefix, or all clusters if `text` is empty. They
    /// are sorted by name.
    pub(crate) async fn clusters(&self, text: &str) -> Result<Vec<Cluster>, Failure> {
        let request = ListClustersRequest { cluster: text.to_owned(), ..Default::default() };
        let mut clusters = self.list(&request).await?;
        clusters.sort_by_cached_key(muster_health::show::cluster_name);
        Ok(clusters)
    }

    /// Checks whether the user may see more than one cluster.
    pub(crate) async fn has_several_clusters(&self) -> Result<bool, Failure> {
        let request = ListClustersRequest { page_size: 2, ..Default::default() };
        let page = self.call(async |client| client.clusters().list_clusters(request.clone()).await).await?;
        Ok(page.items.len() > 1 || !page.next_page_token.is_empty())
    }

    /// Lists the tokens of `cluster`, or all tokens if it is empty.
    pub(crate) async fn tokens(&self, cluster: &str) -> Result<Vec<Token>, Failure> {
        let request = ListTokensRequest { cluster: cluster.to_owned(), ..Default::default() };
        self.list(&request).await
    }

    /// Finds a node to modify by its ID, a unique ID prefix or its name. Host names and serial
    /// numbers are not accepted, because they are self-reported by the machine.
    ///
    /// # Errors
    /// Fails unless exactly one node matches.
    pub(crate) async fn node_to_change(&self, text: &str, cluster: Option<&str>) -> Result<Node, Failure> {
        let node = self.node(text, cluster).await?;
        let text = text.strip_prefix("node/").unwrap_or(text);
        if node.id.starts_with(text) || node.name == text {
            return Ok(node);
        }
        let id = plain(&node.id);
        let message = format!("no node is named {text:?}; {id} only claims it as its host name or serial number");
        Err(Failure::new(Exit::Conflict, message)
            .with_next(format!("muster describe node {id}, then repeat with its id")))
    }

    /// Finds each of `texts` like [`Self::node_to_change`], and returns the nodes without duplicates.
    ///
    /// # Errors
    /// Fails unless each text matches exactly one node.
    pub(crate) async fn nodes_to_change(&self, texts: &[String], cluster: Option<&str>) -> Result<Vec<Node>, Failure> {
        let mut nodes: Vec<Node> = Vec::new();
        for text in texts {
            let node = self.node_to_change(text, cluster).await?;
            if nodes.iter().all(|other| other.id != node.id) {
                nodes.push(node);
            }
        }
        Ok(nodes)
    }

    /// Finds a node by ID, unique ID prefix, name, host name or serial number. Ignores a leading
    /// `node/`.
    ///
    /// # Errors
    /// Fails unless exactly one node matches.
    pub(crate) async fn node(&self, text: &str, cluster: Option<&str>) -> Result<Node, Failure> {
        let text = text.strip_prefix("node/").unwrap_or(text);
        let (node, cluster) = (text.to_owned(), cluster.unwrap_or_default().to_owned());
        one_node(text, self.nodes(&ListNodesRequest { node, cluster, ..ListNodesRequest::default() }).await?)
    }

    /// Finds a cluster by name, ID or unique ID prefix. Ignores a leading `cluster/`.
    ///
    /// # Errors
    /// Fails unless exactly one cluster matches.
    pub async fn cluster(&self, text: &str) -> Result<Cluster, Failure> {
        let text = text.strip_prefix("cluster/").unwrap_or(text);
        select_unique("cluster", text, self.clusters(text).await?, |cluster| (&cluster.id, name_of(cluster)))
    }

    /// Returns the cluster named by `--cluster`, or the fleet's only cluster if none is named.
    ///
    /// # Errors
    /// Fails if no cluster matches, or if several exist and none is named.
    pub async fn chosen_cluster(&self, named: Option<&str>) -> Result<Cluster, Failure> {
        if let Some(named) = named {
            return self.cluster(named).await;
        }
        let mut clusters = self.clusters("").await?;
        match clusters.len() {
            0 => Err(Failure::new(Exit::Conflict, "there is no cluster yet")
                .with_next("muster cluster create NAME --endpoint HOST:6443 --kubernetes VERSION")),
            1 => Ok(clusters.remove(0)),
            _ => {
                let names: Vec<String> = clusters.iter().map(|cluster| plain(&name_of(cluster))).collect();
                Err(Failure::new(Exit::Usage, format!("there are several clusters: {}", names.join(", ")))
                    .with_next("select one with --cluster"))
            }
        }
    }

    /// Finds a server by ID, including removed servers.
    ///
    /// # Errors
    /// Fails if no server has this ID.
    pub(crate) async fn server_by_id(&self, id: u64) -> Result<Server, Failure> {
        let request = ListServersRequest { server: id, ..ListServersRequest::default() };
        let found = self.call(async |client| client.servers().list_servers(request).await).await?.items;
        found
            .into_iter()
            .find(|server| server.id == id)
            .ok_or_else(|| Failure::not_found(format!("no server {id}")).with_next("muster get servers"))
    }

    /// Finds a server by a user-supplied ID. Ignores a leading `server/`.
    ///
    /// # Errors
    /// Fails if `text` is not a number or no server has this ID.
    pub(crate) async fn server_named(&self, text: &str) -> Result<Server, Failure> {
        match text.strip_prefix("server/").unwrap_or(text).parse() {
            Ok(id) => self.server_by_id(id).await,
            Err(_) => Err(Failure::new(Exit::Usage, format!("invalid server id {text:?}: expected a number"))
                .with_next("muster get servers")),
        }
    }

    /// Lists the events that match `request`.
    ///
    /// # Errors
    /// Fails if the request fails or no server is reachable.
    pub(crate) async fn events(&self, request: &ListEventsRequest) -> Result<Vec<Event>, Failure> {
        Ok(self.list(request).await?.into_iter().map(clear_unknown_reason).collect())
    }

    /// Finds a token by ID or unique ID prefix. Ignores a leading `token/`.
    ///
    /// # Errors
    /// Fails unless exactly one token matches.
    pub(crate) async fn token(&self, text: &str) -> Result<Token, Failure> {
        let text = text.strip_prefix("token/").unwrap_or(text);
        let matching = self.tokens("").await?.into_iter().filter(|token| token.id.starts_with(text)).collect();
        select_unique("token", text, matching, |token| (&token.id, String::new()))
    }
}

/// Clears an event's reason if this version does not recognize it, because an unknown enum value
/// cannot be serialized to JSON.
pub(crate) fn clear_unknown_reason(event: Event) -> Event {
    Event { reason: event.reason().into(), ..event }
}

/// Selects the node that `text` refers to from the candidates that the server returned.
pub(crate) fn one_node(text: &str, found: Vec<Node>) -> Result<Node, Failure> {
    let named = found.iter().filter(|node| node.name == text && !node.cluster.is_empty());
    let clusters: BTreeSet<String> = named.map(|node| plain(&node.cluster)).collect();
    select_unique("node", text, found, |node| (&node.id, node.name.clone())).map_err(|failure| {
        if clusters.len() < 2 {
            return failure;
        }
        let message =
            format!("node {text:?} is ambiguous: it exists in the clusters {}", Vec::from_iter(clusters).join(", "));
        Failure::new(Exit::Conflict, message).with_next("select one with --cluster")
    })
}

fn name_of(cluster: &Cluster) -> String {
    cluster.spec.as_ref().map(|spec| spec.read().name).unwrap_or_default()
}

/// Returns the one resource in `found` that the user's input `text` refers to. An exact ID or name
/// takes precedence over prefix matches.
fn select_unique<T>(
    kind: &str,
    text: &str,
    mut found: Vec<T>,
    id_and_name: impl Fn(&T) -> (&str, String),
) -> Result<T, Failure> {
    // Every ID has the empty prefix, as in `cluster/`.
    if text.is_empty() {
        return Err(
            Failure::new(Exit::Usage, format!("no {kind} is specified")).with_next(format!("muster get {kind}s"))
        );
    }
    if found.len() > 1 {
        let exact = |item: &T| {
            let (id, name) = id_and_name(item);
            id == text || name == text
        };
        if found.iter().filter(|item| exact(item)).count() == 1 {
            found.retain(exact);
        }
    }
    match found.len() {
        0 => {
            // Tokens have no names, so ID prefixes of any length are accepted.
            let is_short =
                kind != "token" && (1..8).contains(&text.len()) && text.bytes().all(|it| it.is_ascii_hexdigit());
            let hint = if is_short { "; an id prefix needs at least 8 characters" } else { "" };
            Err(Failure::not_found(format!("no {kind} {text:?}{hint}")).with_next(format!("muster get {kind}s")))
        }
        1 => Ok(found.remove(0)),
        _ => {
            let ids = found.iter().map(&id_and_name).map(|(id, name)| match name.as_str() {
                "" => plain(id),
                name => format!("{} ({})", plain(id), plain(name)),
            });
            let ids: Vec<String> = ids.collect();
            Err(Failure::new(
                Exit::Conflict,
                format!("{kind} {text:?} is ambiguous, {} matches: {}", ids.len(), ids.join(", ")),
            )
            .with_next("use a longer id prefix"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(text: &str, existing: &[(&'static str, &'static str)]) -> Result<&'static str, Failure> {
        select_unique("node", text, existing.to_vec(), |(id, name)| (id, (*name).to_owned())).map(|(id, _)| id)
    }

    #[test]
    fn lookup_by_id_prefix_returns_the_single_match_and_fails_if_nothing_matches() {
        assert_eq!(find("7f", &[("7f3c", "n1")]), Ok("7f3c"));
        let failure = find("7f", &[]).unwrap_err();
        assert_eq!(
            (failure.exit, failure.message.as_str()),
            (Exit::Conflict, "no node \"7f\"; an id prefix needs at least 8 characters")
        );
    }

    #[test]
    fn empty_text_does_not_select_the_only_resource() {
        assert_eq!(find("", &[("7f3c", "n1")]).unwrap_err().exit, Exit::Usage);
    }

    #[test]
    fn exact_name_takes_precedence_over_prefix() {
        assert_eq!(find("7f", &[("7f3c", "n1"), ("aa01", "7f")]), Ok("aa01"));
    }

    #[test]
    fn error_for_ambiguous_prefix_lists_the_candidates() {
        let failure = find("7f", &[("7f3c", "n1"), ("7f3d", "")]).unwrap_err();
        assert_eq!(failure.exit, Exit::Conflict);
        assert_eq!(failure.message, "node \"7f\" is ambiguous, 2 matches: 7f3c (n1), 7f3d");
    }

    #[test]
    fn name_used_in_two_clusters_is_ambiguous() {
        assert_eq!(find("n1", &[("7f3c", "n1"), ("aa01", "n1")]).unwrap_err().exit, Exit::Conflict);
    }
}
