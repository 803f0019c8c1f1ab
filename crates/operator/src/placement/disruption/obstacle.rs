//! Why a node stays. Events, metrics and the node report all render this one type.

use std::fmt;
use std::sync::Arc;

use bigfleet_types::{NanoDollars, UnixNanos};

use crate::node_annotations::print_time;
use crate::placement::model::reason::{Cause, Reason};

/// The most requests for machines that are open at once.
pub(super) const MAX_REQUESTS: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// It has not been checked, or is no candidate.
    InUse,
    Destination,
    Interrupted,
    /// The cluster's requests keep rising.
    Growing,
    /// The pods of this deleted node are about to be recreated, and may need the same room.
    DeletedNode(Arc<str>),
    /// Its pods would move to this node, which may be replaced by a smaller one until this time.
    OversizedDestination(Arc<str>, UnixNanos),
    /// It costs nothing, and a paid node needs the same room.
    PaidFirst,
    /// A protection, described.
    Protected(String),
    /// Only pods that run to completion must not be evicted, for this reason.
    Unfinished(String),
    /// Its pods may be evicted, but the named pod fits on no other node.
    NoRoom(String),
    /// The named pod fits elsewhere, but only against a preference that is met now.
    Preference(String),
    /// Its pods could move, but that saves too little.
    Unprofitable(Unprofitable),
    /// Its pods would keep this node, which costs as much.
    NoSaving(Arc<str>),
    /// It is due, and this pool would fall below its minimum without it.
    Minimum {
        pool: Arc<str>,
        /// False if no machine meets the pool's requirements, as after a misspelling.
        can_buy: bool,
    },
    /// Its evacuation has just been cancelled, for this reason.
    Cancelled(String),
    /// A hold on it or on one of its workloads: the cause, and the end if that is a time.
    Held(String, Option<UnixNanos>),
    /// Evicted pods have no Ready successor although they should have by now, described.
    NoSuccessor(String),
    /// The successors of other workloads are still starting.
    OthersStarting,
    MassFailure,
    /// A budget for this reason allows this many nodes.
    Budget(Reason, usize),
    /// No replacement for its reason has succeeded yet.
    Unproven,
    /// Replacements for this reason have failed, and wait until this time.
    Backoff(Reason, UnixNanos),
    TooManyRequests,
    /// Machines have been requested for this cause.
    AwaitsMachine(Cause),
    /// The shard's note on the limit of the fleet policy that its machine waits for.
    FleetLimit(String),
}

/// A move that saves less than its evictions count as.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Unprofitable {
    /// Per hour.
    pub(super) saving: NanoDollars,
    pub(super) evictions: usize,
    pub(super) cost: NanoDollars,
    pub(super) has_moved_pod: bool,
}

/// It names no time, because each change of the text is reported to the shard.
impl fmt::Display for Unprofitable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { saving, evictions, cost, has_moved_pod } = *self;
        let evictions = match evictions {
            1 => "1 eviction that counts".to_owned(),
            _ => format!("{evictions} evictions that count"),
        };
        write!(
            f,
            "moving its pods would save ${:.3} an hour, which does not pay yet for {evictions} as ${:.2}{}; \
             lower evictionCost to move pods sooner",
            saving.dollars(),
            cost.dollars(),
            if has_moved_pod { ", so soon after an earlier move" } else { "" },
        )
    }
}

impl Obstacle {
    /// Its label in metrics.
    pub(super) fn label(&self) -> &'static str {
        match self {
            Self::NoRoom(_) | Self::FleetLimit(_) | Self::Minimum { .. } => "capacity",
            Self::MassFailure => "mass_failure",
            Self::Budget(..) | Self::Unproven | Self::TooManyRequests | Self::OthersStarting => "budget",
            Self::Backoff(..) | Self::NoSuccessor(_) => "backoff",
            Self::AwaitsMachine(_) => "machine",
            _ => "protection",
        }
    }

    /// Whether the node only waits for other nodes to be done.
    pub(super) fn is_queue(&self) -> bool {
        matches!(
            self,
            Self::Budget(_, 1..)
                | Self::Unproven
                | Self::TooManyRequests
                | Self::DeletedNode(_)
                | Self::OthersStarting
        )
    }

    /// Whether a new machine could remove it.
    pub(super) fn is_lack_of_room(&self) -> bool {
        matches!(self, Self::NoRoom(_) | Self::Preference(_))
    }
}

/// In whole seconds.
fn time(at: UnixNanos) -> String {
    print_time(UnixNanos(at.0 - at.0.rem_euclid(1_000_000_000)))
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InUse => {
                f.write_str("it has pods, and the next check for scale-down has not reached it yet")
            }
            Self::Destination => f.write_str("it is the destination for the pods of another node"),
            Self::Interrupted => {
                f.write_str("its provider is about to take it back, and its pods are being evicted")
            }
            Self::Growing => f.write_str("the cluster is growing, and would soon need it again"),
            Self::DeletedNode(node) => {
                write!(f, "the pods of the deleted node {node} have not been recreated yet")
            }
            Self::OversizedDestination(node, _) => {
                write!(f, "its pods would move to {node}, and it saves more to replace that node first")
            }
            Self::PaidFirst => f.write_str("nodes that cost money are removed first"),
            Self::Protected(why)
            | Self::Unfinished(why)
            | Self::FleetLimit(why)
            | Self::NoSuccessor(why)
            | Self::Held(why, None) => f.write_str(why),
            Self::NoRoom(pod) => write!(f, "pod {pod} fits on no other node"),
            Self::Preference(pod) => {
                write!(f, "moving pod {pod} would break a preferred spread or anti-affinity that is met")
            }
            Self::Unprofitable(why) => why.fmt(f),
            Self::NoSaving(node) => {
                write!(f, "its pods would move to {node}, which is empty and costs no less")
            }
            Self::Minimum { pool, can_buy: false } => {
                write!(f, "its pool {pool} needs it for its minimum of nodes, and can buy no other")
            }
            Self::Minimum { pool, can_buy: true } => write!(
                f,
                "its pool {pool} needs it for its minimum of nodes until another machine has joined; lower minNodes or \
                 replicas to let it go first"
            ),
            Self::Cancelled(why) => write!(f, "its scale-down was cancelled: {why}"),
            Self::Held(why, Some(end)) => write!(f, "{why}, until {}", time(*end)),
            Self::OthersStarting => {
                f.write_str("it waits until the pods of other nodes have moved and are Ready")
            }
            Self::MassFailure => f.write_str("over 20 % of the nodes are unready or unhealthy"),
            Self::Budget(reason, nodes) => {
                write!(f, "the disruption budget for {} nodes allows {nodes} at a time", reason.name())
            }
            Self::Unproven => f.write_str("it waits for the first replacements to succeed"),
            Self::Backoff(reason, end) => write!(
                f,
                "the last replacements of {} nodes have failed, so the next one is delayed until {}",
                reason.name(),
                time(*end)
            ),
            Self::TooManyRequests => write!(f, "{MAX_REQUESTS} other replacements are joining"),
            Self::AwaitsMachine(Cause { is_return: true, .. }) => {
                f.write_str("a machine for its pods has been requested in a pool of higher weight")
            }
            Self::AwaitsMachine(Cause { reason: Reason::Cheaper, saving, .. }) => {
                f.write_str("a cheaper machine for its pods has been requested")?;
                saving
                    .map_or(Ok(()), |saving| write!(f, ", to save at least ${:.3} an hour", saving.dollars()))
            }
            Self::AwaitsMachine(_) => f.write_str("its new machine has not joined yet"),
        }
    }
}
