//! Watches CapacityRequests. An empty list withdraws all demand, so the core is told when a list starts and ends.

use std::sync::Arc;

use bigfleet_operator::io::Input;
use kube::Api;
use kube::runtime::watcher::{Config, Event};

use super::Inner;
use super::sink::Sink;
use crate::crd::CapacityRequest;
use crate::observe;
use crate::watch::{Change, Watch};

const KIND: &str = "CapacityRequest";

/// Watches the requests until the receiver is dropped.
pub(super) async fn follow(inner: Arc<Inner>, sender: Sink) {
    let api = Api::all(inner.client.clone());
    let mut follower: Watch<CapacityRequest> = Watch::new(KIND, api, Config::default());
    loop {
        let input = match follower.next().await {
            Change::Denied => {
                inner.synced.set(KIND, false);
                Some(Input::Unsynced)
            }
            Change::Event(Event::Init) => Some(Input::Listing),
            Change::Event(Event::InitDone) => {
                // Queued before the kind counts as listed, so that `Observation::Synced` follows it.
                if sender.send(Input::Synced).await.is_err() {
                    return;
                }
                inner.synced.set(KIND, true);
                None
            }
            Change::Event(Event::Apply(object) | Event::InitApply(object)) => read(&inner, object.0),
            Change::Event(Event::Delete(object)) => {
                let meta = kube::Resource::meta(&object);
                inner.unreadable.forget(KIND, meta);
                meta.uid.as_deref().map(|uid| Input::RequestGone(uid.into()))
            }
        };
        if let Some(input) = input
            && sender.send(input).await.is_err()
        {
            return;
        }
    }
}

/// Converts a request. If it cannot be parsed, its last valid version stays in use until it is deleted.
fn read(
    inner: &Inner,
    object: Result<CapacityRequest, kube::core::error_boundary::InvalidObject>,
) -> Option<Input> {
    let object = match object {
        Ok(object) => object,
        Err(invalid) => {
            inner.unreadable.report(KIND, &invalid.metadata, &invalid.error);
            return invalid.metadata.uid.as_deref().map(|uid| Input::RequestUnreadable(uid.into()));
        }
    };
    let request = observe::request(&object);
    match request {
        Some(_) => inner.unreadable.forget(KIND, &object.metadata),
        None => inner.unreadable.report(KIND, &object.metadata, "metadata.uid is missing"),
    }
    request
}
