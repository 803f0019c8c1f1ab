//! Machines that this shard has lent to other shards or borrowed from them.
//!
//! Both sides keep a transfer for as long as the borrower holds any of its machines. The borrower's list only
//! shrinks, and the lender takes back only what that list lacks, so an outdated view never gives a machine
//! two owners.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::OpenTransfer;
use bigfleet_proto::v1alpha1::open_transfer::{Role, State};
use bigfleet_types::Machine;
use serde::{Deserialize, Serialize};

use super::assignment::{Assignment, quota_region};

/// The stage of a lending.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Stage {
    /// Its machines are being preempted for demand of this priority and interruption penalty bucket.
    Draining { priority: i32, interruption: u8 },
    /// They are set aside for the borrower.
    Released,
    /// The borrower has taken them.
    Lent,
    /// Their domain is no longer ours, so the borrower must give them back.
    Recalled,
}

/// What the lender remembers of a machine that has left its inventory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LentMachine {
    /// Key and value of its domain. `None`: it is drained only to go back to the shard that it was borrowed
    /// from, or it is [unlisted](Self::unlisted).
    pub(crate) domain: Option<(String, String)>,
    /// The region whose quota it counts against, if any.
    pub(crate) quota_region: Option<String>,
}

impl LentMachine {
    /// A machine outside the domains of `assignment` counts against none of its quotas.
    pub(crate) fn of(machine: &Machine, assignment: &Assignment) -> Self {
        let domain = assignment.domain_of(machine);
        Self {
            quota_region: domain.and(quota_region(machine)).map(str::to_owned),
            domain: domain.map(|(key, value)| (key.to_owned(), value.to_owned())),
        }
    }

    /// A machine of a restored loan that no List has had yet. It counts in every region.
    pub(crate) fn unlisted() -> Self {
        Self { domain: None, quota_region: Some(String::new()) }
    }

    pub(crate) fn is_unlisted(&self) -> bool {
        *self == Self::unlisted()
    }
}

/// A transfer on the lender's side.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Lending {
    pub(crate) to: String,
    pub(crate) stage: Stage,
    pub(crate) machines: BTreeMap<String, LentMachine>,
}

/// A transfer on the borrower's side. It stays, empty, until the lender has closed its side.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Borrowing {
    from: String,
    machines: BTreeSet<String>,
}

/// All open transfers, by id.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Transfers {
    lendings: BTreeMap<String, Lending>,
    borrowings: BTreeMap<String, Borrowing>,
    /// The machines of `lendings`.
    #[serde(skip)]
    lent: BTreeSet<String>,
    /// The machines of `borrowings`, with their lender.
    #[serde(skip)]
    borrowed: BTreeMap<String, String>,
}

impl Transfers {
    /// Rebuilds the indexes by machine.
    pub(super) fn reindex(&mut self) {
        self.lent = self.lendings.values().flat_map(|lending| lending.machines.keys().cloned()).collect();
        let machines = |borrowing: &Borrowing| {
            borrowing.machines.iter().map(|id| (id.clone(), borrowing.from.clone())).collect::<Vec<_>>()
        };
        self.borrowed = self.borrowings.values().flat_map(machines).collect();
    }

    pub(crate) fn lent(&self) -> &BTreeSet<String> {
        &self.lent
    }

    /// Borrowed machines, with the shard that each is from.
    pub(crate) fn borrowed(&self) -> &BTreeMap<String, String> {
        &self.borrowed
    }

    pub(crate) fn lendings(&self) -> &BTreeMap<String, Lending> {
        &self.lendings
    }

    /// The machines that are lent or borrowed in only one of the two.
    pub(crate) fn differences<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a String> {
        let only_in = |one: &'a Self, other: &'a Self| {
            one.borrowed.keys().filter(move |id| !other.borrowed.contains_key(*id))
        };
        self.lent.symmetric_difference(&other.lent).chain(only_in(self, other)).chain(only_in(other, self))
    }

    pub(crate) fn lend(&mut self, transfer: &str, lending: Lending) {
        self.lent.extend(lending.machines.keys().cloned());
        self.lendings.insert(transfer.to_owned(), lending);
    }

    /// Changes every lending, and drops those that are left without a machine.
    pub(crate) fn edit_lendings(&mut self, mut edit: impl FnMut(&str, &mut Lending)) {
        self.lendings.retain(|transfer, lending| {
            edit(transfer, lending);
            !lending.machines.is_empty()
        });
        self.reindex();
    }

    /// Takes back the machines of a lending that the borrower no longer holds.
    pub(crate) fn take_back_all_but(&mut self, transfer: &str, held: &[String]) {
        let Some(lending) = self.lendings.get_mut(transfer) else { return };
        let held: BTreeSet<&String> = held.iter().collect();
        for (id, _) in lending.machines.extract_if(.., |id, _| !held.contains(id)) {
            self.lent.remove(&id);
        }
        if lending.machines.is_empty() {
            self.lendings.remove(transfer);
        } else if lending.stage == Stage::Released {
            lending.stage = Stage::Lent;
        }
    }

    /// Records a borrowing, unless it is known: machines that were given back must not be taken again.
    pub(crate) fn borrow(&mut self, transfer: &str, from: &str, machines: &[String]) {
        if !self.borrowings.contains_key(transfer) {
            self.borrowed.extend(machines.iter().map(|id| (id.clone(), from.to_owned())));
            let borrowing = Borrowing { from: from.to_owned(), machines: machines.iter().cloned().collect() };
            self.borrowings.insert(transfer.to_owned(), borrowing);
        }
    }

    /// The machines that are still held of a borrowing; `None` if it is unknown.
    pub(crate) fn held(&self, transfer: &str) -> Option<&BTreeSet<String>> {
        self.borrowings.get(transfer).map(|borrowing| &borrowing.machines)
    }

    pub(crate) fn give_back(&mut self, machines: &BTreeSet<String>) {
        if !machines.is_empty() {
            self.borrowings
                .values_mut()
                .for_each(|borrowing| borrowing.machines.retain(|id| !machines.contains(id)));
            self.borrowed.retain(|id, _| !machines.contains(id));
        }
    }

    /// Gives back all machines of a borrowing. The empty record refuses a late request to adopt them.
    pub(crate) fn give_back_all(&mut self, transfer: &str, from: &str) {
        self.borrow(transfer, from, &[]);
        self.give_back(&self.held(transfer).cloned().unwrap_or_default());
    }

    /// The lender has closed its side.
    pub(crate) fn forget_borrowing(&mut self, transfer: &str) {
        self.give_back(&self.held(transfer).cloned().unwrap_or_default());
        self.borrowings.remove(transfer);
    }

    pub(crate) fn to_wire(&self) -> Vec<OpenTransfer> {
        let lendings = self.lendings.iter().map(|(transfer, lending)| OpenTransfer {
            transfer_id: transfer.clone(),
            role: Role::Donor.into(),
            machine_ids: lending.machines.keys().cloned().collect(),
            peer_shard_id: lending.to.clone(),
            state: i32::from(match lending.stage {
                Stage::Draining { .. } => State::Draining,
                Stage::Released => State::Released,
                Stage::Lent => State::Lent,
                Stage::Recalled => State::Recalled,
            }),
        });
        let borrowings = self.borrowings.iter().map(|(transfer, borrowing)| OpenTransfer {
            transfer_id: transfer.clone(),
            role: Role::Recipient.into(),
            machine_ids: borrowing.machines.iter().cloned().collect(),
            peer_shard_id: borrowing.from.clone(),
            state: State::Adopted.into(),
        });
        lendings.chain(borrowings).collect()
    }
}
