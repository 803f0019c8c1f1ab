//! The transfer protocol: a donor lends machines to a recipient.
//!
//! Both shards keep the transfer on disk and list it in every report. The leader needs no memory of it: the next
//! step follows from the two latest reports. The donor gives the machines up before the recipient takes them, and
//! takes back only those that the recipient has reported as no longer its own.

use std::collections::BTreeSet;

use bigfleet_proto::v1alpha1::OpenTransfer;
use bigfleet_proto::v1alpha1::open_transfer::State;

/// What the leader knows about one side of a transfer.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Side<'a> {
    /// The shard is not registered.
    Removed,
    /// Its latest report does not carry this leader's epoch, so an earlier leader may have changed it since.
    Unknown,
    /// Its latest report does not list the transfer.
    Absent,
    /// Its latest report lists the transfer.
    Lists(&'a OpenTransfer),
}

/// A request from outside the protocol to end a loan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub enum Abort {
    /// There is none.
    #[default]
    No,
    /// The recipient gives the machines up first.
    Recall,
    /// The donor takes them back at once. Safe only if the recipient is stopped.
    Force,
}

/// An instruction to one side.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Step {
    /// To the recipient: take these machines.
    Adopt(Vec<String>),
    /// To the recipient: give up all machines, and keep an empty record.
    GiveUp,
    /// To the recipient: delete the record.
    Forget,
    /// To the donor: only these machines are lent; take the others back.
    Settle(Vec<String>),
    /// To the donor: take all machines back.
    TakeBack,
}

impl Step {
    /// Whether the donor carries it out; otherwise the recipient does.
    #[must_use]
    pub fn is_for_donor(&self) -> bool {
        matches!(self, Self::Settle(_) | Self::TakeBack)
    }
}

/// The next step of an existing transfer; `None` while it rests or waits for a report.
#[must_use]
pub fn next_step(donor: Side<'_>, recipient: Side<'_>, abort: Abort) -> Option<Step> {
    let recalled = match donor {
        Side::Lists(_) if recipient == Side::Removed || abort == Abort::Force => return Some(Step::TakeBack),
        Side::Lists(lent) => abort != Abort::No || lent.state() == State::Recalled,
        Side::Unknown => abort != Abort::No,
        Side::Absent | Side::Removed => true,
    };
    match (donor, recipient) {
        (_, Side::Lists(held)) if recalled && !held.machine_ids.is_empty() => Some(Step::GiveUp),
        (Side::Absent | Side::Removed, Side::Lists(_)) => Some(Step::Forget),
        (Side::Lists(lent), _) if lent.state() == State::Draining => None,
        (Side::Lists(lent), Side::Absent) if lent.state() == State::Released && !recalled => {
            Some(Step::Adopt(lent.machine_ids.clone()))
        }
        // The empty record makes the recipient ignore an Adopt that is still on its way.
        (Side::Lists(_), Side::Absent) => Some(Step::GiveUp),
        (Side::Lists(lent), Side::Lists(held)) => {
            let kept: BTreeSet<_> = held.machine_ids.iter().collect();
            let changes = kept.is_empty() || lent.machine_ids.iter().any(|id| !kept.contains(id));
            (changes || lent.state() == State::Released).then(|| Step::Settle(held.machine_ids.clone()))
        }
        _ => None,
    }
}
