//! What a run is made of: a small fleet, and what happens to it when.

use std::time::Duration;

use bigfleet_cluster_sim::Rng;
use serde::{Deserialize, Serialize};

/// The seconds during which things happen. Afterwards the fleet must come to rest.
pub(crate) const EVENTFUL_SECONDS: u32 = 240;

/// Something that happens to the fleet. Shards, their clusters and racks are given by index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Action {
    /// The cluster of `shard` runs this many `pods` from now on. Each needs a whole machine.
    Scale { shard: usize, pods: u32 },
    /// A shard is killed, and starts again after `seconds`.
    CrashShard { shard: usize, seconds: u32 },
    /// The operator of its cluster is killed, and starts again after `seconds`.
    CrashOperator { shard: usize, seconds: u32 },
    /// A shard cannot reach any coordinator for `seconds`.
    Partition { shard: usize, seconds: u32 },
    /// Writes to a shard's disk fail for `seconds`.
    FillDisk { shard: usize, seconds: u32 },
    /// Another replica takes over. The old leader goes on answering some reports for `deposed_seconds`.
    ChangeLeader { deposed_seconds: u32 },
    /// The administrator moves a `rack` to `shard`.
    HandOver { rack: usize, shard: usize },
    /// The administrator moves one unit of quota from `shard` to the next one.
    MoveQuota { shard: usize },
    /// The administrator raises the slice of `shard` by one.
    RaiseQuota { shard: usize },
    /// The administrator aborts a transfer, if there is one.
    AbortTransfer,
    /// The administrator takes a backup.
    Backup,
    /// All replicas are lost, and restored from the backup. The administrator then accepts the shards' assignments if
    /// `trust_shards`, or else the backup's.
    Restore { trust_shards: bool },
}

/// A defect in the code around the cores, planted to show that the checks find it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Bug {
    /// A shard treats a write as done while it is only in the page cache.
    AckBeforePersist,
    /// A shard obeys a deposed leader.
    NoEpochFence,
    /// The coordinator hands a domain over without waiting for its release.
    SkipRelease,
    /// A donor takes its machines back when it hears that the recipient has them.
    DonorTakesBack,
    /// The recipient of quota gets it twice.
    QuotaCreditedTwice,
}

/// A fleet and its history. Shard `n` serves one cluster, whose pods have a higher priority than those of shard `n + 1`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scenario {
    /// Seeds the delays, the losses and the cores.
    pub seed: u64,
    /// How many shards there are.
    pub shards: usize,
    /// The machines of each rack. Rack `n` starts with shard `n` modulo their number.
    pub racks: Vec<u32>,
    /// The first shard has the zone, which contains all racks, instead of its racks.
    pub nested: bool,
    /// The machines are on demand, not reserved.
    pub elastic: bool,
    /// The first quota slice of each shard; empty for no limits.
    pub slices: Vec<i32>,
    /// Per cent of the reports and answers that are lost; as many are repeated, and as many are very late.
    pub loss: u32,
    /// By the second at which each happens.
    pub actions: Vec<(u32, Action)>,
    /// The planted defect.
    pub bug: Option<Bug>,
}

impl Scenario {
    /// The scenario of a seed.
    #[must_use]
    pub fn random(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let shards = 2 + usize::from(rng.percent(30));
        let racks: Vec<u32> = (0..shards + rng.index(2)).map(|_| rng.range(1..=3)).collect();
        let machines: u32 = racks.iter().sum();
        let elastic = rng.percent(60);
        let limited = if elastic && rng.percent(75) { shards } else { 0 };
        let slices = (0..limited).map(|_| rng.range(0..=3).cast_signed()).collect();
        let scale = |shard, rng: &mut Rng| Action::Scale { shard, pods: rng.range(0..=machines * 3 / 4 + 1) };
        let mut actions: Vec<_> =
            (0..shards).map(|shard| (rng.range(0..=30), scale(shard, &mut rng))).collect();
        // Some rules hold only while no domain moves, so half of the scenarios move none.
        let moves_domains = rng.percent(50);
        let is_restore = |action: &Action| matches!(action, Action::Restore { .. });
        for _ in 0..rng.range(3..=14) {
            let (shard, seconds, at) =
                (rng.index(shards), rng.range(1..=40), rng.range(10..=EVENTFUL_SECONDS));
            let action = match rng.index(20) {
                0..3 => Action::CrashShard { shard, seconds },
                3 => Action::CrashOperator { shard, seconds },
                4..6 => Action::Partition { shard, seconds },
                6 => Action::FillDisk { shard, seconds },
                7..10 => Action::ChangeLeader { deposed_seconds: seconds },
                10..14 if moves_domains => Action::HandOver { rack: rng.index(racks.len()), shard },
                14 => Action::MoveQuota { shard },
                15 => Action::RaiseQuota { shard },
                16 => Action::AbortTransfer,
                // The epoch of a restore comes from the clock, and no real restore is done within seconds.
                17 if !actions.iter().any(|(other, action)| is_restore(action) && other.abs_diff(at) < 5) => {
                    actions.push((rng.range(1..=at), Action::Backup));
                    Action::Restore { trust_shards: rng.percent(60) }
                }
                _ => scale(shard, &mut rng),
            };
            actions.push((at, action));
        }
        actions.sort_by_key(|(at, _)| *at);
        let (nested, loss) = (rng.percent(25), rng.range(0..=15));
        Self { seed, shards, racks, nested, elastic, slices, loss, actions, bug: None }
    }
}

pub(crate) fn shard_id(index: usize) -> String {
    format!("s{index}")
}

pub(crate) fn cluster_id(index: usize) -> String {
    format!("c{index}")
}

/// The index in the id of a shard or a cluster.
pub(crate) fn index_of(id: &str) -> usize {
    id.get(1..).and_then(|index| index.parse().ok()).unwrap_or(0)
}

pub(crate) fn seconds(count: u32) -> Duration {
    Duration::from_secs(count.into())
}
