//! A stand-in API server that gets, creates and updates Leases, and refuses a write from an old version.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};

use axum::extract::State;
use axum::http::{Method, StatusCode, Uri};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

const PATH: &str = "/apis/coordination.k8s.io/v1/namespaces/fleet/leases";

#[derive(Default)]
struct Stored {
    leases: BTreeMap<String, Value>,
    version: u64,
    is_down: bool,
}

pub(super) struct Leases {
    stored: Arc<Mutex<Stored>>,
    /// Its own, so that busy clusters do not delay a renewal.
    _runtime: Runtime,
}

impl Leases {
    /// Starts the server, and writes its address to the file `kubeconfig`.
    pub(super) fn start(kubeconfig: &Path) -> Self {
        let (runtime, stored) = (Runtime::new().unwrap(), Arc::<Mutex<Stored>>::default());
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let config = json!({
            "current-context": "c",
            "clusters": [{"name": "c", "cluster": {"server": format!("http://{}", listener.local_addr().unwrap())}}],
            "contexts": [{"name": "c", "context": {"cluster": "c", "namespace": "fleet"}}],
        });
        std::fs::write(kubeconfig, config.to_string()).unwrap();
        let router = axum::Router::new().fallback(answer).with_state(Arc::clone(&stored));
        runtime.spawn(async { axum::serve(listener, router).await });
        Self { stored, _runtime: runtime }
    }

    pub(super) fn set_down(&self, is_down: bool) {
        self.stored.lock().unwrap().is_down = is_down;
    }

    /// The holder identity of `shard-0-leader`.
    pub(super) fn holder(&self) -> String {
        self.text("shard-0-leader", "/spec/holderIdentity")
    }

    pub(super) fn epoch(&self) -> i64 {
        self.text("shard-0-state", "/metadata/annotations/bigfleet.lucy.sh~1epoch").parse().unwrap()
    }

    fn text(&self, lease: &str, pointer: &str) -> String {
        let stored = self.stored.lock().unwrap();
        let value = stored.leases.get(lease).and_then(|lease| lease.pointer(pointer)?.as_str());
        value.unwrap_or_default().to_owned()
    }
}

async fn answer(
    State(stored): State<Arc<Mutex<Stored>>>,
    method: Method,
    uri: Uri,
    body: String,
) -> (StatusCode, String) {
    let refuse = |code: StatusCode, reason: &str| {
        let status = json!({"kind": "Status", "status": "Failure", "code": code.as_u16(), "reason": reason, "message": reason});
        (code, status.to_string())
    };
    let mut stored = stored.lock().unwrap();
    match (method, uri.path().strip_prefix(PATH)) {
        _ if stored.is_down => refuse(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable"),
        (Method::GET, Some(name)) => match stored.leases.get(name.trim_start_matches('/')) {
            Some(lease) => (StatusCode::OK, lease.to_string()),
            None => refuse(StatusCode::NOT_FOUND, "NotFound"),
        },
        (Method::POST | Method::PUT, Some(_)) => {
            let mut lease: Value = serde_json::from_str(&body).unwrap();
            let name = lease["metadata"]["name"].as_str().unwrap().to_owned();
            let known = stored.leases.get(&name).unwrap_or(&Value::Null);
            if lease["metadata"]["resourceVersion"] != known["metadata"]["resourceVersion"] {
                return refuse(StatusCode::CONFLICT, "Conflict");
            }
            stored.version += 1;
            lease["metadata"]["resourceVersion"] = stored.version.to_string().into();
            stored.leases.insert(name, lease.clone());
            (StatusCode::OK, lease.to_string())
        }
        _ => refuse(StatusCode::FORBIDDEN, "Forbidden"),
    }
}
