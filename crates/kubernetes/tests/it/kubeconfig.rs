//! Proxies and credentials that a kubeconfig may name.

use std::path::Path;

use base64::Engine as _;
use bigfleet_kubernetes::connect;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpListener;

async fn client(folder: &Path, cluster: Value, user: Value) -> kube::Client {
    let config = json!({
        "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "k", "user": "u"}}],
        "clusters": [{"name": "k", "cluster": cluster}], "users": [{"name": "u", "user": user}],
    });
    std::fs::write(folder.join("kubeconfig"), config.to_string()).unwrap();
    connect::client(Some(&folder.join("kubeconfig"))).await.unwrap()
}

async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    (listener, url)
}

/// The head of the request that one call sends to `listener`.
async fn request_head(client: &kube::Client, listener: &TcpListener) -> String {
    let read = async {
        let (mut stream, mut head) = (BufReader::new(listener.accept().await.unwrap().0), String::new());
        while stream.read_line(&mut head).await.unwrap() > 2 {}
        head
    };
    tokio::join!(read, client.apiserver_version()).0
}

#[tokio::test]
async fn calls_go_through_the_proxy() {
    let (folder, (proxy, url)) = (tempfile::tempdir().unwrap(), listen().await);
    let cluster =
        json!({"server": "https://api.invalid:6443", "proxy-url": url, "insecure-skip-tls-verify": true});
    let head = request_head(&client(folder.path(), cluster, json!({})).await, &proxy).await;
    assert!(head.starts_with("CONNECT api.invalid:6443 "), "{head}");
}

#[tokio::test]
async fn an_oidc_id_token_is_sent() {
    let (folder, (server, url)) = (tempfile::tempdir().unwrap(), listen().await);
    let claims = json!({"exp": Timestamp::now().as_second() + 3600}).to_string();
    let token = format!("e30.{}.c2ln", base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(claims));
    let user = json!({"auth-provider": {"name": "oidc", "config": {"id-token": token}}});
    let head = request_head(&client(folder.path(), json!({"server": url}), user).await, &server).await;
    assert!(head.contains(&format!("Bearer {token}")), "{head}");
}

#[tokio::test]
async fn an_exec_plugin_is_run_again_only_when_its_certificate_is_about_to_expire() {
    for (seconds_left, is_renewed) in [(3600, false), (10, true)] {
        let (folder, (server, url)) = (tempfile::tempdir().unwrap(), listen().await);
        let own = rcgen::generate_simple_self_signed(["operator".to_owned()]).unwrap();
        let credential = json!({"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {
            "clientCertificateData": own.cert.pem(),
            "clientKeyData": own.signing_key.serialize_pem(),
            "expirationTimestamp": (Timestamp::now() + SignedDuration::from_secs(seconds_left)).to_string(),
        }});
        let runs = folder.path().join("runs");
        let user = json!({"exec": {
            "apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never", "command": "sh",
            "args": ["-c", "echo >>\"$0\"; printf %s \"$1\"", runs, credential.to_string()],
        }});
        let client = client(folder.path(), json!({"server": url}), user).await;
        let before = std::fs::read(&runs).unwrap().len();
        assert!(request_head(&client, &server).await.starts_with("GET /version"));
        assert_eq!(std::fs::read(&runs).unwrap().len() > before, is_renewed);
    }
}
