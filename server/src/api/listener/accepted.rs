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
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::server::TlsStream;
use tokio_util::sync::{DropGuard, WaitForCancellationFutureOwned};
use tonic::transport::server::Connected;

use super::{CallPolicy, Connection, idle::IdleTimeout};
use crate::web::connection_limits::ConnectionSlot;

/// A connection that has completed its TLS handshake, or an in-process connection that needs none.
pub struct Accepted<S = TlsStream<TcpStream>> {
    /// The underlying I/O stream, boxed to keep this struct small.
    stream: Box<S>,
    connection: Connection,
    idle_timeout: Option<IdleTimeout>,
    /// Completes when the connection must be closed. Set only for connections from users and other
    /// servers.
    close_signal: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
    _close_guard: DropGuard,
    _slot: Option<ConnectionSlot>,
    _principal_slot: Option<ConnectionSlot<(), String>>,
}

impl Accepted {
    /// Returns the certificate chain that the client presented, leaf first.
    pub(crate) fn certificates(&self) -> &[CertificateDer<'static>] {
        self.stream.get_ref().1.peer_certificates().unwrap_or_default()
    }
}

impl<S: AsyncWrite + Unpin> Accepted<S> {
    pub(super) fn new(stream: S, connection: Connection) -> Self {
        let role = connection.peer.as_ref().map(|peer| peer.spiffe.role());
        let close_signal = matches!(role, Some(Role::User | Role::Server)).then(|| Box::pin(connection.closed()));
        let _close_guard = connection.close_signal.clone().drop_guard();
        Self {
            stream: Box::new(stream),
            connection,
            idle_timeout: None,
            close_signal,
            _close_guard,
            _slot: None,
            _principal_slot: None,
        }
    }

    /// Attaches an idle timeout and the guards that count this connection against the listener's
    /// connection limits until it is dropped.
    pub(super) fn limited(self, idle_timeout: Option<IdleTimeout>, slot: ConnectionSlot) -> Self {
        Self { idle_timeout, _slot: Some(slot), ..self }
    }

    /// Attaches the guard that counts this connection against the limit of its user or node.
    pub(crate) fn counted(self, slot: ConnectionSlot<(), String>) -> Self {
        Self { _principal_slot: Some(slot), ..self }
    }

    /// Sets how the limiter treats this connection's calls.
    pub(crate) fn with_call_policy(mut self, policy: CallPolicy) -> Self {
        self.connection.call_policy = policy;
        self
    }

    /// Wraps an in-process connection whose caller has already been authenticated.
    pub(crate) fn in_process(stream: S, caller: Peer) -> Self {
        Self::new(stream, Connection::new(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), Some(caller)))
    }

    /// Returns the stream, or an error if the connection has been idle for too long or must be
    /// closed.
    fn live(&mut self, cx: &mut Context<'_>) -> io::Result<Pin<&mut Box<S>>> {
        let is_closed = self.connection.close_signal.is_cancelled();
        if self.close_signal.as_mut().is_some_and(|close_signal| is_closed || close_signal.as_mut().poll(cx).is_ready())
        {
            return Err(io::Error::new(io::ErrorKind::ConnectionAborted, "the caller is no longer trusted"));
        }
        if let Some(idle_timeout) = &mut self.idle_timeout {
            idle_timeout.check(cx)?;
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
        self.connection.last_activity.note(&read);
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
    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.live(cx)?.poll_flush(cx)
    }
    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
