//! What a replica reports about itself and its group.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use bytes::Bytes;

/// The identity of a group, shown as `<16 hexadecimal digits>-<generation>`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClusterId {
    /// Random, chosen at bootstrap and kept by a restore.
    pub(crate) lineage: u64,
    /// 0 at bootstrap and higher after each restore.
    pub(crate) generation: u64,
}

impl ClusterId {
    /// The part of the id that a restore keeps, as 16 hexadecimal digits.
    #[must_use]
    pub fn lineage(&self) -> String {
        format!("{:016x}", self.lineage)
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.lineage(), self.generation)
    }
}

impl FromStr for ClusterId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parse = || {
            let (lineage, generation) = text.split_once('-')?;
            Some(Self {
                lineage: u64::from_str_radix(lineage, 16).ok()?,
                generation: generation.parse().ok()?,
            })
        };
        parse().ok_or_else(|| format!("{text:?} is not a cluster id such as 00c0ffee00c0ffee-0"))
    }
}

/// A replica in the group's membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The Raft node id: random, created with the replica's store.
    pub node_id: u64,
    /// The replica's `--id`.
    pub name: String,
    /// Where its peers reach it.
    pub raft_addr: String,
    /// Where clients reach it.
    pub grpc_addr: String,
    /// False while it is still catching up.
    pub voter: bool,
    /// Whether it answered the leader recently. Known on the leader only.
    pub reachable: Option<bool>,
    /// The last log index that it is known to have. Known on the leader only.
    pub matched_index: Option<u64>,
}

/// The leader, as a redirect for clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leader {
    /// The leader's `--id`.
    pub name: String,
    /// Where clients reach it.
    pub grpc_addr: String,
}

/// Who leads, as far as this replica knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Leadership {
    /// This replica leads, has applied the log of all earlier leaders and holds the lease. It can lose the lease and
    /// regain it within one term.
    Leading {
        /// The Raft term.
        term: u64,
    },
    /// Another replica leads and was heard from recently.
    Following(Leader),
    /// There is an election, no quorum, or no group yet.
    Unknown,
}

/// A count of operations and their total time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Timing {
    /// Operations since the replica started.
    pub count: u64,
    /// Their total time.
    pub total: Duration,
    /// The time of the latest one.
    pub last: Duration,
}

/// A replica's view of its group, with figures for metrics. An index is 0 when there is none.
#[derive(Debug, Clone)]
pub struct Status {
    /// This replica's `--id`.
    pub name: String,
    /// `None` until the replica has bootstrapped or joined a group.
    pub cluster_id: Option<ClusterId>,
    /// Who leads.
    pub leadership: Leadership,
    /// The Raft term.
    pub term: u64,
    /// The members, by name.
    pub members: Vec<Member>,
    /// The last index in the log.
    pub last_log_index: u64,
    /// The last index applied to the state.
    pub applied_index: u64,
    /// The last index in the newest snapshot.
    pub snapshot_index: u64,
    /// The last index deleted from the log.
    pub purged_index: u64,
    /// Terms with a leader that this replica has seen since it started.
    pub leader_changes: u64,
    /// Raft calls refused because they were for another group or replica.
    pub rejected_calls: u64,
    /// Durable commits of the log store.
    pub fsyncs: Timing,
    /// Snapshots encoded and written.
    pub snapshots: Timing,
}

/// The state at one log index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// The group that it is from.
    pub cluster_id: ClusterId,
    /// The last log index that it includes.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// The members at that index. A restore ignores them.
    pub members: Vec<Member>,
    /// What [`crate::StateMachine::snapshot`] returned.
    pub state: Bytes,
}
