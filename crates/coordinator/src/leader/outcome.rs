//! What a pass of the rebalancer did about a shortfall.

use super::event::Tier;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) enum Outcome {
    /// No pass has seen it.
    #[default]
    Pending,
    Moved(Tier),
    Held,
    Grace,
    Constrained,
    ShardNotLive,
    ShardUnable,
    TooYoung,
    InProgress,
    IsDonor,
    PassLimit,
    Cooldown,
    DonorBusy,
    TooYoungToDrain,
    Refused,
    NoSupply,
}

impl Outcome {
    /// A name for tables and metric labels, and a sentence.
    pub(super) fn describe(self) -> (&'static str, &'static str) {
        match self {
            Self::Pending => ("pending", "the rebalancer has not run since this shortfall appeared"),
            Self::Moved(tier) => (
                tier.name(),
                match tier {
                    Tier::Idle => "another shard was asked to lend Idle machines",
                    Tier::Quota => "quota is moving from another shard",
                    Tier::Slots => "another shard was asked to lend Speculative slots",
                    Tier::Drain => {
                        "another shard was asked to drain machines of lower priority and lend them"
                    }
                },
            ),
            Self::Held => ("held", "nothing moves after a restore until accept-assignments has been run"),
            Self::Grace => ("grace", "the leader is new and waits for all shards to report"),
            Self::Constrained => ("constrained", "it needs co-located machines, which never span shards"),
            Self::ShardNotLive => ("shard_not_live", "the shard has not reported to this leader recently"),
            Self::ShardUnable => (
                "shard_unable",
                "the shard cannot borrow: it needs assigned domains, a shared provider and support for transfers",
            ),
            Self::TooYoung => {
                ("too_young", "the shortfall is recent, and the shard may still resolve it locally")
            }
            Self::InProgress => ("in_progress", "capacity is on its way to the shard"),
            Self::IsDonor => ("is_donor", "the shard gave capacity to a more urgent shortfall in this pass"),
            Self::PassLimit => (
                "pass_limit",
                "the rebalancer reached its limit of machines per pass; the next pass continues",
            ),
            Self::Cooldown => ("cooldown", "matching capacity moved recently and may not move again yet"),
            Self::DonorBusy => ("donor_busy", "the shards with matching capacity are busy with other moves"),
            Self::TooYoungToDrain => (
                "too_young_to_drain",
                "no matching capacity is spare, and it is too early to drain workloads",
            ),
            Self::Refused => ("refused", "the shards that seemed to have matching capacity found none"),
            Self::NoSupply => ("no_supply", "no other live shard of the same provider has matching capacity"),
        }
    }
}
