//! Checks from the shards' audit logs that no machine was acted on by a shard that did not own it.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::Deserialize;

#[derive(Debug, Deserialize)]
pub(super) struct Action {
    time: String,
    shard: String,
    kind: String,
    machine: String,
    outcome: String,
}

/// The ownership that the test has allowed so far, and the state derived from the logs.
#[derive(Default)]
pub(super) struct History {
    /// Zone to shard; empty while every shard owns all unbound machines.
    owners: BTreeMap<&'static str, &'static str>,
    /// Instance types that `shard-a` may have borrowed.
    lent: BTreeSet<&'static str>,
    /// Machine to the shard that bound it.
    bound: BTreeMap<String, String>,
    /// How many actions of each log were checked.
    checked: [usize; 2],
}

impl History {
    pub(super) fn allow_loans_of(&mut self, instance_type: &'static str) {
        self.lent.insert(instance_type);
    }

    /// The new owner applies to all actions that have not been checked yet.
    pub(super) fn hand_over(&mut self, zone: &'static str, shard: &'static str) {
        self.owners.insert(zone, shard);
    }

    pub(super) fn adopt_all(&mut self, shard: &str) {
        self.bound.values_mut().for_each(|owner| shard.clone_into(owner));
    }

    /// Checks the actions that are new in each shard's log, in the order of their times. Returns the total.
    pub(super) fn check(&mut self, logs: [Vec<Action>; 2]) -> usize {
        let mut new = Vec::new();
        for (log, checked) in logs.into_iter().zip(&mut self.checked) {
            let seen = std::mem::replace(checked, log.len());
            new.extend(log.into_iter().skip(seen));
        }
        new.sort_by_key(|action| action.time.parse::<Timestamp>().unwrap());
        new.iter().for_each(|action| self.apply(action));
        self.checked.iter().sum()
    }

    /// Checks one action. Failed attempts are checked too, but only a success changes the owner.
    fn apply(&mut self, action: &Action) {
        let (binder, succeeded) = (self.bound.get(&action.machine), action.outcome == "success");
        assert!(
            binder.is_none_or(|shard| *shard == action.shard),
            "{binder:?} holds the machine of {action:?}"
        );
        if ["Reclaim", "Preempt"].contains(&action.kind.as_str()) {
            if succeeded {
                self.bound.remove(&action.machine);
            }
            return;
        }
        let [instance_type, zone, _] = Vec::from_iter(action.machine.split('-'))[..] else {
            panic!("{action:?}")
        };
        let owns = self.owners.is_empty() || self.owners.get(zone) == Some(&action.shard.as_str());
        let borrows = action.shard == "shard-a" && self.lent.contains(instance_type);
        assert!(owns || borrows, "outside the shard's domains: {action:?}");
        if succeeded && action.kind == "Bootstrap" {
            self.bound.insert(action.machine.clone(), action.shard.clone());
        }
    }
}
