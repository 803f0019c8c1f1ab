//! Validates provider records. Each is validated on its own, so an invalid record does not affect the others.
//!
//! A rejected record does not remove its machine: the caller keeps the last valid one. A contract violation with
//! only one sensible interpretation is repaired instead, and reported as a [`Violation`].

use std::fmt;
use std::sync::Arc;

use bigfleet_types::{Machine, MachineId};

use super::{Error, Problem, Texts};
use crate::v1alpha1 as wire;

mod check;
mod list;
mod owner;
mod view;
mod walk;

use check::check;
pub use list::{Difference, Known, Listing, Said};
pub use owner::{IDENTITY_KEY, OWNER_KEY, OwnIds, PROVIDER_KEY};
use view::View;

/// The maximum number of labels on one machine.
pub(crate) const MAX_LABELS: usize = 64;
/// The maximum total size of the keys and values in a machine's `shard_metadata`, in bytes.
pub const MAX_METADATA_BYTES: usize = 16 << 10;
/// The maximum length of `last_error`, in bytes. A longer one is truncated and marked.
pub const MAX_LAST_ERROR_BYTES: usize = 4 << 10;
/// The maximum length of a List's revision, in bytes.
pub(crate) const MAX_REVISION_BYTES: usize = 4 << 10;

/// The reason that a record was rejected, used as a metric label.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Reason {
    /// The price is negative, infinite or not a number.
    Price,
    /// The interruption probability is not between 0 and 1.
    InterruptionProbability,
    /// Any other invalid field or combination of fields.
    Structural,
}

impl Reason {
    /// The metric label value.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Price => "price",
            Self::InterruptionProbability => "interruption_probability",
            Self::Structural => "structural",
        }
    }
}

/// A rejected record.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{error}")]
pub struct Refused {
    /// The category, for metrics.
    pub reason: Reason,
    /// The invalid field and its problem.
    pub error: Error,
}

/// A violation of the provider contract that does not cause the record to be rejected, used as a metric
/// label.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Violation {
    /// An unbound machine had a cluster, which was dropped.
    UnboundCluster,
    /// An unbound machine had metadata, which was dropped.
    UnboundMetadata,
    /// A failed machine had no error, so a placeholder was added.
    FailedWithoutError,
    /// A Configuring machine had no cluster. This is not repaired: the caller must fill in the cluster that
    /// it is being configured for, or reject the record if there is none.
    ConfiguringWithoutCluster,
    /// An attribution value in `shard_metadata` could not be parsed and was skipped.
    MalformedMetadata,
    /// The error text was too long and was truncated.
    LongError,
    /// An id was listed twice; the last record counts.
    DuplicateId,
    /// The revision was too long; it was ignored, so that the next List is a full one.
    LongRevision,
    /// An entry in `removed_ids` was not a valid id and was ignored.
    BadRemovedId,
}

impl Violation {
    /// The metric label value.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::UnboundCluster => "unbound_cluster",
            Self::UnboundMetadata => "unbound_metadata",
            Self::FailedWithoutError => "failed_without_error",
            Self::ConfiguringWithoutCluster => "configuring_without_cluster",
            Self::MalformedMetadata => "malformed_metadata",
            Self::LongError => "long_error",
            Self::DuplicateId => "duplicate_id",
            Self::LongRevision => "long_revision",
            Self::BadRemovedId => "bad_removed_id",
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.label())
    }
}

/// One record after validation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The machine's id; `None` if it is invalid. It is set even if the record was rejected, since the
    /// machine was seen.
    pub id: Option<MachineId>,
    /// The machine, with all violations repaired except [`Violation::ConfiguringWithoutCluster`].
    pub machine: Result<Arc<Machine>, Box<Refused>>,
    /// The violations found, in no particular order.
    pub violations: Vec<Violation>,
}

/// An acknowledgement after validation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acknowledged {
    /// The provider's name for the operation.
    pub operation_id: String,
    /// The machine as acknowledged. A missing machine is rejected as structural.
    pub record: Record,
}

/// Checks one record.
#[must_use]
pub fn record(machine: &wire::Machine, own: &OwnIds) -> Record {
    let mut texts = Texts::default();
    check(&View::of(machine, &mut texts), "", own, &mut texts)
}

/// Checks an acknowledgement. Field paths begin with `machine`.
#[must_use]
pub fn acknowledged(ack: &wire::TransitionAck, own: &OwnIds) -> Acknowledged {
    let record = match &ack.machine {
        Some(machine) => {
            let mut texts = Texts::default();
            check(&View::of(machine, &mut texts), "machine", own, &mut texts)
        }
        None => Record {
            id: None,
            machine: Err(Box::new(Refused {
                reason: Reason::Structural,
                error: Error::at(
                    "machine",
                    Problem::Missing("but every acknowledgement must contain the machine"),
                ),
            })),
            violations: Vec::new(),
        },
    };
    Acknowledged { operation_id: ack.operation_id.clone(), record }
}
