//! Lists the pods that fit on no node as units, each in the first of its choices that the fleet can serve.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use bigfleet_types::{Group, Resources, keys, pool};
use hashbrown::{HashMap, HashSet};

use super::admission::Admission;
use super::assign::{Outcome, Outcomes, Scope, share_search};
use super::destinations::Destinations;
use super::gangs;
use super::losses::Losses;
use super::shapes::Shapes;
use crate::objects::Uid;
use crate::placement::model::cluster::{INDEXED, PodState};
use crate::placement::model::listing::UnitKey;
use crate::placement::model::objects::{Labels, PodSpec};
use crate::placement::model::zones;
use crate::placement::orders::{Buyer, Orders, Pick};
use crate::placement::scheduling::choices::{Choice, Choices};
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::search::Search;
use crate::placement::scheduling::simulation::{Simulation, Site};
use crate::placement::scheduling::topology::{is_anchor, is_follower};

const NOT_HELPED: &str = "the machines that were added for it did not get it scheduled, so BigFleet now tries one \
                          machine at a time, every 5 to 60 minutes; see its FailedScheduling events, and check that new \
                          nodes join";
const NOT_KEPT: &str = "its workload's pods did not stay on the machines that were added for them, so BigFleet now \
                        tries one machine at a time, every 5 to 60 minutes; check whether they were preempted or \
                        evicted, or their nodes failed";
const TRIAL: &str = "no available machine type is known to have the devices that it selects, so BigFleet tries one \
                     machine first, for another pod";
const MASS_FAILURE: &str =
    "over 20 % of the nodes are unready, so machines are added slowly; find out why those nodes are unready";

/// The inputs for listing pods.
#[derive(Debug)]
pub(crate) struct Inputs<'a, 's> {
    pub(crate) builder: RequirementBuilder<'a>,
    pub(crate) scope: Scope<'s>,
    pub(crate) admission: &'s Admission,
    pub(crate) losses: &'s Losses,
    pub(crate) destinations: &'s Destinations,
    /// By template: the group of a row in which its pods were served in the last plan, if that has a pool.
    pub(crate) last_pools: &'s HashMap<u64, Group>,
    /// Workloads whose pods are being moved: they get their old node back, not a new one.
    pub(crate) moving: &'s BTreeSet<&'s Uid>,
    pub(crate) gangs: gangs::Starting<'a>,
    /// During a mass failure, the limit on the total resources listed.
    pub(crate) budget: Option<Resources>,
}

struct Lister<'a, 's> {
    inputs: Inputs<'a, 's>,
    orders: &'s mut Orders,
    shapes: Shapes,
    /// The number of listed pods. Each unit for which the fleet has no machine is counted separately.
    per_workload: HashMap<(&'a Uid, Option<Arc<UnitKey>>), u64>,
    budget_used: bool,
    /// The units in which a pod tries a type with unknown devices.
    trials: HashSet<Arc<UnitKey>>,
    /// The pods that may have met a shortage and for which the shard has not confirmed a machine, one of each template.
    unconfirmed: BTreeMap<u64, &'a PodSpec>,
    /// The spread limits before the first such pod, by workload, because a `StatefulSet`'s pods share no template.
    confirmed_limits: BTreeMap<&'a Uid, Vec<Option<u32>>>,
}

/// Turns the waiting pods into listed, assigned or blocked ones.
pub(crate) fn run<'a, 's>(
    simulation: &mut Simulation<'a>,
    inputs: Inputs<'a, 's>,
    orders: &'s mut Orders,
    outcomes: &mut Outcomes<'a>,
) {
    let waiting = outcomes.iter().filter(|(_, outcome)| *outcome == Outcome::Waiting).map(|(pod, _)| *pod);
    let shapes = Shapes::of(simulation.cluster, inputs.builder.types, inputs.admission, waiting);
    let mut lister = Lister {
        inputs,
        orders,
        shapes,
        per_workload: HashMap::new(),
        budget_used: false,
        trials: HashSet::new(),
        unconfirmed: BTreeMap::new(),
        confirmed_limits: BTreeMap::new(),
    };
    let penalties = |pod: &PodState| simulation.cluster.requests.penalties(&pod.pod);
    let runs: Vec<_> = outcomes
        .chunk_by_mut(|a, b| share_search(simulation.cluster, a.0, b.0) && penalties(a.0) == penalties(b.0))
        .collect();
    for replicas in runs {
        lister.list_replicas(simulation, replicas);
    }
}

impl<'a> Lister<'a, '_> {
    fn list_replicas(&mut self, simulation: &mut Simulation<'a>, replicas: &mut [(&'a PodState, Outcome)]) {
        let (first, admission) = (replicas[0].0, self.inputs.admission);
        let (spec, builder) = (&*first.pod.spec, self.inputs.builder);
        // Request the label values before the batch closes, so that waiting for them does not split the
        // batch.
        let is_known = builder.ask(spec, &mut self.orders.label_keys);
        let gang = gangs::key(spec).and_then(|key| self.inputs.gangs.get(&key)).cloned();
        let is_due = |(pod, outcome): &(&PodState, Outcome)| {
            *outcome == Outcome::Waiting && (gang.is_some() || admission.admits(&pod.pod.uid))
        };
        let pods = replicas.iter().filter(|replica| is_due(replica)).count();
        // A stand-in is not pending, and has no node to get back.
        let is_moving = self.inputs.moving.contains(first.workload())
            && simulation.cluster.pending.contains(&first.pod.uid);
        if pods == 0 || !is_known || is_moving {
            return;
        }
        // If the pod that it follows gets no machine, its own would not be used.
        let cluster = simulation.cluster;
        if is_follower(cluster, spec)
            && self.unconfirmed.values().any(|other| is_anchor(cluster, spec, other))
        {
            return;
        }
        let Ok(mut search) = Search::of_pod(simulation, first) else {
            return;
        };
        let penalties = simulation.cluster.requests.penalties(&first.pod);
        let last_pool =
            self.inputs.last_pools.get(&first.template.id).and_then(|group| pool::name(group.as_str()));
        let mut choices = Choices::new(
            builder,
            simulation,
            (spec, &search),
            (penalties, self.shapes.of_pod(first)),
            (pods, last_pool),
        );
        if let (Ok(choices), Some(group)) = (&mut choices, &gang) {
            choices.reserve(group.clone(), None);
        }
        let (usable, exclusion) =
            (self.inputs.scope.usable(first), choices.as_ref().map_or(0, |all| all.exclusion));
        for (pod, outcome) in replicas.iter_mut().filter(|replica| is_due(replica)) {
            let confirmed = self.confirmed_limits.get(pod.workload());
            if confirmed.is_some_and(|limits| search.topology.allows_more_than(limits)) {
                // If that pod's domain has no machine left, machines for the next pods would not be used.
                break;
            }
            // A pod listed in one domain can raise the spread's minimum, which makes existing capacity in
            // another usable.
            if let Some(node) = (!spec.spread.is_empty()).then(|| search.place(simulation, &usable)).flatten()
            {
                *outcome = Outcome::Assigned(node.name.clone());
                continue;
            }
            let is_servable = |choice: &Choice| choice.units.iter().any(|key| self.is_servable(key));
            let mut next = choices
                .as_mut()
                .map_err(|why| why.clone())
                .and_then(|all| all.next(&search.topology, is_servable));
            let skips_a_choice = next.as_ref().is_ok_and(|choices| choices.len() > 1);
            if let (Ok(choices), Some(room)) = (&mut next, self.inputs.destinations.padding(&pod.pod.uid)) {
                choices.splice(0..0, choices.first().and_then(|best| best.padded(room)).map(Rc::new));
            }
            *outcome = match next.and_then(|choices| self.list(pod, &choices, exclusion)) {
                Ok((outcome, labels)) => {
                    if let Outcome::Listed { key, .. } = &outcome
                        && builder.supply.verdict(key).is_none()
                        && (skips_a_choice || admission.is_retry(self.inputs.scope.now, pod))
                    {
                        self.confirmed_limits
                            .entry(pod.workload())
                            .or_insert_with(|| search.topology.spread_limits());
                        self.unconfirmed.insert(first.template.id, spec);
                    }
                    if let (Some(labels), Ok(choices)) = (labels, &mut choices) {
                        choices.listed(&labels);
                        search.put(simulation, Site::Planned(labels));
                    }
                    outcome
                }
                Err(why) => Outcome::Blocked(why.into()),
            };
        }
    }

    /// Whether the fleet may have a machine for one more pod of a unit.
    fn is_servable(&self, key: &Arc<UnitKey>) -> bool {
        let limit = self.inputs.builder.supply.limit(key);
        !self.trials.contains(key) && limit.is_none_or(|limit| self.orders.listing.count(key) < limit)
    }

    /// Lists one pod. Also returns the labels of its machine, unless the fleet lacks machines for it.
    fn list(
        &mut self,
        pod: &'a PodState,
        choices: &[Rc<Choice>],
        exclusion: u64,
    ) -> Result<(Outcome, Option<Rc<Labels>>), String> {
        let Scope { now, attempts, .. } = self.inputs.scope;
        let pick = Pick::first(choices, |key| self.is_servable(key)).ok_or_else(String::new)?;
        let Pick { choice, key, is_servable, .. } = pick;
        if choice.is_trial && !self.trials.insert(key.clone()) {
            return Err(TRIAL.to_owned());
        }
        // A pod that gets no machine, as with a volume in a sold-out zone, must not use up its workload's only try.
        let is_sold_out = !is_servable && self.inputs.builder.supply.limit(key) == Some(0);
        let listed = self.per_workload.entry((pod.workload(), is_sold_out.then(|| key.clone()))).or_default();
        if attempts.get(pod.workload()).is_some_and(|attempt| *listed >= attempt.failures.allowance(now)) {
            return Err(NOT_HELPED.to_owned());
        }
        if *listed >= self.inputs.losses.allowance(now, pod.workload()) {
            return Err(NOT_KEPT.to_owned());
        }
        if let Some(budget) = self.inputs.budget.as_mut().filter(|_| is_servable) {
            // The first pod always passes, so that there is progress even if every Node was deleted.
            if std::mem::replace(&mut self.budget_used, true)
                && INDEXED.iter().any(|name| budget.get(name) < key.resources.get(name))
            {
                return Err(MASS_FAILURE.to_owned());
            }
            *budget = budget.saturating_sub(&key.resources);
        }
        *listed += 1;
        // The provider may have another name for the zone.
        if !is_servable && choice.row.profile.requirements().iter().any(|one| zones::is_zone_key(&one.key)) {
            self.orders.label_keys.insert(keys::ZONE.to_owned());
        }
        let (buyer, doubtful) =
            (Buyer::Workload(pod.workload().clone()), &self.inputs.builder.outages.doubtful);
        // While its machine is in a failing zone, a pod keeps trying the other zones.
        if doubtful.is_empty() || !self.orders.coming(&buyer).any(|order| doubtful.contains(&order.machine)) {
            self.orders.pass_over(pick);
        }
        let position = self.orders.listing.count(key);
        let row = self.orders.order(buyer, &choice.row, key, exclusion);
        let outcome = Outcome::Listed { key: key.clone(), row, position, short: !is_servable };
        Ok((outcome, is_servable.then(|| choice.labels.clone())))
    }
}
