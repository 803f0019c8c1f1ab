//! Passes a standby's TCP connections to the active process, so that one Service can cover both. TLS stays end to end.

use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use bigfleet_net::limits::{CONNECT_TIMEOUT, CONNECTIONS};
use bigfleet_net::listen::Listener;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

const RETRY: Duration = Duration::from_millis(500);

/// The process that holds the Lease.
#[derive(Debug, Default)]
pub(super) struct Holder {
    pub(super) identity: String,
    /// `None` if there is no other process to connect to.
    pub(super) address: Option<String>,
}

/// Runs until `stop` is cancelled. All connections are closed then, and whenever the holder changes.
pub(super) async fn serve(listener: Listener, mut holder: watch::Receiver<Holder>, stop: CancellationToken) {
    let (own, socket) = (listener.local_addr(), listener.into_socket());
    let (mut connections, mut address) = (JoinSet::new(), None);
    loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Ok(()) = holder.changed() => {
                address.clone_from(&holder.borrow_and_update().address);
                connections.abort_all();
            }
            Some(_) = connections.join_next() => {}
            accepted = socket.accept(), if connections.len() < CONNECTIONS => match accepted {
                Ok((client, _)) => drop(connections.spawn(pass(client, address.clone(), own))),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection; retrying");
                    tokio::time::sleep(RETRY).await;
                }
            },
        }
    }
}

/// Keeps a client waiting while no process is active, so that its back-off is still short at the takeover.
async fn pass(mut client: TcpStream, address: Option<String>, own: SocketAddr) {
    let connected = async {
        loop {
            if let Some(address) = &address {
                match connect(address, own).await {
                    Ok(active) => return active,
                    Err(error) => tracing::debug!(address, %error, "cannot connect to the active process"),
                }
            }
            tokio::time::sleep(RETRY).await;
        }
    };
    let Ok(mut active) = tokio::time::timeout(CONNECT_TIMEOUT, connected).await else { return };
    // Both ends notice a failure of their connection, and report it themselves.
    let _ = client.set_nodelay(true).and(active.set_nodelay(true));
    let _ = tokio::io::copy_bidirectional(&mut client, &mut active).await;
}

async fn connect(address: &str, own: SocketAddr) -> std::io::Result<TcpStream> {
    let targets: Vec<_> =
        tokio::net::lookup_host(address).await?.filter(|target| !reaches(*target, own)).collect();
    TcpStream::connect(targets.as_slice()).await
}

/// Whether a connection to `target` would arrive at the listener on `own`.
fn reaches(target: SocketAddr, own: SocketAddr) -> bool {
    let is_local = || UdpSocket::bind((target.ip(), 0)).is_ok();
    target.port() == own.port() && (target.ip() == own.ip() || (own.ip().is_unspecified() && is_local()))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[tokio::test]
    async fn a_connection_is_passed_on_and_closed_when_the_holder_changes() {
        let active = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let listener = bigfleet_net::listen::bind("127.0.0.1:0").await.unwrap();
        let (own, stop) = (listener.local_addr(), CancellationToken::new());
        let (holder, holders) = watch::channel(Holder::default());
        let address = Some(active.local_addr().unwrap().to_string());
        holder.send_replace(Holder { identity: "a".to_owned(), address });
        tokio::spawn(serve(listener, holders, stop.clone()));

        let mut client = TcpStream::connect(own).await.unwrap();
        let mut server = active.accept().await.unwrap().0;
        server.write_u8(7).await.unwrap();
        assert_eq!(client.read_u8().await.unwrap(), 7);
        holder.send_replace(Holder::default());
        assert!(client.read_u8().await.is_err());
    }

    #[tokio::test]
    async fn a_standby_never_connects_to_its_own_listener() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let bound = listener.local_addr().unwrap();
        for own in [bound, SocketAddr::from(([0, 0, 0, 0], bound.port()))] {
            assert!(connect(&bound.to_string(), own).await.is_err(), "{own}");
        }
        connect(&bound.to_string(), SocketAddr::from(([127, 0, 0, 2], bound.port()))).await.unwrap();
    }
}
