//! Client channels against servers that are late, refusing or dead.

use std::sync::atomic::Ordering;

use bigfleet_net::channel::{self, Options};
use bigfleet_net::grpc::Server;
use bigfleet_net::listen;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::Code;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

use crate::fake::Fake;
use crate::{LONG, SHORT};

fn request() -> HealthCheckRequest {
    HealthCheckRequest { service: String::new() }
}

#[tokio::test]
async fn a_channel_connects_lazily_to_a_server_that_starts_late() {
    let listener = listen::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.dial_addr().to_string();
    drop(listener);
    let mut client = HealthClient::new(channel::connect_lazy(&addr, &Options::default()).unwrap());
    let refused = timeout(LONG, client.check(request())).await.unwrap().unwrap_err();
    assert_eq!(refused.code(), Code::Unavailable);

    let (_reporter, health) = tonic_health::server::health_reporter();
    let server = Server::new(listen::bind(&addr).await.unwrap()).add_service(health);
    tokio::spawn(server.serve(CancellationToken::new(), LONG));
    timeout(LONG, client.check(request())).await.unwrap().unwrap();
}

#[tokio::test]
async fn a_refused_request_is_sent_once() {
    let (fake, _dropped) = Fake::new();
    let calls = fake.calls.clone();
    let server = Server::new(listen::bind("127.0.0.1:0").await.unwrap()).add_service(fake);
    let addr = format!("dns:///{}", server.dial_addr());
    tokio::spawn(server.serve(CancellationToken::new(), LONG));
    let mut client = HealthClient::new(channel::connect_lazy(&addr, &Options::default()).unwrap());
    let refused = timeout(LONG, client.check(request())).await.unwrap().unwrap_err();
    assert_eq!((refused.code(), refused.message()), (Code::Unavailable, "not now"));
    tokio::time::sleep(SHORT).await;
    assert_eq!(calls.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn a_server_that_answers_no_ping_fails_the_call() {
    let socket = listen::bind("127.0.0.1:0").await.unwrap();
    let addr = socket.dial_addr().to_string();
    let socket = socket.into_socket();
    tokio::spawn(async move {
        let (mut stream, _) = socket.accept().await.unwrap();
        stream.write_all(b"\0\0\0\x04\0\0\0\0\0").await.unwrap();
        let mut sink = [0; 1024];
        // Keep reading so that the client can write, but never respond.
        while stream.read(&mut sink).await.is_ok_and(|n| n > 0) {}
    });
    let options =
        Options { keep_alive_interval: SHORT / 6, keep_alive_timeout: SHORT / 6, ..Options::default() };
    let mut client = HealthClient::new(channel::connect_lazy(&addr, &options).unwrap());
    timeout(LONG, client.check(request())).await.expect("waits for a dead server").unwrap_err();
}

#[tokio::test]
async fn a_server_that_speaks_http_1_is_reported_as_the_wrong_port() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap().to_string();
    let server = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.unwrap();
        stream
    };
    let options = Options::default();
    let (probed, _open) = tokio::join!(Box::pin(channel::probe(&addr, &options)), server);
    assert!(probed.as_ref().is_err_and(|problem| problem.contains("is a gRPC port")), "{probed:?}");
}
