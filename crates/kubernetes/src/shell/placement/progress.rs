//! Combines the states of all watches into `Synced` and `Forbidden` observations, and into readiness.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_operator::placement::Observation;
use k8s_openapi::api::core::v1::Node;
use tokio::sync::watch;

use super::saved_state;
use crate::shell::Inner;
use crate::shell::sink::{Closed, Sink};

/// The delay between checks of a missing permission.
pub(super) const RETRY: Duration = Duration::from_secs(10);

/// The delay before a change in the missing permissions is reported.
const SETTLE: Duration = Duration::from_secs(2);

/// The progress of one kind's watch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Stage {
    /// The permission check has not finished.
    Checking,
    /// These permissions are missing.
    Forbidden(String),
    /// The API server does not have the kind of an optional feature, as this text says.
    Absent(String),
    /// A feature that placement must not do without lacks something. The text says what, and how to provide it.
    Blocked(String),
    /// The permissions are granted, and the list is not complete.
    Listing,
    /// Every object has been queued for the operator.
    Listed,
}

/// The stage of each kind. Clones share it.
#[derive(Clone)]
pub(super) struct Progress {
    stages: watch::Sender<BTreeMap<&'static str, Stage>>,
    /// Whether the kinds belong to a feature that may be off.
    pub(super) is_optional: bool,
    /// The delay between the checks of a missing permission.
    pub(super) retry: Duration,
}

/// The last state that was reported to the operator.
#[derive(PartialEq, Eq)]
enum Reported {
    Nothing,
    Forbidden(String),
    Synced,
}

impl Progress {
    /// Keeps the operator unready until [`Self::report`] runs.
    pub(super) fn new(inner: &Inner) -> Self {
        inner.synced.set_placement(Some("the watches for placement have not started".to_owned()));
        Self { stages: watch::Sender::default(), is_optional: false, retry: RETRY }
    }

    pub(super) fn optional(retry: Duration) -> Self {
        Self { stages: watch::Sender::default(), is_optional: true, retry }
    }

    /// Sets the stage of an optional feature as a whole, which has no gauge.
    pub(super) fn await_feature(&self, name: &'static str, stage: Stage) {
        self.stages.send_modify(|stages| drop(stages.insert(name, stage)));
    }

    /// Waits until all kinds are listed or one is refused, and that differs from `known`. Returns what is refused.
    pub(super) async fn missing(&self, known: Option<&[String]>) -> Vec<String> {
        let is_decided = |stages: &BTreeMap<_, _>| {
            let (missing, unlisted) = summarize(stages);
            (unlisted.is_empty() || !missing.is_empty()) && known != Some(&missing[..])
        };
        self.stages
            .subscribe()
            .wait_for(is_decided)
            .await
            .map(|stages| summarize(&stages).0)
            .unwrap_or_default()
    }

    pub(super) fn set(&self, inner: &Inner, kind: &'static str, stage: Stage) {
        self.stages.send_if_modified(|stages| {
            let changed = stages.get(kind) != Some(&stage);
            if changed && !self.is_optional {
                inner.synced.set_gauge(kind, stage == Stage::Listed);
            }
            stages.insert(kind, stage);
            changed
        });
    }

    /// Whether the API server lacks one of the kinds.
    pub(super) fn is_absent(&self) -> bool {
        self.stages.borrow().values().any(|stage| matches!(stage, Stage::Absent(_)))
    }

    /// Waits until every kind has its permissions.
    pub(super) async fn all_granted(&self) {
        let granted = |stage: &Stage| matches!(stage, Stage::Listing | Stage::Listed | Stage::Blocked(_));
        // `self` is a sender, so the channel cannot close.
        let _ = self.stages.subscribe().wait_for(|stages| stages.values().all(granted)).await;
    }

    /// Reports each change between synced and forbidden to the operator, until it stops reading.
    pub(super) async fn report(self, inner: Arc<Inner>, sink: Sink) -> Result<Infallible, Closed> {
        let (mut stages, mut required) = (self.stages.subscribe(), inner.synced.subscribe());
        let mut reported = Reported::Nothing;
        let mut has_synced = false;
        let mut state_is_read = false;
        let mut _state_reader;
        let mut settled = false;
        loop {
            let (nodes, requests) = {
                let required = required.borrow_and_update();
                (required.is_listed("Node"), required.is_listed("CapacityRequest"))
            };
            let current = stages.borrow_and_update().clone();
            let (mut missing, unlisted) = summarize(&current);
            if has_synced && !nodes {
                missing.push(describe_rights::<Node>(&["list", "watch"]));
            }
            if let Some(text) = obstacles(&missing, &current) {
                if !matches!(&reported, Reported::Forbidden(earlier) if *earlier == text) {
                    // When a role is applied, the checks pass one after the other: report only the result.
                    if matches!(reported, Reported::Forbidden(_)) && !std::mem::replace(&mut settled, true) {
                        tokio::time::sleep(SETTLE).await;
                        continue;
                    }
                    sink.send(Observation::Forbidden(text.clone())).await?;
                    reported = Reported::Forbidden(text);
                }
            } else if unlisted.is_empty() && nodes && requests && reported != Reported::Synced {
                if !std::mem::replace(&mut state_is_read, true) {
                    inner.synced.set_placement(Some(saved_state::waiting_reason(&inner)));
                    _state_reader = saved_state::load(&inner, &sink).await?;
                    // A permission may have been revoked during the read.
                    continue;
                }
                sink.send(Observation::Synced).await?;
                tracing::info!("listed all objects that placement needs");
                (reported, has_synced) = (Reported::Synced, true);
            }
            inner.synced.set_placement(match &reported {
                Reported::Nothing if unlisted.is_empty() => {
                    Some("placement needs Nodes and CapacityRequests".to_owned())
                }
                Reported::Nothing => Some(format!("not read yet for placement: {}", unlisted.join(", "))),
                Reported::Forbidden(text) => Some(text.clone()),
                Reported::Synced => None,
            });
            settled = false;
            // This task holds both senders, so neither channel closes.
            tokio::select! {
                _ = stages.changed() => {}
                _ = required.changed() => {}
            }
        }
    }
}

/// Returns the missing permissions and the kinds that are not listed. No permission is named until every kind
/// has been checked, so that the first message is complete.
fn summarize(stages: &BTreeMap<&'static str, Stage>) -> (Vec<String>, Vec<&'static str>) {
    let checked = !stages.values().any(|stage| *stage == Stage::Checking);
    let missing = stages.values().filter_map(|stage| match stage {
        Stage::Forbidden(rights) | Stage::Absent(rights) if checked => Some(rights.clone()),
        _ => None,
    });
    // No list starts before all checks have passed, so the unchecked kinds are the ones being waited for.
    let waits = |stage: &Stage| if checked { *stage != Stage::Listed } else { *stage == Stage::Checking };
    (missing.collect(), stages.iter().filter(|(_, stage)| waits(stage)).map(|(kind, _)| *kind).collect())
}

/// What keeps placement from starting: `missing` permissions of the required kinds, and the blocked features.
fn obstacles(missing: &[String], stages: &BTreeMap<&'static str, Stage>) -> Option<String> {
    let forbidden = (!missing.is_empty()).then(|| {
        format!(
            "the operator's service account may not {}; grant that with `kubectl apply -f deploy/rbac/operator.yaml`",
            missing.join(", ")
        )
    });
    let blocked = stages.values().filter_map(|stage| match stage {
        Stage::Blocked(text) => Some(text.clone()),
        _ => None,
    });
    forbidden.into_iter().chain(blocked).reduce(|first, second| format!("{first}; {second}"))
}

/// Formats permissions as `kubectl auth can-i` spells them, such as `list and watch daemonsets.apps`.
pub(super) fn describe_rights<K: k8s_openapi::Resource>(verbs: &[&str]) -> String {
    let dot = if K::GROUP.is_empty() { "" } else { "." };
    format!("{} {}{dot}{}", verbs.join(" and "), K::URL_PATH_SEGMENT, K::GROUP)
}
