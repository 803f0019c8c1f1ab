//! A loopback address that outlives the replica behind it, and that can delay traffic or drop one sender's.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

#[derive(Default)]
pub(crate) struct Route {
    /// Where connections go; with `None` they are closed.
    pub(crate) backend: Option<String>,
    /// A connection is cut when its client sends this text. Every Raft call holds its sender's Raft address.
    pub(crate) blocked: Option<String>,
    /// Added to each piece of a request.
    pub(crate) delay: Duration,
}

pub(crate) struct Proxy {
    pub(crate) addr: String,
    pub(crate) route: Arc<Mutex<Route>>,
}

impl Proxy {
    /// Listens until the test's runtime ends, so that no other test gets the port.
    pub(crate) async fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = Self { addr: listener.local_addr().unwrap().to_string(), route: Arc::default() };
        let route = proxy.route.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(forward(client, route.clone()));
            }
        });
        proxy
    }
}

async fn forward(mut client: TcpStream, route: Arc<Mutex<Route>>) -> Option<()> {
    let backend = route.lock().backend.clone()?;
    let mut server = TcpStream::connect(backend).await.ok()?;
    client.set_nodelay(true).and(server.set_nodelay(true)).ok()?;
    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) =
        (client.split(), server.split());
    let requests = async {
        let mut buffer = vec![0; 64 * 1024];
        loop {
            let size = from_client.read(&mut buffer).await.ok().filter(|size| *size > 0)?;
            let holds =
                |text: &String| buffer[..size].windows(text.len()).any(|part| part == text.as_bytes());
            if route.lock().blocked.as_ref().is_some_and(holds) {
                return None;
            }
            let delay = route.lock().delay;
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            to_server.write_all(&buffer[..size]).await.ok()?;
        }
    };
    tokio::select! {
        ended = requests => ended,
        _ = tokio::io::copy(&mut from_server, &mut to_client) => None,
    }
}
