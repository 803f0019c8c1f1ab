//! A network path that can be opened: until then connections to it get no answer.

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
    /// Leads to `target` once it is open.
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

    /// Requests that were sent meanwhile arrive late, as they do after a real partition.
    pub(super) fn open(&self) {
        self.opened.cancel();
    }
}
