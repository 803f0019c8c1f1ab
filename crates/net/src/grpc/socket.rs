//! A connection that a cancellation token can close. tonic runs each connection in its own task, which would
//! otherwise outlive the server.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::OwnedSemaphorePermit;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::{CancellationToken, DropGuard, WaitForCancellationFutureOwned};
use tonic::transport::server::Connected;

use crate::tls::Peer;
use crate::tls::connection::Connection;

/// The underlying stream.
pub(super) enum Transport {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
}

/// A connection whose reads and writes fail once `cut` is cancelled. Cancelling also wakes a pending read.
pub(crate) struct Socket {
    transport: Transport,
    connection: Connection,
    cut: CancellationToken,
    cut_wait: Pin<Box<WaitForCancellationFutureOwned>>,
    /// Cancels `cut` on drop, so that watchers see that the connection has closed.
    _closed: DropGuard,
    _permit: OwnedSemaphorePermit,
}

impl Socket {
    /// `cut` must belong to this connection alone: cancelling it closes the connection, and dropping the
    /// socket cancels it. Dropping the socket also releases `permit`.
    pub(super) fn new(
        transport: Transport,
        peer: Option<Peer>,
        permit: OwnedSemaphorePermit,
        cut: CancellationToken,
    ) -> Self {
        let cut_wait = Box::pin(cut.clone().cancelled_owned());
        let (tcp, chain) = match &transport {
            Transport::Plain(tcp) => (tcp, None),
            Transport::Tls(tls) => (tls.get_ref().0, tls.get_ref().1.peer_certificates()),
        };
        let certificate = chain.and_then(<[_]>::first).map(|leaf| leaf.as_ref().into());
        let connection = Connection { remote: tcp.peer_addr().ok(), peer, certificate };
        let closed = cut.clone().drop_guard();
        Self { transport, connection, cut, cut_wait, _closed: closed, _permit: permit }
    }

    fn check(&self) -> io::Result<()> {
        if self.cut.is_cancelled() { Err(stopping()) } else { Ok(()) }
    }
}

fn stopping() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, "the server is stopping")
}

impl Connected for Socket {
    type ConnectInfo = Connection;

    fn connect_info(&self) -> Connection {
        self.connection.clone()
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        // A connection always has a read pending, so registering the waker here is enough to notice
        // cancellation.
        if self.cut.is_cancelled() || self.cut_wait.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(stopping()));
        }
        match &mut self.transport {
            Transport::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Transport::Tls(stream) => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.check()?;
        match &mut self.transport {
            Transport::Plain(stream) => Pin::new(stream).poll_write(cx, buf),
            Transport::Tls(stream) => Pin::new(stream).poll_write(cx, buf),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.transport {
            Transport::Plain(stream) => Pin::new(stream).poll_flush(cx),
            Transport::Tls(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.transport {
            Transport::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Transport::Tls(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        match &mut self.transport {
            Transport::Plain(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
            Transport::Tls(stream) => Pin::new(stream).poll_write_vectored(cx, bufs),
        }
    }

    fn is_write_vectored(&self) -> bool {
        match &self.transport {
            Transport::Plain(stream) => stream.is_write_vectored(),
            Transport::Tls(stream) => stream.is_write_vectored(),
        }
    }
}
