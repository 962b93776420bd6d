//! A connection as HTTP gets it.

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

use super::{Connection, idle::Patience};
use crate::web::places::ConnectionSlot;

/// The most that one TLS record holds (RFC 8446, 5.1). So much of an answer to an operator is
/// collected before it is written. Machines are too many to have such a buffer each.
const RECORD_BYTES: usize = 16 * 1024;
/// Room for the frames with which HTTP/2 begins: settings, a window, an acknowledgement.
const PREFACE_BYTES: usize = 128;

/// A connection whose handshake is done, or that needs none.
pub struct Accepted<S = TlsStream<TcpStream>> {
    /// Boxed, because the task of a connection has room for several copies of this.
    stream: BufWriter<Box<S>>,
    connection: Connection,
    patience: Option<Patience>,
    /// Completes when the connection must be closed. Set only for operators and servers.
    over: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
    /// Set for a node until the first flush. That one has only this server's settings, and they
    /// leave with the acknowledgement of the agent's: a client sends its own without waiting
    /// (RFC 9113, 3.4).
    holds_preface: bool,
    _gone: DropGuard,
    _place: Option<ConnectionSlot>,
    _of_node: Option<ConnectionSlot<(), String>>,
}

impl Accepted {
    /// The certificates that the caller presented, leaf first.
    pub(in crate::api) fn certificates(&self) -> &[CertificateDer<'static>] {
        self.stream.get_ref().get_ref().1.peer_certificates().unwrap_or_default()
    }
}

impl<S: AsyncWrite + Unpin> Accepted<S> {
    pub(super) fn new(stream: S, connection: Connection) -> Self {
        let role = connection.peer.as_ref().map(|peer| peer.spiffe.role());
        let over = matches!(role, Some(Role::Operator | Role::Server)).then(|| Box::pin(connection.until_over()));
        let _gone = connection.over.clone().drop_guard();
        let bytes = match role {
            Some(Role::Operator) => RECORD_BYTES,
            Some(Role::Node) => PREFACE_BYTES,
            Some(Role::Server) | None => 0,
        };
        let (stream, holds_preface) = (BufWriter::with_capacity(bytes, Box::new(stream)), role == Some(Role::Node));
        Self { stream, connection, patience: None, over, holds_preface, _gone, _place: None, _of_node: None }
    }

    /// Holds the slots as long as the connection lasts, and ends it when it is idle for too long.
    pub(super) fn limited(
        self,
        patience: Option<Patience>,
        slot: ConnectionSlot,
        of_node: Option<ConnectionSlot<(), String>>,
    ) -> Self {
        Self { patience, _place: Some(slot), _of_node: of_node, ..self }
    }

    /// An in-process connection, whose caller was authenticated before.
    pub(in crate::api) fn from_inside(stream: S, caller: Peer) -> Self {
        Self::new(stream, Connection::new(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), Some(caller)))
    }

    /// The stream, unless it has been idle for too long, or must end.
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
    /// False for operators. h2 then sends the headers, up to 1 KiB of a response and its end in one
    /// TLS record instead of two, which wakes the client only once.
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
