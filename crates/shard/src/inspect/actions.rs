//! `ListActions` and `FollowActions`, from the audit ring.

use bigfleet_engine::ActionKind;
use bigfleet_proto::v1alpha1::{ActionFilter, FollowActionsResponse, ListActionsResponse};
use bigfleet_types::{ClusterId, ShardId};
use tonic::Status;

use super::page::{self, Prefix, Text, allows};
use crate::audit::{Entry, POLICY_KIND, Ring};

/// The most records examined for one frame of a stream.
const FRAME_RECORDS: u64 = 500;

/// The records of one process that pass a filter.
#[derive(Debug)]
pub(super) struct Actions {
    ring: Ring,
    shard: ShardId,
    epoch: i64,
    pub(super) cluster: Option<ClusterId>,
    filter: ActionFilter,
    prefix: Prefix,
    text: Text,
}

impl Actions {
    pub(super) fn new(ring: Ring, shard: ShardId, epoch: i64, filter: ActionFilter) -> Result<Self, Status> {
        page::few("kinds", filter.kinds.len())?;
        page::few("outcomes", filter.outcomes.len())?;
        let kinds: Vec<_> = ActionKind::ALL.map(ActionKind::name).into_iter().chain([POLICY_KIND]).collect();
        if filter.kinds.iter().any(|kind| !kinds.contains(&kind.as_str())) {
            return Err(page::invalid("kinds", format!("the kinds are {}", kinds.join(", "))));
        }
        let (prefix, text) = (Prefix::parse(&filter.fingerprint_prefix)?, Text::parse(&filter.text)?);
        Ok(Self { ring, shard, epoch, cluster: page::cluster(&filter.cluster_id)?, filter, prefix, text })
    }

    fn matches(&self, entry: &Entry) -> bool {
        let (filter, record, need) = (&self.filter, &entry.record, entry.need_key());
        let concerns = |cluster: &ClusterId| {
            record.cluster == cluster.as_str() || need.is_some_and(|key| key.cluster == *cluster)
        };
        let texts = [
            &record.machine,
            &entry.node,
            &record.cluster,
            record.reason,
            &record.detail,
            &record.operation_id,
        ];
        let purpose = entry.action.iter().flat_map(|action| &action.choice).map(|choice| &*choice.purpose);
        let texts = texts.into_iter().chain(purpose).chain(entry.action.iter().map(|action| &*action.why));
        self.cluster.as_ref().is_none_or(concerns)
            && (filter.machine_id.is_empty() || filter.machine_id == record.machine)
            && allows(&filter.kinds, &record.kind)
            && allows(&filter.outcomes, &record.outcome)
            && self.prefix.matches(need.map(|key| key.fingerprint))
            && entry.time.0 >= filter.since_unix_nanos
            && (filter.until_unix_nanos == 0 || entry.time.0 < filter.until_unix_nanos)
            && (self.text.is_in(texts) || self.text.is_in([entry.action_id(self.epoch).as_str()]))
    }

    /// Newest first.
    pub(super) fn list(&self, page_size: i32, token: &str) -> Result<ListActionsResponse, Status> {
        let kept = self.ring.sequences();
        let before = match token {
            "" => kept.end,
            token => {
                let sequence =
                    token.strip_prefix(&format!("{}/", self.epoch)).and_then(|rest| rest.parse().ok());
                sequence.ok_or_else(page::bad_token)?
            }
        };
        let entries = self.ring.read(0..before);
        let matching = entries.iter().rev().filter(|entry| self.matches(entry));
        let (actions, more) =
            page::fill(matching, page::size(page_size)?, |entry| entry.to_wire(&self.shard, self.epoch));
        let last = actions.last().filter(|_| more);
        Ok(ListActionsResponse {
            freshness: None,
            next_page_token: last.map(|last| format!("{}/{}", self.epoch, last.sequence)).unwrap_or_default(),
            actions,
            last_sequence: kept.end - 1,
            evicted: kept.start - 1,
        })
    }

    /// The sequence number after which a follower starts.
    pub(super) fn cursor(&self, after: Option<u64>) -> Result<u64, Status> {
        let newest = self.ring.sequences().end - 1;
        match after {
            Some(after) if after > newest => Err(page::invalid(
                "after_sequence",
                format!(
                    "is {after}, but the newest record is {newest}; numbers begin again when the shard restarts"
                ),
            )),
            after => Ok(after.unwrap_or(newest)),
        }
    }

    /// Waits for the next frame after `cursor` and advances it. The ring is a follower's only buffer.
    pub(super) async fn next(&self, cursor: &mut u64) -> FollowActionsResponse {
        loop {
            self.ring.wait_after(*cursor).await;
            let start = self.ring.sequences().start.max(*cursor + 1);
            let entries = self.ring.read(start..start + FRAME_RECORDS);
            let (Some(first), Some(last)) = (entries.first(), entries.last()) else { continue };
            let missed = first.sequence - *cursor - 1;
            let matching = entries.iter().filter(|entry| self.matches(entry));
            let (actions, more) =
                page::fill(matching, usize::MAX, |entry| entry.to_wire(&self.shard, self.epoch));
            *cursor = actions.last().filter(|_| more).map_or(last.sequence, |sent| sent.sequence);
            if missed > 0 || !actions.is_empty() {
                return FollowActionsResponse { actions, missed };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_follower_that_fell_behind_is_told_how_much_it_missed() {
        let ring = crate::audit::filled_ring(10_020, "");
        let actions = Actions::new(ring, ShardId::trusted("s"), 1, ActionFilter::default()).unwrap();
        let mut cursor = actions.cursor(Some(5)).unwrap();
        let frame = actions.next(&mut cursor).await;
        assert_eq!((frame.missed, frame.actions[0].sequence, cursor), (15, 21, 520));
        let frame = actions.next(&mut cursor).await;
        assert_eq!((frame.missed, frame.actions[0].sequence), (0, 521));
        assert!(actions.cursor(Some(10_021)).is_err());
    }
}
