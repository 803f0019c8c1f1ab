//! Replaces the used hosts that the engine has given to a cluster which must not get their disks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::{MachineState, NeedKey};

use crate::control::handler::handler;
use crate::control::state::inventory::record::Record;
use crate::control::state::{Context, Inventory, Restrictions};

handler! {
    /// Finds the Idle hosts to delete for their disks.
    struct HostReplacer {
        reads { ctx: Context, inventory: Inventory, restrictions: Restrictions }
    }
}

impl HostReplacer<'_> {
    /// A Delete in place of each Bootstrap that admission refuses for the host's disk.
    ///
    /// The engine prefers Idle hosts to new ones, so it would offer those Needs every other such host in turn. These are
    /// deleted at once, and the next cycle buys.
    pub(crate) fn deletes(&self, decided: &[Action]) -> Vec<Action> {
        let must_go = |record: &Record, action: &Action| {
            let is_foreign =
                |key: &NeedKey| self.restrictions.has_foreign_disk(self.ctx, record, &key.cluster);
            record.state() == MachineState::Idle
                && action.need_key.as_ref().is_some_and(is_foreign)
                && self.restrictions.can_replace(self.ctx, &record.machine)
        };
        let refused = decided.iter().filter(|action| {
            action.kind == ActionKind::Bootstrap
                && self.inventory.get(&action.machine).is_some_and(|record| must_go(record, action))
        });
        let delete = |action: &Action| Action {
            kind: ActionKind::Delete,
            cluster: None,
            grace: Duration::ZERO,
            ..action.clone()
        };
        let mut deletes = Vec::from_iter(refused.map(delete));
        let Some(any) = deletes.first().cloned() else { return deletes };
        let needs =
            BTreeMap::from_iter(deletes.iter().map(|action| (action.need_key.clone(), action.clone())));
        let taken = BTreeSet::from_iter(decided.iter().map(|action| &action.machine));
        let would_be_offered = |record: &Record, action: &Action| {
            must_go(record, action)
                && action.need.as_ref().is_some_and(|need| {
                    bigfleet_engine::matches(&need.profile, &record.machine)
                        && record.machine.capacity().covers(&need.min_unit)
                })
        };
        let others = self.inventory.used().filter(|record| {
            !taken.contains(&record.machine.id)
                && needs.values().any(|action| would_be_offered(record, action))
        });
        deletes.extend(others.map(|record| Action {
            machine: record.machine.id.clone(),
            need: None,
            need_key: None,
            ..any.clone()
        }));
        deletes
    }
}
