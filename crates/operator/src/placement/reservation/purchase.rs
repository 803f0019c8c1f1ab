//! Lists the virtual pods that have no room as units.

use std::sync::Arc;

use bigfleet_proto::v1alpha1::PendingState;
use bigfleet_types::{Group, NanoDollars};

use super::entry::Lack;
use super::layout::{Inputs, Part, Planner, missing};
use crate::placement::model::listing::{Row, UnitKey};
use crate::placement::orders::{Buyer, Pick};
use crate::placement::provisioning::assign::Outcome;
use crate::placement::provisioning::attempts::Attempt;
use crate::placement::provisioning::explanation::Wait;
use crate::placement::scheduling::choices::Choices;
use crate::placement::scheduling::search::Search;
use crate::placement::scheduling::simulation::Site;

const NOT_HELPED: &str = "the machines that were added had no room for its pods; check that new nodes join, and their labels, taints and devices";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Terms {
    Atomic,
    /// With the highest effective cost of a machine, per hour.
    Headroom(NanoDollars),
    /// Like `Headroom`, for all pods of a node or none. With room for some the node would stay, and the new machine
    /// would be released and bought again.
    Cheaper(NanoDollars),
}

/// One pod to list: its row, its unit, and its [`Choices::exclusion`].
type Unit = (Arc<Row>, Arc<UnitKey>, u64);

impl<'a> Planner<'a, '_> {
    /// Records whether the machines that have just joined gave these pods room.
    pub(super) fn judge_purchases(&self, buyer: &Buyer, parts: &[Part<'a>], attempt: &mut Attempt) {
        let Inputs { builder, machines, .. } = self.inputs;
        for order in self.orders.deliveries(buyer) {
            let machine = machines.all.get(&order.machine);
            let node = machine.and_then(|machine| builder.cluster.nodes.get(machine.node.as_ref()?));
            let has_helped = node.is_some_and(|node| {
                parts.iter().flat_map(|part| &part.nodes).any(|own| own.name == node.name)
            });
            let was_trial = parts.iter().any(|part| builder.rules_out(machine, &part.set.pod.pod.spec));
            attempt.machine_settled(
                builder.now,
                order,
                !has_helped && !was_trial && node.is_none_or(|node| self.is_spare(node)),
            );
            if has_helped {
                attempt.bound();
            }
        }
    }

    /// Lists the pods without room, all of them or none. Returns what they wait for, if there are any.
    pub(super) fn purchase(
        &mut self,
        buyer: &Buyer,
        parts: &mut [Part<'a>],
        terms: Terms,
        attempt: &mut Attempt,
    ) -> Option<Lack> {
        let builder = self.inputs.builder;
        let unknown = parts
            .iter()
            .filter(|part| !builder.ask(&part.set.pod.pod.spec, &mut self.orders.label_keys))
            .count();
        let allowance = usize::try_from(attempt.failures.allowance(builder.now)).unwrap_or(usize::MAX);
        match missing(parts) {
            0 => return None,
            pods if allowance < if terms == Terms::Atomic { pods } else { 1 } => {
                return Some(Lack::blocked(pods, NOT_HELPED));
            }
            pods if unknown > 0 => {
                return Some(Lack::undecided(pods));
            }
            _ => {}
        }
        let mut units = Vec::new();
        let result =
            self.order(parts).into_iter().try_for_each(|at| self.choose(&mut parts[at], terms, &mut units));
        let pods = missing(parts);
        let mut worst = result.err().flatten().map(|why| Lack::blocked(pods, &why));
        units.truncate(if worst.is_some() && terms == Terms::Atomic { 0 } else { allowance });
        for equals in units.chunk_by(|a, b| (&a.1, a.2) == (&b.1, b.2)) {
            let (row, key, exclusion) = &equals[0];
            let at = equals.iter().fold(0, |_, _| self.orders.order(buyer.clone(), row, key, *exclusion));
            self.is_limited |= terms == Terms::Atomic && builder.supply.is_limited(key);
            let outcome = Outcome::Listed { key: key.clone(), row: at, position: 0, short: true };
            let lack = match Wait::of(&self.orders.listing, builder.supply, &outcome) {
                Wait::Undecided => Lack::undecided(pods),
                Wait::Coming(..) => Lack {
                    pods,
                    state: PendingState::MachineComing,
                    message: "Machines are joining the cluster.".to_owned(),
                },
                wait => Lack { pods, state: wait.state(), message: wait.message(false) },
            };
            // In an atomic group, a pod that no machine holds makes the others look short of machines too.
            let is_cause = builder.supply.verdict(key).is_some_and(|verdict| verdict.is_hopeless());
            if worst
                .as_ref()
                .is_none_or(|known| is_cause || (lack.is_unavailable() && !known.is_unavailable()))
            {
                worst = Some(lack);
            }
        }
        worst
    }

    /// Chooses a row for each pod of a part that has no room. It stops with the reason why a pod has none, or
    /// without a reason after a pod that tries a type with unknown devices.
    fn choose(
        &mut self,
        part: &mut Part<'a>,
        terms: Terms,
        units: &mut Vec<Unit>,
    ) -> Result<(), Option<String>> {
        let (Inputs { builder, machines, .. }, pod) = (self.inputs, &*part.set.pod);
        if part.nodes.len() == part.count {
            return Ok(());
        }
        let (spec, mut search) = (&*pod.pod.spec, Search::of_pod(self.simulation, pod)?);
        let penalties = builder.cluster.requests.penalties(&pod.pod);
        let mut choices = Choices::new(
            builder,
            self.simulation,
            (spec, &search),
            (penalties, vec![spec.requests.clone()]),
            (part.count, None),
        )?;
        let limit = match terms {
            Terms::Atomic => None,
            Terms::Headroom(limit) | Terms::Cheaper(limit) => Some(limit),
        };
        choices.reserve(
            Group::new(&format!(
                "{}/{}",
                if limit.is_some() { "headroom" } else { "request" },
                pod.workload()
            )),
            limit,
        );
        let owner = spec.owner.as_ref();
        let purpose = owner.map(|one| Arc::from(format!("for {} {}/{}", one.kind, spec.namespace, one.name)));
        let atomic = !matches!(terms, Terms::Headroom(_));
        let named = |row: &Row| Arc::new(Row { purpose: purpose.clone(), atomic, ..row.clone() });
        let (mut counts, exclusion) =
            (hashbrown::HashMap::<Arc<UnitKey>, (Arc<Row>, u64)>::new(), choices.exclusion);
        for _ in part.nodes.len()..part.count {
            // A pod that is listed in one domain can raise a spread's minimum, which makes room in another usable.
            let placed = (!spec.spread.is_empty())
                .then(|| search.place(self.simulation, &|node| !machines.is_joining(&node.name)));
            if let Some(node) = placed.flatten() {
                part.nodes.push(node);
                continue;
            }
            let count = |key: &Arc<UnitKey>| counts.get(key).map_or(0, |(_, count)| *count);
            let is_servable =
                |key: &Arc<UnitKey>| builder.supply.limit(key).is_none_or(|limit| count(key) < limit);
            let choices = choices.next(&search.topology, |choice| choice.units.iter().any(is_servable))?;
            let pick = Pick::first(&choices, is_servable).ok_or_else(String::new)?;
            let Pick { choice, key, .. } = pick;
            self.orders.pass_over(pick);
            if choice.is_trial {
                // The others follow once this machine has shown its devices.
                if terms == Terms::Atomic {
                    units.clear();
                }
                units.push((named(&choice.row), key.clone(), exclusion));
                return Err(None);
            }
            // An atomic group must be spread as its pods will be, even while it is refused.
            if pick.is_servable || terms == Terms::Atomic {
                search.put(self.simulation, Site::Planned(choice.labels.clone()));
            }
            let (row, count) = counts.entry(key.clone()).or_insert_with(|| (named(&choice.row), 0));
            *count += 1;
            units.push((row.clone(), key.clone(), exclusion));
        }
        Ok(())
    }
}
