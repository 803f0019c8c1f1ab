//! Accepts connections, enforces the connection limit and performs TLS handshakes.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::{Stream, StreamExt as _, stream};
use prometheus_client::metrics::counter::Counter;
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::recheck::Recheck;
use super::socket::{Socket, Transport};
use crate::listen::{Listener, next_connection};
use crate::log_limit::LogLimit;
use crate::tls::{Leaf, Tls, explain};

/// Maximum concurrent handshakes. Further connections wait in the listen backlog.
const HANDSHAKES: usize = 256;
/// Timeout of one handshake.
const HANDSHAKE: Duration = Duration::from_secs(10);
/// Minimum time between two log lines about failed handshakes.
const LOG_FAILURES_EVERY: Duration = Duration::from_secs(1);
/// Time that a refused client gets to read the TLS alert.
const LINGER: Duration = Duration::from_millis(250);

/// Returns an endless stream of connections. Failed accepts are retried, and a failed handshake closes only
/// its own connection. A TLS connection is closed when its certificate expires or is revoked or denied, and
/// when it is older than `oldest`.
pub(crate) fn accept(
    listener: Listener,
    tls: Option<Tls>,
    connection_limit: ConnectionLimit,
    oldest: Duration,
    cut: CancellationToken,
) -> impl Stream<Item = std::io::Result<Socket>> {
    match tls {
        None => plain(listener, connection_limit, cut).left_stream(),
        Some(tls) => secure(listener, tls, connection_limit, oldest, cut).right_stream(),
    }
}

/// Limits the number of open connections. A connection above the limit is closed immediately.
#[derive(Debug, Clone)]
pub(crate) struct ConnectionLimit {
    permits: Arc<Semaphore>,
    limit: usize,
    refused: Counter,
    log_limit: Arc<Mutex<LogLimit>>,
}

impl ConnectionLimit {
    /// Allows `limit` connections; `refused` counts those above it.
    pub(crate) fn new(limit: usize, refused: Counter) -> Self {
        let limit = limit.min(Semaphore::MAX_PERMITS);
        Self { permits: Arc::new(Semaphore::new(limit)), limit, refused, log_limit: Arc::default() }
    }

    fn take(&self, stream: &TcpStream) -> Option<OwnedSemaphorePermit> {
        let permit = Arc::clone(&self.permits).try_acquire_owned().ok();
        if permit.is_none() {
            self.refused.inc();
            let mut log_limit = self.log_limit.lock().unwrap_or_else(PoisonError::into_inner);
            if let Some(suppressed) = log_limit.pass() {
                let from = stream.peer_addr().ok().map(|addr| addr.to_string());
                tracing::warn!(
                    from,
                    limit = self.limit,
                    suppressed,
                    "connection limit reached; closing new connections"
                );
            }
        }
        permit
    }
}

fn plain(
    listener: Listener,
    connection_limit: ConnectionLimit,
    cut: CancellationToken,
) -> impl Stream<Item = std::io::Result<Socket>> {
    let socket = listener.into_socket();
    stream::unfold(socket, async |socket| Some((next_connection(&socket).await, socket))).filter_map(
        move |stream| {
            let socket = connection_limit
                .take(&stream)
                .map(|permit| Socket::new(Transport::Plain(stream), None, permit, cut.child_token()));
            std::future::ready(socket.map(Ok))
        },
    )
}

fn secure(
    listener: Listener,
    tls: Tls,
    connection_limit: ConnectionLimit,
    oldest: Duration,
    cut: CancellationToken,
) -> impl Stream<Item = std::io::Result<Socket>> {
    let (done, ready) = mpsc::channel(1);
    let recheck = Recheck::start(tls.clone(), oldest);
    let accepting = tokio::spawn(async move {
        let failures = Arc::new(Mutex::new(LogLimit::every(LOG_FAILURES_EVERY)));
        let socket = listener.into_socket();
        let slots = Arc::new(Semaphore::new(HANDSHAKES));
        // The semaphore is never closed, so this loop runs until the task is aborted.
        while let Ok(slot) = Arc::clone(&slots).acquire_owned().await {
            let stream = next_connection(&socket).await;
            let Some(permit) = connection_limit.take(&stream) else { continue };
            let (tls, cut, done, failures) = (tls.clone(), cut.clone(), done.clone(), failures.clone());
            let recheck = recheck.clone();
            tokio::spawn(async move {
                if let Some(socket) = handshake(stream, &tls, permit, &recheck, cut, &failures).await {
                    drop(slot);
                    // Sending fails only if the server has stopped. The connection is then dropped.
                    let _ = done.send(Ok(socket)).await;
                }
            });
        }
    });
    // Abort the task when the stream is dropped, so that a stopped server frees its port.
    let accepting = tokio_util::task::AbortOnDropHandle::new(accepting);
    stream::unfold((ready, accepting), async |(mut ready, accepting)| {
        Some((ready.recv().await?, (ready, accepting)))
    })
}

async fn handshake(
    stream: TcpStream,
    tls: &Tls,
    permit: OwnedSemaphorePermit,
    recheck: &Recheck,
    cut: CancellationToken,
    failures: &Mutex<LogLimit>,
) -> Option<Socket> {
    let from = stream.peer_addr().map_or_else(|_| "unknown".to_owned(), |addr| addr.to_string());
    let accepting = TlsAcceptor::from(tls.server()).accept(stream).into_fallible();
    let (error, refused) = match cut.run_until_cancelled(timeout(HANDSHAKE, accepting)).await? {
        Ok(Ok(stream)) => {
            let leaf = Leaf::of(stream.get_ref().1.peer_certificates());
            let peer = tls.judge(&leaf);
            let cut = cut.child_token();
            recheck.add(leaf, from, cut.clone());
            return Some(Socket::new(Transport::Tls(Box::new(stream)), Some(peer), permit, cut));
        }
        Ok(Err((error, _))) if crate::describe::is_hang_up(&error) => return None,
        Ok(Err((error, stream))) => (explain::handshake(&error, "client", tls.files()), Some(stream)),
        Err(_elapsed) => (format!("the handshake took longer than {}s", HANDSHAKE.as_secs()), None),
    };
    let suppressed = failures.lock().unwrap_or_else(PoisonError::into_inner).pass();
    if let Some(suppressed) = suppressed {
        tracing::warn!(from, error, suppressed, "TLS handshake failed");
    }
    // Closing a socket with unread data resets it, and the client would lose the alert that gives the reason.
    let _ = timeout(LINGER, tokio::io::copy(&mut refused?, &mut tokio::io::sink())).await;
    None
}
