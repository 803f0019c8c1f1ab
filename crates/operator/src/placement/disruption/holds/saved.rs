//! The holds that survive a restart in the operator's ConfigMap.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::UnixNanos;
use serde::{Deserialize, Serialize};

use super::{Harm, Hold, Holds, Scope, UNOBSERVED_HARM, Why};
use crate::placement::model::reason::{Reason, Rollout};

/// The limit keeps the saved state small.
const MAX_SAVED_WORKLOADS: usize = 1000;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct SavedHolds {
    /// The harmed workloads, by UID.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    setbacks: BTreeMap<String, Setback>,
    /// The reasons whose last replacements have failed in the whole cluster.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    backoffs: BTreeMap<Reason, Backoff>,
    /// The same by pool.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pool_backoffs: BTreeMap<String, BTreeMap<Reason, Backoff>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Setback {
    harm: Harm,
    at_unix_nanos: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Backoff {
    failures: u32,
    until_unix_nanos: i64,
}

impl Holds {
    pub(crate) fn saved(&self) -> SavedHolds {
        let (mut saved, mut setbacks) = (SavedHolds::default(), Vec::new());
        for (scope, Hold { why, until }) in self.all() {
            match (scope, why) {
                (Scope::Workload(workload), Why::Harmed(harm)) => {
                    let at_unix_nanos = until.0 - UnixNanos(0).after(UNOBSERVED_HARM).0;
                    setbacks.push((workload.to_string(), Setback { harm: *harm, at_unix_nanos }));
                }
                (Scope::Rollout(Rollout { reason, pool }), Why::Backoff(failures)) => {
                    let backoffs = match pool {
                        Some(pool) => saved.pool_backoffs.entry(pool.to_string()).or_default(),
                        None => &mut saved.backoffs,
                    };
                    backoffs.insert(*reason, Backoff { failures: *failures, until_unix_nanos: until.0 });
                }
                _ => {}
            }
        }
        setbacks.sort_by_key(|(_, setback)| setback.at_unix_nanos);
        saved.setbacks = setbacks.into_iter().rev().take(MAX_SAVED_WORKLOADS).collect();
        saved
    }

    pub(crate) fn restore(&mut self, saved: &SavedHolds) {
        for (workload, Setback { harm, at_unix_nanos }) in &saved.setbacks {
            self.harm(UnixNanos(*at_unix_nanos), &workload.as_str().into(), *harm);
        }
        let by_pool = saved.pool_backoffs.iter().map(|(pool, backoffs)| (Some(Arc::from(&**pool)), backoffs));
        for (pool, backoffs) in by_pool.chain([(None, &saved.backoffs)]) {
            for (reason, Backoff { failures, until_unix_nanos }) in backoffs {
                let scope = Scope::Rollout(Rollout { reason: *reason, pool: pool.clone() });
                self.put(scope, Why::Backoff(*failures), UnixNanos(*until_unix_nanos));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_update_at_the_limit_drops_no_other_workload() {
        let mut holds = Holds::default();
        for number in (0..MAX_SAVED_WORKLOADS).chain([500]) {
            holds.harm(UnixNanos(0), &number.to_string().into(), Harm::Hung);
        }
        assert_eq!(holds.saved().setbacks.len(), MAX_SAVED_WORKLOADS);
    }

    #[test]
    fn the_holds_that_earlier_releases_saved_are_restored_unchanged_and_apply_to_every_pool() {
        let text = r#"{"setbacks":{"uid-1":{"harm":{"notReady":3},"atUnixNanos":17}},"backoffs":{"drifted":{"failures":2,"untilUnixNanos":99}}}"#;
        let mut holds = Holds::default();
        holds.restore(&serde_json::from_str(text).unwrap());
        let rollout = Rollout { reason: Reason::Drifted, pool: Some("any".into()) };
        assert_eq!(holds.backoff(&rollout), Some((2, UnixNanos(99))));
        assert_eq!(serde_json::to_string(&holds.saved()).unwrap(), text);
    }
}
