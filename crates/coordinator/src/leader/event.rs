//! Events that the leader emits for logs and metrics.

use std::fmt;

use bigfleet_types::ShardId;

/// A way to meet a shortfall, the cheapest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Tier {
    /// A loan of Idle machines.
    Idle,
    /// A move of quota, so that the shard can create machines from its own slots.
    Quota,
    /// A loan of Speculative slots.
    Slots,
    /// A loan of machines that the donor drains first.
    Drain,
}

impl Tier {
    /// The name in metrics and tables.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Quota => "quota",
            Self::Slots => "slots",
            Self::Drain => "drain",
        }
    }

    pub(super) fn goods(self) -> &'static str {
        match self {
            Self::Idle => "Idle machines",
            Self::Quota => "quota",
            Self::Slots => "Speculative slots",
            Self::Drain => "machines to drain",
        }
    }
}

/// The log level of an [`Event`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Routine.
    Debug,
    /// A decision.
    Info,
    /// Someone should look.
    Warn,
    /// Someone must act.
    Error,
}

/// Something that happened. Its text is safe to log, and its `&'static str` fields are fit for metric labels.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant describes its fields")]
pub enum Event {
    /// A report came from a process of `shard` that a later one has replaced.
    Superseded { shard: ShardId, shard_epoch: i64, latest: i64 },
    /// `shard` has seen the leader epoch `seen`, which is above this leader's.
    HigherEpoch { shard: ShardId, seen: i64 },
    /// `count` shortfalls, pools or summary entries of a report were over the limit.
    Truncated { shard: ShardId, count: usize },
    /// `shard` reports a cluster that is bound to `owner`.
    BindingConflict { shard: ShardId, cluster: String, owner: ShardId },
    /// `shard` acknowledged the instruction `id`.
    Acknowledged { shard: ShardId, id: String, kind: &'static str, outcome: &'static str, reason: String },
    /// A shortfall of `shard` has outlasted five of its cycles.
    Escalated { shard: ShardId, priority: i32, constrained: bool },
    /// The rebalancer asked `from` to give `count` machines, slots or units of quota to `to`.
    Moved { tier: Tier, from: ShardId, to: ShardId, count: i32 },
    /// A pass made no move for `count` shortfalls.
    Skipped { reason: &'static str, count: usize },
    /// After a restore, the set that `shard` holds has this many `differences` from the state.
    Drift { shard: ShardId, differences: usize },
    /// A process without stored assignments reports as `shard` while another process may still do so.
    Contested { shard: ShardId, shard_epoch: i64 },
    /// `shard` has lost its disk, and gets no set until `partner` has listed their transfers.
    RecoveryWaits { shard: ShardId, partner: ShardId },
}

impl Event {
    /// The level at which to log it.
    #[must_use]
    pub fn severity(&self) -> Severity {
        match self {
            Self::Superseded { .. } | Self::HigherEpoch { .. } => Severity::Error,
            Self::Acknowledged { outcome: "accepted", .. } | Self::Skipped { .. } => Severity::Debug,
            Self::Acknowledged { outcome: "rejected_stale", .. } => Severity::Error,
            Self::Truncated { .. }
            | Self::BindingConflict { .. }
            | Self::Drift { .. }
            | Self::Contested { .. }
            | Self::RecoveryWaits { .. } => Severity::Warn,
            Self::Acknowledged { .. } | Self::Escalated { .. } | Self::Moved { .. } => Severity::Info,
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Superseded { shard, shard_epoch, latest } => write!(
                f,
                "two processes report as shard {shard}, with epochs {shard_epoch} and {latest}; stop the older one"
            ),
            Self::HigherEpoch { shard, seen } => write!(
                f,
                "shard {shard} has seen leader epoch {seen} and ignores this leader; if the coordinator \
                 lost its data, restore a backup with `bigfleet ctl snapshot restore`"
            ),
            Self::Truncated { shard, count } => {
                write!(f, "the report of shard {shard} exceeds the size limits; {count} entries were ignored")
            }
            Self::BindingConflict { shard, cluster, owner } => write!(
                f,
                "shard {shard} reports cluster {cluster}, which is bound to shard {owner}; unless it is being \
                 moved, run `bigfleet ctl move-cluster` with the shard that should serve it"
            ),
            Self::Acknowledged { shard, id, outcome, reason, .. } => {
                let colon = if reason.is_empty() { "" } else { ": " };
                write!(f, "shard {shard} answered instruction {id} with {outcome}{colon}{reason}")
            }
            Self::Escalated { shard, priority, constrained } => {
                let note =
                    if *constrained { "; it needs co-location, so no other shard can help" } else { "" };
                write!(f, "shard {shard} has a persistent shortfall at priority {priority}{note}")
            }
            Self::Moved { tier, from, to, count } => {
                write!(f, "asking shard {from} to give shard {to} {}: {count}", tier.goods())
            }
            Self::Skipped { reason, count } => {
                write!(f, "the rebalancer moved no capacity for {count} shortfalls: {reason}")
            }
            Self::Contested { shard, shard_epoch } => write!(
                f,
                "a process with epoch {shard_epoch} and an empty data directory reports as shard {shard}; it is \
                 refused until the previous process has been silent for three report intervals"
            ),
            Self::RecoveryWaits { shard, partner } => write!(
                f,
                "shard {shard} has lost its assignments and gets them back when shard {partner} has reported \
                 its loans and clusters; if that shard is gone for good, run `bigfleet ctl remove-shard`"
            ),
            Self::Drift { shard, differences } => write!(
                f,
                "the assignments of shard {shard} differ from the restored state in {differences} places; \
                 check `bigfleet ctl list-assignment-drift`, then run `bigfleet ctl accept-assignments`"
            ),
        }
    }
}
