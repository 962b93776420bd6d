//! Reads all pages of a list.

use muster_proto::admin::v1;
use tonic::{Response, Status};

use super::{Client, Session};
use crate::exit::Failure;

/// The items of one page, and the token of the next page.
type Page<T> = Response<(Vec<T>, String)>;

/// The request of a list RPC.
pub(crate) trait ListRequest {
    type Item;

    /// Fetches the page that `page_token` names, or the first page if it is empty.
    async fn page(&self, client: Client, page_token: String) -> Result<Page<Self::Item>, Status>;
}

macro_rules! list_requests {
    ($($service:ident.$method:ident($request:ident) -> $item:ident;)+) => {$(
        impl ListRequest for v1::$request {
            type Item = v1::$item;

            async fn page(&self, client: Client, page_token: String) -> Result<Page<Self::Item>, Status> {
                let response = client.$service().$method(Self { page_token, ..self.clone() }).await?;
                Ok(response.map(|list| (list.items, list.next_page_token)))
            }
        }
    )+};
}

list_requests! {
    clusters.list_clusters(ListClustersRequest) -> Cluster;
    fleet.list_events(ListEventsRequest) -> Event;
    jobs.list_jobs(ListJobsRequest) -> Job;
    jobs.list_locks(ListLocksRequest) -> ClusterLock;
    nodes.list_nodes(ListNodesRequest) -> Node;
    operations.list_operations(ListOperationsRequest) -> Operation;
    power.list_bmcs(ListBmcsRequest) -> Bmc;
    tokens.list_tokens(ListTokensRequest) -> Token;
    users.list_users(ListUsersRequest) -> User;
}

impl Session {
    /// Lists all items that match `request`. If a server fails, another continues with the next page.
    ///
    /// # Errors
    /// Fails if any page cannot be fetched.
    pub(crate) async fn list<R: ListRequest>(&self, request: &R) -> Result<Vec<R::Item>, Failure> {
        let (mut all, mut token) = (Vec::new(), String::new());
        loop {
            let (items, next) = Box::pin(self.call(async |client| request.page(client, token.clone()).await)).await?;
            all.extend(items);
            if next.is_empty() {
                return Ok(all);
            }
            token = next;
        }
    }
}
