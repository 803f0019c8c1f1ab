//! Watches a cluster's Nodes, to learn which instances have joined it.

use std::collections::HashMap;
use std::path::Path;
use std::time::Duration;

use futures::StreamExt as _;
use k8s_openapi::api::core::v1::Node;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::runtime::watcher::{self, Event};
use kube::{Api, Client, ResourceExt as _};
use tokio::sync::watch;

const FIRST_LIST: Duration = Duration::from_secs(15);
const RETRY: Duration = Duration::from_secs(5);

/// Whether each Node is Ready, by the id of its instance.
pub(crate) type Readiness = HashMap<String, bool>;

/// The Nodes by name, because a new instance may take the name of an old one.
type Known = HashMap<String, KnownNode>;

struct KnownNode {
    instance: String,
    zone: String,
    is_ready: bool,
}

#[derive(Default)]
struct State {
    /// `None` until the first list is complete.
    known: Option<Known>,
    /// The list that is being read.
    partial: Known,
    error: Option<String>,
}

pub(crate) struct Nodes {
    cluster: String,
    state: watch::Receiver<State>,
}

impl Nodes {
    /// Without a kubeconfig it uses `KUBECONFIG`, or the cluster in which it runs.
    pub(crate) async fn watch(cluster: &str, kubeconfig: Option<&Path>) -> Result<Self, String> {
        let client = Box::pin(connect(kubeconfig)).await.map_err(|error| {
            format!(
                "cannot connect to cluster {cluster}: {error}; run in it, or set its node classes' kubeconfig"
            )
        })?;
        let (sender, state) = watch::channel(State::default());
        tokio::spawn(async move {
            // Each error starts a new watcher, whose complete list shows that the error is over.
            loop {
                let mut events =
                    watcher::watcher(Api::<Node>::all(client.clone()), watcher::Config::default()).boxed();
                while let Some(event) = events.next().await {
                    match event {
                        Ok(event) => sender.send_modify(|state| state.apply(event)),
                        // The watcher lists again by itself when its version has expired.
                        Err(watcher::Error::WatchError(status)) if status.code == 410 => {}
                        Err(error) => {
                            sender.send_modify(|state| state.error = Some(describe(&error)));
                            break;
                        }
                    }
                }
                tokio::time::sleep(RETRY).await;
            }
        });
        Ok(Self { cluster: cluster.to_owned(), state })
    }

    /// Why the Nodes are not being followed. Waits for the first list.
    pub(crate) async fn problem(&self) -> Option<String> {
        let mut state = self.state.clone();
        let has_answer =
            async { state.wait_for(|it| it.known.is_some() || it.error.is_some()).await.is_ok() };
        let error = match tokio::time::timeout(FIRST_LIST, has_answer).await {
            Ok(_) => self.state.borrow().error.clone()?,
            Err(_) => "its API server does not respond; check the provider's route to it".to_owned(),
        };
        Some(format!("cannot read the Nodes of cluster {}: {error}", self.cluster))
    }

    pub(crate) async fn readiness(&self) -> Result<Readiness, String> {
        if let Some(problem) = self.problem().await {
            return Err(problem);
        }
        let state = self.state.borrow();
        Ok(state.known.iter().flat_map(Known::values).map(|it| (it.instance.clone(), it.is_ready)).collect())
    }

    /// The zone of each instance that has a Node, as last known.
    pub(crate) fn zones(&self) -> HashMap<String, String> {
        let state = self.state.borrow();
        // Fargate's and hybrid Nodes have no instance.
        let nodes = state
            .known
            .iter()
            .flat_map(Known::values)
            .filter(|it| it.instance.starts_with("i-") && !it.zone.is_empty());
        nodes.map(|it| (it.instance.clone(), it.zone.clone())).collect()
    }
}

async fn connect(kubeconfig: Option<&Path>) -> Result<Client, Box<dyn std::error::Error + Send + Sync>> {
    let Some(path) = kubeconfig else { return Ok(Client::try_default().await?) };
    let (file, options) = (Kubeconfig::read_from(path)?, KubeConfigOptions::default());
    Ok(Client::try_from(kube::Config::from_custom_kubeconfig(file, &options).await?)?)
}

fn describe(error: &watcher::Error) -> String {
    let text = error.to_string();
    if text.contains("forbidden") { "allow the provider to list and watch nodes".to_owned() } else { text }
}

impl State {
    fn apply(&mut self, event: Event<Node>) {
        match event {
            Event::Init => self.partial.clear(),
            Event::InitApply(node) => note(&mut self.partial, &node),
            Event::InitDone => (self.known, self.error) = (Some(std::mem::take(&mut self.partial)), None),
            Event::Apply(node) => note(self.known.get_or_insert_default(), &node),
            Event::Delete(node) => drop(self.known.get_or_insert_default().remove(&node.name_any())),
        }
    }
}

fn note(known: &mut Known, node: &Node) {
    // Such as aws:///us-east-1a/i-0123456789abcdef0.
    let provider_id = node.spec.as_ref().and_then(|it| it.provider_id.as_deref()).unwrap_or_default();
    let mut segments = provider_id.rsplit('/').map(str::to_owned);
    let (instance, zone) = (segments.next().unwrap_or_default(), segments.next().unwrap_or_default());
    let mut conditions = node.status.iter().flat_map(|it| it.conditions.iter().flatten());
    let is_ready = conditions.any(|it| it.type_ == "Ready" && it.status == "True");
    known.insert(node.name_any(), KnownNode { instance, zone, is_ready });
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn node(name: &str, instance: &str, ready: &str) -> Node {
        let node = json!({
            "metadata": {"name": name},
            "spec": {"providerID": format!("aws:///zone/{instance}")},
            "status": {"conditions": [{"type": "Other", "status": "True"}, {"type": "Ready", "status": ready}]},
        });
        serde_json::from_value(node).unwrap()
    }

    #[tokio::test]
    async fn readiness_follows_complete_lists_and_changes() {
        let (sender, state) = watch::channel(State { error: Some("down".to_owned()), ..State::default() });
        let nodes = Nodes { cluster: "prod".to_owned(), state };
        let apply = |event| sender.send_modify(|state| state.apply(event));
        apply(Event::InitApply(node("a", "i-1", "True")));
        assert_eq!(nodes.readiness().await.unwrap_err(), "cannot read the Nodes of cluster prod: down");
        apply(Event::InitDone);
        apply(Event::Init);
        assert_eq!(nodes.readiness().await.unwrap(), [("i-1".to_owned(), true)].into());
        apply(Event::InitApply(node("b", "i-2", "True")));
        apply(Event::InitDone);
        apply(Event::Apply(node("b", "i-3", "Unknown")));
        assert_eq!(nodes.readiness().await.unwrap(), [("i-3".to_owned(), false)].into());
        assert_eq!(nodes.zones(), [("i-3".to_owned(), "zone".to_owned())].into());
        apply(Event::Delete(node("b", "i-3", "True")));
        assert!(nodes.readiness().await.unwrap().is_empty());
    }
}
