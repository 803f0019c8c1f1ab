//! Caches the open verdicts: those of Needs that are unmet or are getting machines.
//!
//! Few of up to 500,000 verdicts change between cycles. The cache is updated after every decision from the
//! engine's list of changes, so the later steps of a cycle never scan all verdicts.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::{Verdict, Verdicts};
use bigfleet_types::NeedKey;

/// The open verdicts, by key.
#[derive(Debug, Default)]
pub(crate) struct OpenVerdicts {
    /// All verdicts of the last cycle.
    known: Verdicts,
    rows: BTreeMap<(NeedKey, bool), Arc<Verdict>>,
}

/// Whether the Need is unmet or has new acquisitions.
fn is_open(verdict: &Verdict) -> bool {
    !verdict.satisfied || verdict.bootstraps > 0 || verdict.provisions > 0
}

impl OpenVerdicts {
    /// The open verdicts, by key.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<Verdict>> {
        self.rows.values()
    }

    /// The verdict of a Need, if it is open.
    pub(crate) fn get(&self, key: &NeedKey) -> Option<&Arc<Verdict>> {
        [false, true].into_iter().find_map(|is_fold| self.rows.get(&(key.clone(), is_fold)))
    }

    /// Applies the changes since the last decision.
    pub(crate) fn update(&mut self, verdicts: &Verdicts) {
        let is_open = |verdict: &&Arc<Verdict>| is_open(verdict);
        for (before, _) in verdicts.changes(&self.known) {
            if let Some(verdict) = before.filter(is_open) {
                self.rows.remove(&verdict.identity());
            }
        }
        // Insert after all removals, because a Need may have moved to another position.
        for (_, now) in verdicts.changes(&self.known) {
            if let Some(verdict) = now.filter(is_open) {
                self.rows.insert(verdict.identity(), verdict.clone());
            }
        }
        self.known = verdicts.clone();
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_engine::{Engine, Event, Policy, fold_key};
    use bigfleet_types::{
        ClusterId, Group, Machine, MachineId, MachineState, Need, Operator, PenaltyBucket, Profile,
        Requirement, ResourceName, Resources, UnixNanos,
    };
    use proptest::prelude::*;

    use super::*;

    fn row(priority: i32) -> Need {
        let zero = PenaltyBucket::ZERO;
        let one = Resources::from_amounts([(ResourceName::new("cpu"), 1000)]);
        Need {
            profile: Arc::new(Profile::new(Vec::new(), Vec::new(), priority, zero, zero)),
            aggregate: one.clone(),
            min_unit: one,
            group: Group::NONE,
            arrival: None,
        }
    }

    #[test]
    fn a_fold_stays_open_when_a_row_of_its_key_goes() {
        let same = Requirement { key: "rack".into(), operator: Operator::Same, values: Default::default() };
        let zero = PenaltyBucket::ZERO;
        let gang = Need {
            profile: Profile::new(vec![same], Vec::new(), 0, zero, zero).into(),
            group: Group::new("g"),
            ..row(0)
        };
        let (profile, group) = fold_key(&gang).unwrap();
        let twin = Need { profile: profile.into(), group, ..row(0) };
        let (mut engine, mut open) = (Engine::new(Policy::default()), OpenVerdicts::default());
        for id in ["m1", "m2"] {
            let mut machine = Machine::new(MachineId::trusted(id), MachineState::Idle);
            machine.resources = row(0).aggregate;
            machine.labels.insert("rack".into(), "r".into());
            engine.apply(Event::Machine { machine: machine.into(), facts: Default::default() });
        }
        for (rows, expected) in [(vec![gang.clone(), twin], &[0, 1][..]), (vec![gang], &[1])] {
            engine.apply(Event::Demand { cluster: ClusterId::trusted("a"), rows, at: UnixNanos(1) });
            open.update(&engine.decide(UnixNanos(1)).verdicts);
            assert_eq!(Vec::from_iter(open.iter().map(|verdict| verdict.gangs.len())), expected);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        /// Adds and removes rows and machines, and checks the cache against all verdicts after every
        /// decision.
        #[test]
        fn the_open_verdicts_are_those_that_are_open(
            steps in prop::collection::vec((prop::collection::btree_set(0..40i32, 0..40), 0..12usize), 1..16),
        ) {
            let mut engine = Engine::new(Policy::default());
            let mut open = OpenVerdicts::default();
            for (wanted, machines) in steps {
                let cluster = ClusterId::trusted("a");
                let rows = wanted.into_iter().map(row).collect();
                engine.apply(Event::Demand { cluster, rows, at: UnixNanos(1) });
                for number in 0..12 {
                    let id = MachineId::trusted(format!("m{number}"));
                    if number < machines {
                        let mut machine = Machine::new(id, MachineState::Idle);
                        machine.resources = row(0).aggregate;
                        let machine = Arc::new(machine);
                        engine.apply(Event::Machine { machine, facts: bigfleet_engine::Facts::default() });
                    } else {
                        engine.apply(Event::Removed(id));
                    }
                }
                let verdicts = engine.decide(UnixNanos(1)).verdicts;
                open.update(&verdicts);
                let mut expected: Vec<_> = verdicts.iter().filter(|v| is_open(v)).cloned().collect();
                expected.sort_by(|a, b| a.key.cmp(&b.key));
                prop_assert_eq!(open.iter().cloned().collect::<Vec<_>>(), expected);
            }
        }
    }
}
