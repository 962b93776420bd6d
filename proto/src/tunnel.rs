//! Both ends of a `Tunnel` call, which carries one TCP connection between a server and a service on
//! a control plane node.

use std::pin::Pin;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc;
use tokio_stream::{Stream, StreamExt as _, wrappers::ReceiverStream};

use crate::join::v1::{TunnelFrame, TunnelOpened, TunnelTarget, tunnel_frame::Frame};

/// The maximum payload of a frame, which is the size of one TLS record.
const FRAME_BYTES: usize = 16 * 1024;
/// The maximum number of frames queued for sending.
const QUEUED_FRAMES: usize = 4;

/// One end of a `Tunnel` call. Dropping it ends the call.
pub struct Tunnel {
    outgoing: mpsc::Sender<TunnelFrame>,
    incoming: Pin<Box<dyn Stream<Item = TunnelFrame> + Send>>,
}

/// The error returned when a server cannot connect to a service on a node through the node's agent.
#[derive(Debug, PartialEq, Eq)]
pub enum OpenError {
    /// The `Tunnel` call ended before the agent answered, so it is unknown whether the requested
    /// service is reachable.
    Closed,
    /// The agent could not connect to the requested service. Contains the agent's error message,
    /// which is untrusted input.
    Target(String),
}

/// Creates the queue for a tunnel's outgoing frames. Pass the sender to [`Tunnel::new`] and the
/// stream to tonic.
#[must_use]
pub fn channel() -> (mpsc::Sender<TunnelFrame>, ReceiverStream<TunnelFrame>) {
    let (sender, receiver) = mpsc::channel(QUEUED_FRAMES);
    (sender, receiver.into())
}

impl Tunnel {
    /// Creates a tunnel from the outgoing and incoming frame streams of a `Tunnel` gRPC call. An
    /// error in `incoming` ends the tunnel.
    pub fn new(
        outgoing: mpsc::Sender<TunnelFrame>,
        incoming: impl Stream<Item = tonic::Result<TunnelFrame>> + Send + 'static,
    ) -> Self {
        Self { outgoing, incoming: Box::pin(incoming.map_while(Result::ok)) }
    }

    /// Returns whether the tunnel's gRPC call has ended, as detected by its outgoing stream being
    /// closed.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.outgoing.is_closed()
    }

    /// Asks the agent to connect to `target`.
    ///
    /// # Errors
    /// Returns an [`OpenError`] if the call ends or the agent cannot connect.
    pub async fn open(&mut self, target: TunnelTarget) -> Result<(), OpenError> {
        send(&self.outgoing, Frame::Open(target.into())).await.ok_or(OpenError::Closed)?;
        match self.next().await {
            Some(Frame::Opened(TunnelOpened { error })) if error.is_empty() => Ok(()),
            Some(Frame::Opened(TunnelOpened { error })) => Err(OpenError::Target(error)),
            Some(Frame::Open(_) | Frame::Data(_)) | None => Err(OpenError::Closed),
        }
    }

    /// Waits on the agent's end of the tunnel until the server names the service to connect to.
    /// Returns `None` if the gRPC call ends first.
    pub async fn requested(&mut self) -> Option<TunnelTarget> {
        let Frame::Open(target) = self.next().await? else { return None };
        Some(target.try_into().unwrap_or(TunnelTarget::Unspecified))
    }

    /// Answers a server's request to connect to a service on this machine. If `connection` is `Ok`,
    /// relays its bytes through the tunnel. Otherwise, sends the error message to the server.
    /// Returns when the gRPC call ends.
    pub async fn answer(mut self, connection: Result<impl AsyncRead + AsyncWrite, String>) {
        let error = connection.as_ref().err().cloned().unwrap_or_default();
        send(&self.outgoing, Frame::Opened(TunnelOpened { error })).await;
        if let Ok(connection) = connection {
            self.copy(connection).await;
        }
        // Dropping the response now would reset the stream, and discard the last frames.
        drop(self.outgoing);
        while self.incoming.next().await.is_some() {}
    }

    /// Copies bytes in both directions between the tunnel and `connection` until either closes.
    pub async fn copy(&mut self, connection: impl AsyncRead + AsyncWrite) {
        let (mut reader, mut writer) = tokio::io::split(connection);
        let Self { outgoing, incoming } = self;
        let sending = async {
            let mut buffer = vec![0; FRAME_BYTES];
            while let Ok(length @ 1..) = reader.read(&mut buffer).await
                && send(outgoing, Frame::Data(buffer[..length].to_vec())).await.is_some()
            {}
        };
        let receiving = async {
            while let Some(TunnelFrame { frame: Some(Frame::Data(data)) }) = incoming.next().await
                && writer.write_all(&data).await.is_ok()
            {}
        };
        tokio::select! {
            () = sending => {}
            () = receiving => {}
        }
    }

    /// Forwards frames in both directions between this tunnel and `other` until either closes.
    pub async fn splice(mut self, mut other: Self) {
        let forward = async |from: &mut Pin<Box<dyn Stream<Item = TunnelFrame> + Send>>, to: &mpsc::Sender<_>| {
            while let Some(frame) = from.next().await
                && to.send(frame).await.is_ok()
            {}
        };
        tokio::select! {
            () = forward(&mut self.incoming, &other.outgoing) => {}
            () = forward(&mut other.incoming, &self.outgoing) => {}
        }
    }

    async fn next(&mut self) -> Option<Frame> {
        self.incoming.next().await?.frame
    }
}

async fn send(outgoing: &mpsc::Sender<TunnelFrame>, frame: Frame) -> Option<()> {
    outgoing.send(TunnelFrame { frame: Some(frame) }).await.ok()
}
