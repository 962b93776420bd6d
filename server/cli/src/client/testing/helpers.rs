//! Helpers shared by the fake server's handlers.

use super::*;

/// Starts a server on loopback and returns a session with it.
pub(crate) async fn mk_session(world: World) -> (Session, Fake) {
    let fake = Fake::new(world);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let server = tonic::transport::Server::builder().add_routes(routes(fake.clone(), usize::MAX, usize::MAX));
    tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
    let uri = format!("http://{address}/").parse().unwrap();
    (Session::new(vec![uri], None, None), fake)
}

pub(super) fn open_ended_stream<T: Send + 'static>(items: Vec<T>) -> RpcResult<Items<T>> {
    let items = tokio_stream::iter(items.into_iter().map(Ok));
    Ok(Response::new(Box::pin(items.chain(tokio_stream::pending()))))
}

impl Fake {
    pub(crate) fn new(world: World) -> Self {
        Self(Arc::new(Mutex::new(world)))
    }

    pub(crate) fn world(&self) -> MutexGuard<'_, World> {
        self.0.lock().unwrap()
    }

    /// Counts a call and locks the state, or returns the error configured in `refuse`.
    pub(super) fn begin_call(&self) -> Result<MutexGuard<'_, World>, Refusal> {
        let mut world = self.world();
        world.calls += 1;
        match &world.refuse {
            Some(refusal) => Err(refusal.clone()),
            None => Ok(world),
        }
    }

    pub(super) fn node(&self, action: &str, request: NodeRequest) -> RpcResult<Node> {
        let mut world = self.begin_call()?;
        assert!(!request.request_id.is_empty());
        world.changes.push(format!("{action} {} {}", request.node, request.reason).trim_end().to_owned());
        world.node(&request.node)
    }

    pub(super) fn server(&self, id: u64, change: String) -> RpcResult<Server> {
        let mut world = self.begin_call()?;
        world.changes.push(change.trim_end().to_owned());
        let server = world.servers.items.iter().find(|server| server.id == id).cloned();
        server.map(Response::new).ok_or_else(|| Refusal::not_found(format!("no server {id}")))
    }
}
