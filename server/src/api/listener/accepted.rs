//! The I/O wrapper around an accepted connection that is passed to the HTTP/2 server.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    pin::Pin,
    task::{Context, Poll, ready},
};

use muster_trust::{Peer, Role};
use rustls_pki_types::CertificateDer;
use tokio::{
    io::{AsyncRead, AsyncWrite, BufWriter, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::server::TlsStream;
use tokio_util::sync::{DropGuard, WaitForCancellationFutureOwned};
use tonic::transport::server::Connected;

use super::{Connection, idle::IdleTimeout};
use crate::web::connection_limits::ConnectionSlot;

/// The maximum payload of a TLS record (RFC 8446, 5.1), used as the write buffer size of user
/// connections. There are too many nodes to give each such a buffer.
const RECORD_BYTES: usize = 16 * 1024;
/// The write buffer size of node connections. It fits the initial HTTP/2 frames: settings, a window
/// update and an acknowledgement.
const PREFACE_BYTES: usize = 128;

/// A connection that has completed its TLS handshake, or an in-process connection that needs none.
pub struct Accepted<S = TlsStream<TcpStream>> {
    /// Boxed because a connection's task stores several copies of this struct.
    stream: BufWriter<Box<S>>,
    connection: Connection,
    patience: Option<IdleTimeout>,
    /// Completes when the connection must be closed. Set only for users and servers.
    over: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
    /// Whether to skip the next flush, which is the first on a node connection. It would carry only
    /// the server's settings, which can be sent with the acknowledgement of the agent's: a client
    /// sends its settings without waiting (RFC 9113, 3.4).
    holds_preface: bool,
    _gone: DropGuard,
    _place: Option<ConnectionSlot>,
    _of_node: Option<ConnectionSlot<(), String>>,
}

impl Accepted {
    /// Returns the certificate chain that the client presented, leaf first.
    pub(in crate::api) fn certificates(&self) -> &[CertificateDer<'static>] {
        self.stream.get_ref().get_ref().1.peer_certificates().unwrap_or_default()
    }
}

impl<S: AsyncWrite + Unpin> Accepted<S> {
    pub(super) fn new(stream: S, connection: Connection) -> Self {
        let role = connection.peer.as_ref().map(|peer| peer.spiffe.role());
        let over = matches!(role, Some(Role::Operator | Role::Server)).then(|| Box::pin(connection.closed()));
        let _gone = connection.over.clone().drop_guard();
        let bytes = match role {
            Some(Role::Operator) => RECORD_BYTES,
            Some(Role::Node) => PREFACE_BYTES,
            Some(Role::Server) | None => 0,
        };
        let (stream, holds_preface) = (BufWriter::with_capacity(bytes, Box::new(stream)), role == Some(Role::Node));
        Self { stream, connection, patience: None, over, holds_preface, _gone, _place: None, _of_node: None }
    }

    /// Attaches the connection's slots, which are held until it is dropped, and its idle timeout.
    pub(super) fn limited(
        self,
        patience: Option<IdleTimeout>,
        slot: ConnectionSlot,
        of_node: Option<ConnectionSlot<(), String>>,
    ) -> Self {
        Self { patience, _place: Some(slot), _of_node: of_node, ..self }
    }

    /// Wraps an in-process connection whose caller has already been authenticated.
    pub(in crate::api) fn in_process(stream: S, caller: Peer) -> Self {
        Self::new(stream, Connection::new(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), Some(caller)))
    }

    /// Returns the stream, or an error if the connection has been idle for too long or must be
    /// closed.
    fn live(&mut self, cx: &mut Context<'_>) -> io::Result<Pin<&mut BufWriter<Box<S>>>> {
        let is_over = self.connection.over.is_cancelled();
        if self.over.as_mut().is_some_and(|over| is_over || over.as_mut().poll(cx).is_ready()) {
            return Err(io::Error::new(io::ErrorKind::ConnectionAborted, "the caller is no longer trusted"));
        }
        if let Some(patience) = &mut self.patience {
            patience.check(cx)?;
        }
        Ok(Pin::new(&mut self.stream))
    }
}

impl<S: Unpin> Connected for Accepted<S> {
    type ConnectInfo = Connection;
    fn connect_info(&self) -> Connection {
        self.connection.clone()
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Accepted<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let read = ready!(self.live(cx)?.poll_read(cx, buf));
        self.connection.heard.note(&read);
        Poll::Ready(read)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Accepted<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.live(cx)?.poll_write(cx, buf)
    }
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.live(cx)?.poll_write_vectored(cx, bufs)
    }
    /// Returns `false` for user connections. h2 then sends the headers, up to 1 KiB of response and
    /// the trailers in one TLS record instead of two, which wakes the client only once.
    fn is_write_vectored(&self) -> bool {
        let is_operator = self.connection.peer.as_ref().is_some_and(|peer| peer.spiffe.role() == Role::Operator);
        !is_operator && self.stream.get_ref().is_write_vectored()
    }
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if std::mem::take(&mut self.holds_preface) {
            return Poll::Ready(Ok(()));
        }
        self.live(cx)?.poll_flush(cx)
    }
    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
