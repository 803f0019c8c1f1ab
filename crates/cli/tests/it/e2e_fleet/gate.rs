//! A TCP proxy that simulates a network partition. Connections get no response until it is opened.

use std::net::SocketAddr;

use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio_util::sync::{CancellationToken, DropGuard};

pub(super) struct Gate {
    pub(super) address: SocketAddr,
    opened: CancellationToken,
    _stop: DropGuard,
}

impl Gate {
    /// Creates a closed gate, which forwards to `target` once opened.
    pub(super) fn closed(runtime: &Runtime, target: SocketAddr) -> Self {
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        let (opened, stop) = (CancellationToken::new(), CancellationToken::new());
        let opening = opened.clone().cancelled_owned();
        runtime.spawn(stop.clone().run_until_cancelled_owned(async move {
            opening.await;
            while let Ok((mut inbound, _)) = listener.accept().await {
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional(&mut inbound, &mut TcpStream::connect(target).await?).await
                });
            }
        }));
        Self { address, opened, _stop: stop.drop_guard() }
    }

    /// Opens the gate. Requests that were sent meanwhile arrive late, as after a real partition.
    pub(super) fn open(&self) {
        self.opened.cancel();
    }
}
