//! Gives a new cluster its default pool before the first plan. Unlike a chart's template, the operator can tell a new
//! cluster from an upgraded one, which keeps what it has.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::backoff::Backoff;
use bigfleet_operator::io::Input;

use super::progress::{Progress, RETRY, Stage};
use super::saved_state;
use crate::crd::names;
use crate::default_pool::DefaultPool;
use crate::shell::{Inner, lock};

/// Its name among the things that placement waits for.
const NAME: &str = "the default pool";
const FIRST_RETRY: Duration = Duration::from_secs(1);

/// Whether the objects of the first lists show machines of the fleet.
pub(in crate::shell) fn has_machines(inner: &Inner, nodes: &[Input]) -> bool {
    let is_ours =
        |one: &Input| matches!(one, Input::Node(node, _) if node.labels.contains_key(names::MACHINE_ID));
    !lock(&inner.upcoming).is_empty() || nodes.iter().any(is_ours)
}

/// Retries until the cluster has the pool or does not need it. Meanwhile `required` says what is missing. The caller has
/// found no machines, so the cluster is new unless an operator has saved its state.
pub(super) async fn bound(inner: Arc<Inner>, required: Progress, pool: DefaultPool) {
    let mut backoff = Backoff::new(FIRST_RETRY, RETRY);
    for attempt in 0_u64.. {
        let is_new = saved_state::exists(&inner).await.map(|exists| !exists);
        match pool.ensure(&inner.client, is_new).await {
            Ok(()) => break,
            // A definition or a pool that is applied together with the operator may be a moment late.
            Err(_) if attempt == 0 => {}
            Err(missing) => required.await_feature(NAME, Stage::Blocked(missing)),
        }
        tokio::time::sleep(backoff.next_delay_os()).await;
    }
    required.await_feature(NAME, Stage::Listed);
}
