//! Parses listen addresses from flags, and binds them.
//!
//! An address is `host:port`. An empty host means every interface. With port 0 the system chooses a port,
//! which [`Listener::local_addr`] returns.

use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};

/// Delay after an accept fails for a local reason, such as running out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(200);

/// A failure to parse or bind a listen address.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The text is not `host:port`.
    #[error("{addr:?} is not a listening address: {problem}; write host:port, :port or [v6-address]:port")]
    Syntax {
        /// The flag's value.
        addr: String,
        /// The syntax problem.
        problem: &'static str,
    },
    /// The host name does not resolve.
    #[error("cannot listen on {addr}: its host does not resolve ({source}); use an address of this machine")]
    Resolve {
        /// The flag's value.
        addr: String,
        /// The resolver's error.
        source: io::Error,
    },
    /// The port is already in use.
    #[error(
        "cannot listen on {addr}: the port is taken; stop the other process, or choose another port (0 picks a free one)"
    )]
    InUse {
        /// The flag's value.
        addr: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The address belongs to no interface of this machine.
    #[error(
        "cannot listen on {addr}: no interface of this machine has that address; leave the host empty for all"
    )]
    NotLocal {
        /// The flag's value.
        addr: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// The process lacks permission to bind the address.
    #[error(
        "cannot listen on {addr}: permission denied; ports below 1024 need a privilege, choose a higher one"
    )]
    Denied {
        /// The flag's value.
        addr: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// Any other bind failure.
    #[error("cannot listen on {addr}: {source}")]
    Other {
        /// The flag's value.
        addr: String,
        /// The operating system's error.
        source: io::Error,
    },
}

/// A syntactically valid `host:port`. Parsing opens no socket and resolves no name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Addr {
    host: String,
    port: u16,
}

impl Addr {
    /// The default address of a port that accepts commands: all interfaces with TLS, and otherwise loopback, because
    /// nobody is authenticated then.
    #[must_use]
    pub fn control_default(port: u16, has_tls: bool) -> Self {
        Self { host: if has_tls { String::new() } else { Ipv4Addr::LOCALHOST.to_string() }, port }
    }

    /// If this is loopback, logs how other hosts could reach it. Call it in a process without TLS; `flag` sets the address.
    pub fn explain_loopback(&self, flag: &str) {
        if self.port != 0 && *self == Self::control_default(self.port, false) {
            tracing::info!(
                "listening on {self}, which other hosts cannot reach; for them give --tls-cert, --tls-key and --tls-ca, \
                 or on a trusted network --{flag}=:{}",
                self.port
            );
        }
    }

    /// The host without brackets; empty for all interfaces.
    #[must_use]
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The port; 0 lets the system choose.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }
}

impl fmt::Display for Addr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

impl FromStr for Addr {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let fail = |problem| Error::Syntax { addr: text.to_owned(), problem };
        if text.is_empty() {
            return Err(fail("it is empty"));
        }
        let (host, port) = text.rsplit_once(':').ok_or_else(|| fail("it has no port"))?;
        if port.is_empty() || !port.bytes().all(|b| b.is_ascii_digit()) {
            return Err(fail("the port is not a number"));
        }
        let port = port.parse().map_err(|_| fail("the port is above 65535"))?;
        let host = if let Some(inner) = host.strip_prefix('[') {
            let inner = inner.strip_suffix(']').ok_or_else(|| fail("the bracket is not closed"))?;
            inner.parse::<Ipv6Addr>().map_err(|_| fail("the text in brackets is not an IPv6 address"))?;
            inner
        } else if host.contains(':') {
            return Err(fail("an IPv6 address needs brackets"));
        } else if host.bytes().any(|b| !(b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_'))) {
            return Err(fail("the host is neither a name nor an IPv4 address"));
        } else {
            host
        };
        Ok(Self { host: host.to_owned(), port })
    }
}

/// A bound listener. Incoming connections queue until they are accepted.
#[derive(Debug)]
pub struct Listener {
    socket: TcpListener,
    local: SocketAddr,
}

impl Listener {
    /// The bound address, with the actual port. A wildcard is shown as `0.0.0.0` or `[::]`.
    #[must_use]
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// The address at which a local client can connect: [`Self::local_addr`], with a wildcard replaced by
    /// loopback.
    #[must_use]
    pub fn dial_addr(&self) -> SocketAddr {
        dialable(self.local)
    }

    /// Returns the socket, to accept connections on it.
    #[must_use]
    pub fn into_socket(self) -> TcpListener {
        self.socket
    }
}

/// Replaces a wildcard IP address with loopback.
#[must_use]
pub fn dialable(addr: SocketAddr) -> SocketAddr {
    let ip = match addr.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        // The IPv6 wildcard also accepts IPv4 connections, and IPv4 loopback is always available.
        IpAddr::V6(ip) if ip.is_unspecified() => IpAddr::V4(Ipv4Addr::LOCALHOST),
        ip => ip,
    };
    SocketAddr::new(ip, addr.port())
}

/// Parses and binds `addr`, the value of a flag. Must run on a tokio runtime.
///
/// # Errors
/// Every variant of [`Error`]; nothing is bound then.
pub async fn bind(addr: &str) -> Result<Listener, Error> {
    bind_addr(&addr.parse()?).await
}

/// Binds a parsed address. Must run on a tokio runtime.
///
/// # Errors
/// Every variant of [`Error`] but `Syntax`; nothing is bound then.
pub async fn bind_addr(addr: &Addr) -> Result<Listener, Error> {
    let result = if addr.host.is_empty() {
        bind_all(addr.port).await
    } else {
        let targets = tokio::net::lookup_host((addr.host.as_str(), addr.port))
            .await
            .map_err(|source| Error::Resolve { addr: addr.to_string(), source })?;
        let targets: Vec<SocketAddr> = targets.collect();
        TcpListener::bind(targets.as_slice()).await
    };
    let bound = result.and_then(|socket| Ok(Listener { local: socket.local_addr()?, socket }));
    bound.map_err(|source| {
        let addr = addr.to_string();
        match source.kind() {
            io::ErrorKind::AddrInUse => Error::InUse { addr, source },
            io::ErrorKind::AddrNotAvailable => Error::NotLocal { addr, source },
            io::ErrorKind::PermissionDenied => Error::Denied { addr, source },
            _ => Error::Other { addr, source },
        }
    })
}

/// Binds all interfaces: dual-stack if IPv6 is available, otherwise IPv4 only.
async fn bind_all(port: u16) -> io::Result<TcpListener> {
    match TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).await {
        Err(e) if e.kind() != io::ErrorKind::AddrInUse && e.kind() != io::ErrorKind::PermissionDenied => {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await
        }
        bound => bound,
    }
}

/// Accepts the next connection and sets `TCP_NODELAY`. The server builder's socket options do not apply to
/// connections that are accepted outside it.
pub(crate) async fn next_connection(socket: &TcpListener) -> TcpStream {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset};
    loop {
        match socket.accept().await {
            Ok((stream, _)) => {
                if let Err(error) = stream.set_nodelay(true) {
                    tracing::debug!(%error, "cannot set TCP_NODELAY on a connection");
                }
                return stream;
            }
            Err(e) if matches!(e.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset) => {}
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection; retrying");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn addresses_are_checked_without_a_socket() {
        for (text, host, port, shown) in [
            (":7780", "", 7780, ":7780"),
            ("0.0.0.0:0", "0.0.0.0", 0, "0.0.0.0:0"),
            ("localhost:1", "localhost", 1, "localhost:1"),
            ("[::1]:65535", "::1", 65535, "[::1]:65535"),
        ] {
            let addr: Addr = text.parse().unwrap();
            assert_eq!((addr.host(), addr.port(), addr.to_string().as_str()), (host, port, shown));
        }
    }

    #[test]
    fn bad_addresses_name_their_value_and_fault() {
        for (text, problem) in [
            ("", "it is empty"),
            ("7780", "it has no port"),
            ("host:", "not a number"),
            (":-1", "not a number"),
            (":+5", "not a number"),
            (":70000", "above 65535"),
            ("::1:80", "needs brackets"),
            ("[::1:80", "not closed"),
            ("[nope]:80", "not an IPv6 address"),
            ("http://x:80", "needs brackets"),
            ("a b:80", "neither a name"),
        ] {
            let err = text.parse::<Addr>().unwrap_err();
            assert_matches!(err, Error::Syntax { .. });
            let shown = err.to_string();
            assert!(shown.contains(problem) && shown.contains(&format!("{text:?}")), "{text}: {shown}");
        }
    }

    #[test]
    fn wildcards_are_dialled_on_loopback() {
        for (bound, dial) in [
            ("0.0.0.0:5", "127.0.0.1:5"),
            ("[::]:5", "127.0.0.1:5"),
            ("[::1]:5", "[::1]:5"),
            ("10.1.2.3:5", "10.1.2.3:5"),
        ] {
            assert_eq!(dialable(bound.parse().unwrap()), dial.parse().unwrap());
        }
    }

    #[tokio::test]
    async fn accepted_connections_send_without_delay() {
        let listener = bind("127.0.0.1:0").await.unwrap();
        let _client = TcpStream::connect(listener.dial_addr()).await.unwrap();
        assert!(next_connection(&listener.into_socket()).await.nodelay().unwrap());
    }
}
