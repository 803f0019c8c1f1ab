//! When the `terminationGracePeriod` of each due node began, and whether it has ended.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::placement::model::cluster::ByNode;

#[derive(Debug, Default)]
pub(crate) struct GracePeriods {
    began: ByNode<UnixNanos>,
    ended: BTreeSet<Arc<str>>,
}

impl GracePeriods {
    pub(super) fn has_begun(&self, node: &str) -> bool {
        self.began.contains_key(node)
    }

    pub(super) fn has_ended(&self, node: &str) -> bool {
        self.ended.contains(node)
    }

    /// Begins the periods of these nodes.
    pub(crate) fn begin(&mut self, now: UnixNanos, nodes: Vec<Arc<str>>) {
        self.began.extend(nodes.into_iter().map(|node| (node, now)));
    }

    /// Follows a node, which has a `period` only while it is due. Returns whether [`Self::has_ended`] has changed.
    pub(super) fn update(
        &mut self,
        now: UnixNanos,
        node: &Arc<str>,
        period: Option<Duration>,
        begins: bool,
    ) -> bool {
        if period.is_none() {
            self.began.remove(node);
        } else if begins {
            self.began.entry(node.clone()).or_insert(now);
        }
        if self.began.get(node).zip(period).is_some_and(|(began, period)| now.since(*began) >= period) {
            self.ended.insert(node.clone())
        } else {
            self.ended.remove(node)
        }
    }

    pub(super) fn retain(&mut self, is_due: impl Fn(&str) -> bool) {
        self.began.retain(|node, _| is_due(node));
        self.ended.retain(|node| is_due(node));
    }
}
