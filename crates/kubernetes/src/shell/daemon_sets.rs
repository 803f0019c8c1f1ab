//! Lists DaemonSets periodically. They are few and change rarely, so no watch is needed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_operator::io::Input;
use bigfleet_operator::objects;
use k8s_openapi::api::apps::v1::DaemonSet;
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::core::DeserializeGuard;
use kube::{Api, Resource as _};

use super::Inner;
use super::sink::Sink;
use crate::api_error;
use crate::convert::amounts;
use crate::observe::constraints;
use crate::pods::request;

pub(super) const KIND: &str = "DaemonSet";
/// The interval between lists.
const EVERY: Duration = Duration::from_secs(30);
/// The retry delay after a failed list.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// The number of objects per list page.
const PAGE: u32 = 500;
/// One in this many failed lists is logged.
const LOG_EVERY_FAILURES: u32 = 12;

/// The last valid version of each set, by uid. It stays in use if the set becomes unparseable.
type Known = BTreeMap<String, objects::DaemonSet>;

/// Lists the sets periodically until the receiver is dropped.
pub(super) async fn follow(inner: Arc<Inner>, sender: Sink) {
    let api: Api<DeserializeGuard<DaemonSet>> = Api::all_with(inner.client.clone(), &());
    let mut known = Known::new();
    let mut failures = 0_u32;
    loop {
        match list(&inner, &api, &known).await {
            Ok(all) => {
                failures = 0;
                inner.synced.set(KIND, true);
                let sets = all.values().cloned().collect();
                known = all;
                if sender.send(Input::DaemonSets(sets)).await.is_err() {
                    return;
                }
            }
            Err(error) => {
                if failures.is_multiple_of(LOG_EVERY_FAILURES) {
                    tracing::warn!(
                        error = api_error::describe(&error),
                        "cannot list DaemonSets; using the last known DaemonSet overhead"
                    );
                }
                failures = failures.saturating_add(1);
                if matches!(&error, kube::Error::Api(status) if matches!(status.code, 403 | 404)) {
                    inner.synced.set(KIND, false);
                }
                if sender.is_closed() {
                    return;
                }
            }
        }
        tokio::time::sleep(if failures > 0 { RETRY_DELAY } else { EVERY }).await;
    }
}

async fn list(inner: &Inner, api: &Api<DeserializeGuard<DaemonSet>>, known: &Known) -> kube::Result<Known> {
    let mut all = Known::new();
    let mut params = ListParams::default().limit(PAGE);
    loop {
        let page = api.list(&params).await?;
        for object in page.items {
            let Some(uid) = object.meta().uid.clone() else {
                continue;
            };
            match read(&object) {
                Ok(set) => {
                    inner.unreadable.forget(KIND, object.meta());
                    all.insert(uid, set);
                }
                Err(error) => {
                    inner.unreadable.report(KIND, object.meta(), &error);
                    all.extend(known.get(&uid).map(|set| (uid, set.clone())));
                }
            }
        }
        match page.metadata.continue_.filter(|token| !token.is_empty()) {
            None => return Ok(all),
            Some(token) => params = params.continue_token(&token),
        }
    }
}

fn read(object: &DeserializeGuard<DaemonSet>) -> Result<objects::DaemonSet, String> {
    let object = object.0.as_ref().map_err(|invalid| invalid.error.clone())?;
    let spec = object.spec.template.spec.as_ref().ok_or("spec.template.spec is missing")?;
    let pod = Pod { spec: Some(spec.clone()), ..Pod::default() };
    let taken = request::of(&pod).map_err(|error| error.to_string())?;
    Ok(objects::DaemonSet {
        requests: amounts(&taken)?,
        node: spec.node_name.clone().filter(|name| !name.is_empty()),
        selector: spec.node_selector.clone().unwrap_or_default(),
        terms: constraints::node_terms(spec),
        tolerations: constraints::tolerations(spec),
        host_network: spec.host_network.unwrap_or(false),
    })
}
