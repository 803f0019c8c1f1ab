//! gRPC client channels: they connect on first use, send keep-alives while idle, and never retry a request.
//!
//! After a failure the channel reconnects at the next request. The caller decides whether to retry and how long to
//! wait (see [`crate::backoff`]).

use std::time::Duration;

use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tonic::codegen::http::Uri;
use tonic::transport::{Channel, Endpoint};
use tower::{BoxError, ServiceExt as _};

use crate::listen::Addr;
use crate::tls::explain::Explained;
use crate::tls::{Summary, Tls};
use crate::{describe, limits};

/// What an HTTP/2 client sends first: the preface and empty settings.
const HTTP2_GREETING: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// Why no channel was made. Connecting itself fails later, at the first request.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The text is no `host:port`.
    #[error("{addr:?} is not an address to connect to: {problem}; write host:port")]
    Syntax {
        /// The flag's value.
        addr: String,
        /// What is wrong with it.
        problem: &'static str,
    },
    /// A scheme that needs TLS.
    #[error(
        "{addr:?} asks for TLS by its scheme; write host:port, TLS comes from --tls-cert, --tls-key and --tls-ca"
    )]
    Tls {
        /// The flag's value.
        addr: String,
    },
}

/// Timings of a channel.
#[derive(Debug, Clone, PartialEq)]
pub struct Options {
    /// How long one attempt to connect may take.
    pub connect_timeout: Duration,
    /// Silence after which a ping is sent, also while no request runs.
    pub keep_alive_interval: Duration,
    /// How long a ping may stay unanswered.
    pub keep_alive_timeout: Duration,
    /// TLS on this edge; `None` for plaintext. [`Tls::expecting`] says what the server's certificate must show.
    pub tls: Option<Tls>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            connect_timeout: limits::CONNECT_TIMEOUT,
            keep_alive_interval: limits::KEEP_ALIVE_INTERVAL,
            keep_alive_timeout: limits::KEEP_ALIVE_TIMEOUT,
            tls: None,
        }
    }
}

impl Options {
    /// The default timings, with this TLS.
    #[must_use]
    pub fn with_tls(tls: Option<Tls>) -> Self {
        Self { tls, ..Self::default() }
    }
}

/// A channel to `addr`, `host:port` with an optional `http://`, or gRPC's `dns:///`, before it. Opens no connection
/// yet; must run on a tokio runtime.
///
/// # Errors
/// When `addr` cannot be an address.
pub fn connect_lazy(addr: &str, options: &Options) -> Result<Channel, Error> {
    let dialler = Dialler::new(addr, options)?;
    let endpoint = Endpoint::from(dialler.uri.clone())
        .connect_timeout(options.connect_timeout)
        .http2_keep_alive_interval(options.keep_alive_interval)
        .keep_alive_timeout(options.keep_alive_timeout)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(limits::WINDOW_BYTES)
        .initial_connection_window_size(limits::WINDOW_BYTES);
    Ok(endpoint.connect_with_connector_lazy(tower::service_fn(move |_: Uri| {
        let dialler = dialler.clone();
        async move { Box::pin(dialler.dial()).await.map(|(stream, _)| TokioIo::new(stream)) }
    })))
}

/// Connects once and waits for the server's first bytes, without making a call. Returns its certificate under TLS.
///
/// # Errors
/// Why no call could be made, in words for people.
pub async fn probe(addr: &str, options: &Options) -> Result<Option<Summary>, String> {
    let greet = async {
        let (mut stream, certificate) = Box::pin(Dialler::new(addr, options)?.dial()).await?;
        // A refusal is in what the server has sent, even when writing fails.
        let _ = stream.write_all(HTTP2_GREETING).await;
        let _ = stream.flush().await;
        stream.read_exact(&mut [0; 9]).await?;
        Ok::<_, BoxError>(certificate)
    };
    let limit = options.connect_timeout;
    let greeted = tokio::time::timeout(limit, greet)
        .await
        .map_err(|_| format!("no answer within {}", describe::duration(limit)))?;
    greeted.map_err(|error| match error.downcast_ref() {
        Some(error) if describe::is_hang_up(error) => {
            format!("{}; {}", describe::CLOSED, describe::CHECK_PORT)
        }
        _ => describe::error(&*error),
    })
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

#[derive(Clone)]
struct Dialler {
    uri: Uri,
    connect_timeout: Duration,
    tls: Option<(Tls, ServerName<'static>)>,
}

impl Dialler {
    fn new(addr: &str, options: &Options) -> Result<Self, Error> {
        let syntax = |problem| Error::Syntax { addr: addr.to_owned(), problem };
        if addr.starts_with("https://") {
            return Err(Error::Tls { addr: addr.to_owned() });
        }
        let target =
            ["http://", "dns:///"].iter().find_map(|scheme| addr.strip_prefix(scheme)).unwrap_or(addr);
        if target.starts_with("dns://") {
            return Err(syntax("a DNS server cannot be named (dns:///host:port uses the system's resolver)"));
        }
        if target.contains("://") {
            return Err(syntax("its scheme is neither http:// nor dns:///"));
        }
        let parsed = target.parse::<Addr>().map_err(|e| match e {
            crate::listen::Error::Syntax { problem, .. } => syntax(problem),
            _ => syntax("it cannot be parsed"),
        })?;
        if parsed.host().is_empty() {
            return Err(syntax("it has no host"));
        }
        if parsed.port() == 0 {
            return Err(syntax("port 0 cannot be dialled"));
        }
        let uri =
            format!("http://{parsed}").parse().map_err(|_| syntax("it is not a valid host and port"))?;
        let with_host = |tls: Tls| ServerName::try_from(parsed.host().to_owned()).map(|host| (tls, host));
        let tls = options.tls.clone().map(with_host).transpose();
        let tls =
            tls.map_err(|_| syntax("its host is not a valid DNS name or IP address for a TLS certificate"))?;
        Ok(Self { uri, connect_timeout: options.connect_timeout, tls })
    }

    async fn dial(self) -> Result<(Box<dyn Stream>, Option<Summary>), BoxError> {
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        connector.set_connect_timeout(Some(self.connect_timeout));
        let stream: TcpStream = connector.oneshot(self.uri).await?.into_inner();
        let Some((tls, host)) = self.tls else { return Ok((Box::new(Explained::new(stream, None)), None)) };
        let (stream, certificate) = tls.connect(host, stream).await?;
        Ok((Box::new(stream), Some(certificate)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn addresses_are_checked_before_anything_is_dialled() {
        for good in [
            "127.0.0.1:9000",
            "http://provider.example:9000",
            "[::1]:9000",
            "name_with.dots-9:1",
            "dns:///provider.example:9000",
            "dns:///[::1]:9000",
        ] {
            connect_lazy(good, &Options::default()).unwrap();
        }
        for (bad, problem) in [
            ("", "it is empty"),
            (":9000", "no host"),
            ("host", "no port"),
            ("host:0", "port 0"),
            ("https://host:1", "TLS"),
            ("ftp://host:1", "its scheme"),
            ("dns://resolver/host:1", "a DNS server"),
            ("dns:///host", "no port"),
            ("host:9000/path", "not a number"),
        ] {
            let shown = connect_lazy(bad, &Options::default()).unwrap_err().to_string();
            assert!(shown.contains(problem) && shown.contains(&format!("{bad:?}")), "{bad}: {shown}");
        }
    }
}
