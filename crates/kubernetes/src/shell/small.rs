//! Watches the kinds with few objects: Nodes, UpcomingNodes and AvailableCapacities. They are listed before the
//! operator starts. An object that is missing from a relist is reported as deleted.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use bigfleet_operator::io::Input;
use futures::FutureExt;
use futures::future::BoxFuture;
use k8s_openapi::api::core::v1;
use kube::core::DeserializeGuard;
use kube::runtime::watcher::{Config, Event};
use kube::{Api, Resource};
use serde::de::DeserializeOwned;

use super::sink::Sink;
use super::{Inner, lock, write};
use crate::crd::{AvailableCapacity, OPERATOR, UpcomingNode, convert as crds, names};
use crate::observe;
use crate::watch::{Change, Listing, Watch};

/// The watches of the kinds with few objects.
pub(super) struct Small {
    nodes: Tracked<v1::Node>,
    upcoming: Tracked<UpcomingNode>,
    available: Tracked<AvailableCapacity>,
}

/// Converts an object into its input, and the one to send when it is deleted.
type Read<K> = fn(&Inner, &K) -> Result<(Input, Input), String>;

struct Tracked<K> {
    kind: &'static str,
    follower: Watch<K>,
    read: Read<K>,
    forget: fn(&Inner, &str),
    /// For each object reported to the operator, by name: the input that reports its deletion.
    known: BTreeMap<String, Input>,
    listing: Listing,
}

impl Small {
    pub(super) fn new(inner: &Inner) -> Self {
        let ours = || Config::default().labels(&format!("{}={OPERATOR}", names::MANAGED_BY));
        Self {
            nodes: Tracked::new(inner, "Node", Config::default(), node, |inner, name| {
                lock(&inner.uids).nodes.remove(name);
            }),
            upcoming: Tracked::new(inner, "UpcomingNode", ours(), upcoming_node, |inner, name| {
                lock(&inner.upcoming).remove(name);
            }),
            available: Tracked::new(inner, "AvailableCapacity", ours(), available_capacity, |_, _| {}),
        }
    }

    /// Lists each kind once.
    pub(super) async fn prime(&mut self, inner: &Inner) -> Vec<Input> {
        let (mut inputs, upcoming, available) =
            futures::join!(self.nodes.prime(inner), self.upcoming.prime(inner), self.available.prime(inner));
        inputs.extend(upcoming);
        inputs.extend(available);
        inputs
    }

    /// Watches each kind until the receiver is dropped.
    pub(super) fn follow(self, inner: &Arc<Inner>, sender: &Sink) -> Vec<BoxFuture<'static, ()>> {
        vec![
            self.nodes.follow(Arc::clone(inner), sender.clone()).boxed(),
            self.upcoming.follow(Arc::clone(inner), sender.clone()).boxed(),
            self.available.follow(Arc::clone(inner), sender.clone()).boxed(),
        ]
    }
}

impl<K> Tracked<K>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
    K::DynamicType: Default,
{
    fn new(
        inner: &Inner,
        kind: &'static str,
        config: Config,
        read: Read<K>,
        forget: fn(&Inner, &str),
    ) -> Self {
        let api: Api<DeserializeGuard<K>> = Api::all_with(inner.client.clone(), &K::DynamicType::default());
        let follower = Watch::new(kind, api, config);
        Self { kind, follower, read, forget, known: BTreeMap::new(), listing: Listing::default() }
    }

    async fn prime(&mut self, inner: &Inner) -> Vec<Input> {
        let mut inputs = Vec::new();
        while !self.step(inner, &mut inputs).await {}
        inner.synced.set(self.kind, true);
        inputs
    }

    async fn follow(mut self, inner: Arc<Inner>, sender: Sink) {
        let mut inputs = Vec::new();
        loop {
            let listed = self.step(&inner, &mut inputs).await;
            for input in inputs.drain(..) {
                if sender.send(input).await.is_err() {
                    return;
                }
            }
            // Set after sending, so that `Observation::Synced` follows the deletions that the list revealed.
            if listed {
                inner.synced.set(self.kind, true);
            }
        }
    }

    /// Handles one change. Returns whether it completes a list.
    async fn step(&mut self, inner: &Inner, inputs: &mut Vec<Input>) -> bool {
        match self.follower.next().await {
            Change::Denied => inner.synced.set(self.kind, false),
            Change::Event(Event::Init) => self.listing.begin(),
            Change::Event(Event::Apply(object) | Event::InitApply(object)) => {
                inputs.extend(self.apply(inner, &object));
            }
            Change::Event(Event::Delete(object)) => {
                inner.unreadable.forget(self.kind, object.meta());
                let name = object.meta().name.clone().unwrap_or_default();
                inputs.extend(self.gone(inner, &name));
            }
            Change::Event(Event::InitDone) => {
                let named = self.listing.end();
                let gone: Vec<String> =
                    self.known.keys().filter(|name| !named.contains(*name)).cloned().collect();
                for name in gone {
                    inputs.extend(self.gone(inner, &name));
                }
                return true;
            }
        }
        false
    }

    fn apply(&mut self, inner: &Inner, object: &DeserializeGuard<K>) -> Option<Input> {
        let name = object.meta().name.clone().unwrap_or_default();
        self.listing.names(&name);
        let error = match &object.0 {
            Ok(readable) => match (self.read)(inner, readable) {
                Ok((input, gone)) => {
                    inner.unreadable.forget(self.kind, readable.meta());
                    self.known.insert(name, gone);
                    return Some(input);
                }
                Err(error) => error,
            },
            Err(invalid) => invalid.error.clone(),
        };
        // The last valid version stays in use.
        inner.unreadable.report(self.kind, object.meta(), &error);
        None
    }

    fn gone(&mut self, inner: &Inner, name: &str) -> Option<Input> {
        (self.forget)(inner, name);
        self.known.remove(name)
    }
}

fn node(inner: &Inner, object: &v1::Node) -> Result<(Input, Input), String> {
    let node = observe::node(object).ok_or("metadata.name is missing")?;
    let name = object.metadata.name.clone().unwrap_or_default();
    lock(&inner.uids).nodes.insert(name.clone(), object.metadata.uid.clone().unwrap_or_default());
    Ok((node, Input::NodeGone(name)))
}

fn upcoming_node(inner: &Inner, object: &UpcomingNode) -> Result<(Input, Input), String> {
    let node = crds::read_upcoming_node(object).map_err(|error| error.to_string())?;
    let name = object.metadata.name.clone().unwrap_or_default();
    let machine = node.machine.clone().ok_or("spec.machineID is missing")?;
    let expected = names::upcoming_node(&machine);
    if name != expected {
        return Err(format!(
            "the UpcomingNode of machine {machine} must be named {expected}; the object is ignored"
        ));
    }
    lock(&inner.upcoming).insert(name, write::Stored::of(object));
    Ok((Input::UpcomingNode(Box::new(node)), Input::UpcomingNodeGone(machine)))
}

fn available_capacity(_: &Inner, object: &AvailableCapacity) -> Result<(Input, Input), String> {
    let hint = crds::read_available_capacity(object).map_err(|error| error.to_string())?;
    let gone = Input::AvailableCapacityGone(hint.key.clone());
    Ok((Input::AvailableCapacity(Box::new(hint)), gone))
}
