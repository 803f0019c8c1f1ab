//! Computes the rows in which a pod can be listed, best first: each alternative in each pool, narrowed to the domains
//! that other pods allow. Those that meet its preferences come before those that do not.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::rc::Rc;
use std::sync::Arc;

use bigfleet_types::{Group, NanoDollars, Resources, keys};
use hashbrown::HashMap;

use super::pool_choice::Batch;
use super::preferences::ZoneCounts;
use super::requirements::{Conditions, RequirementBuilder, accept, condition, one_of_types};
use super::search::Search;
use super::simulation::Simulation;
use super::target::{Purpose, wants_accelerator};
use super::topology::Topology;
use crate::aggregate::{gang_group, kinds_group, pods_group};
use crate::objects::{CoLocation, NodeCondition};
use crate::placement::model::listing::{Row, UnitKey};
use crate::placement::model::objects::{Labels, PodSpec};
use crate::placement::model::requests::Penalties;

/// The maximum number of domain combinations tried for one pod and alternative.
const MAX_COMBINATIONS: usize = 64;
/// The maximum number of resource names in one unit.
const MAX_RESOURCES: usize = 32;

/// The maximum number of preferred node affinity terms that are tried one by one.
const MAX_PREFERENCES: usize = 4;

/// One domain for each chosen topology key.
type Domains<'a> = Vec<&'a str>;
/// The position of an alternative, the chosen domains and the round.
type Variant<'a> = (usize, Domains<'a>, Round<'a>);

/// One pass over the alternatives of a level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Round<'a> {
    /// In a zone that the pod prefers.
    Zone(&'a str),
    /// In any allowed domain, without preemption.
    Free,
    /// In any allowed domain.
    Last,
}

impl<'a> Round<'a> {
    fn zone(self) -> Option<&'a str> {
        if let Self::Zone(zone) = self { Some(zone) } else { None }
    }
}

/// One way to list a pod.
#[derive(Debug)]
pub(crate) struct Choice {
    pub(crate) row: Row,
    /// One key for each shape under which the pod may be listed, best first.
    pub(crate) units: Vec<Arc<UnitKey>>,
    /// The labels that its machine will have.
    pub(crate) labels: Rc<Labels>,
    /// Whether it only meets a preference, avoids failing zones or preemption, or adds room. It does not preempt, and a later
    /// choice is the same without that.
    pub(crate) is_preference: bool,
    /// Whether its types have not shown the devices that the pod selects. Only one pod may try them at a time.
    pub(crate) is_trial: bool,
}

impl Choice {
    /// The same with more room on the machine, for which nothing is preempted. `None` for a gang or a trial.
    pub(crate) fn padded(&self, room: &Resources) -> Option<Self> {
        let unit = self
            .units
            .first()
            .filter(|_| self.row.profile.same().is_none() && !self.row.atomic && !self.is_trial)?;
        let group =
            if self.row.never_preempts { self.row.group.clone() } else { never_preempting(&self.row.group) };
        let row = Row { group, never_preempts: true, ..self.row.clone() };
        let units = vec![Arc::new(row.unit(&unit.resources.add(room), unit.max_per_machine))];
        Some(Self { row, units, labels: self.labels.clone(), is_preference: true, is_trial: false })
    }
}

/// Whether a pod is planned apart from lasting ones, which would have to move when it has ended. The room that a small one
/// leaves is not worth a node.
fn needs_own_machines(spec: &PodSpec) -> bool {
    spec.may_end_soon() && (spec.requests.get("cpu") >= 1000 || spec.requests.get("memory") >= 4 << 30)
}

fn never_preempting(group: &Group) -> Group {
    Group::new(&format!("{group}/never-preempts"))
}

#[derive(Debug, Clone)]
struct Alternative<'a> {
    /// That of its pool.
    builder: RequirementBuilder<'a>,
    conditions: Conditions,
    is_preference: bool,
    /// Consecutive alternatives with the same level are tried zone by zone, if the pod prefers some.
    level: usize,
}

impl Alternative<'_> {
    fn with(&self, more: NodeCondition) -> Self {
        Self { conditions: self.conditions.iter().cloned().chain([more]).collect(), ..*self }
    }

    fn keeps_preferences(&self) -> bool {
        !self.builder.pools.policy(self.builder.pool.map(|pool| &*pool.spec.name)).ignore_preferences
    }
}

/// A pod's alternatives: with all of its preferred node affinity, then with each term by weight, then without.
fn alternatives<'a>(
    builder: RequirementBuilder<'a>,
    (spec, search): (&PodSpec, &Search<'_>),
    batch: Batch<'_>,
) -> Result<Vec<Alternative<'a>>, String> {
    let near = affinity_conditions(&search.topology)?;
    let required = builder.ways((spec, search), &near, batch)?;
    let terms = spec.preferred_nodes.iter().filter(|term| term.fields.is_empty() && !term.labels.is_empty());
    let terms = Vec::from_iter(terms.take(MAX_PREFERENCES).map(|term| &term.labels[..]));
    let together = (terms.len() > 1).then(|| terms.concat());
    let mut all = Vec::new();
    for (level, term) in together.as_deref().into_iter().chain(terms.iter().copied()).enumerate() {
        let ways = builder.ways((spec, search), &[&near[..], term].concat(), batch).into_iter().flatten();
        let preferred =
            ways.map(|(builder, conditions)| Alternative { builder, conditions, is_preference: true, level });
        all.extend(preferred.filter(Alternative::keeps_preferences));
    }
    // A free machine of the next pool is better than one that another cluster has to give up.
    let pool = |(builder, _): &(RequirementBuilder<'a>, _)| builder.pool.map(|pool| &pool.spec.name);
    let has_several = required.first().map(pool) != required.last().map(pool);
    for is_preference in [true, false].into_iter().skip(usize::from(!has_several)) {
        let level = usize::MAX - usize::from(is_preference);
        all.extend(required.iter().cloned().map(|(builder, conditions)| Alternative {
            builder,
            conditions,
            is_preference,
            level,
        }));
    }
    Ok(all)
}

/// Puts the ways to stay out of failing zones first.
fn avoiding<'a>(zones: &[&str], alternatives: Vec<Alternative<'a>>) -> Vec<Alternative<'a>> {
    let (mut first, mut last) = (Vec::new(), Vec::new());
    for one in alternatives {
        if zones.iter().any(|zone| accept(&one.conditions, keys::ZONE, zone)) {
            first
                .push(Alternative { is_preference: true, ..one.with(condition(keys::ZONE, "NotIn", zones)) });
            last.push(Alternative { level: !one.level, ..one });
        } else {
            first.push(one);
        }
    }
    first.append(&mut last);
    first
}

/// The choices for consecutive pods of one spec.
#[derive(Debug)]
pub(crate) struct Choices<'a> {
    builder: RequirementBuilder<'a>,
    spec: &'a PodSpec,
    penalties: Penalties,
    shapes: Vec<Resources>,
    max_per_machine: u32,
    /// Equal for pods that limit each other per machine, and 0 without such a limit.
    pub(crate) exclusion: u64,
    alternatives: Vec<Alternative<'a>>,
    zones: ZoneCounts,
    /// The topology keys for which a domain is chosen per pod.
    chosen_keys: BTreeSet<&'a str>,
    /// The key whose domain the shard chooses for the whole group.
    same: Option<&'a str>,
    group: Group,
    /// For a pod with device selectors, the condition for the types that are known to serve it.
    proven_types: Option<NodeCondition>,
    /// Set for virtual pods: the cost limit of headroom, or `None` for an atomic group.
    reserved: Option<Option<NanoDollars>>,
    cache: HashMap<Variant<'a>, Result<Rc<Choice>, String>>,
}

impl<'a> Choices<'a> {
    /// `shapes` are the requests under which the pods may be listed, best first.
    ///
    /// # Errors
    /// A message for the pods' owner: why no new machine can help, and what to do.
    pub(crate) fn new(
        builder: RequirementBuilder<'a>,
        simulation: &Simulation<'a>,
        (spec, search): (&'a PodSpec, &Search<'a>),
        (penalties, shapes): (Penalties, Vec<Resources>),
        (pods, last_pool): (usize, Option<&str>),
    ) -> Result<Self, String> {
        builder.check_karpenter(spec)?;
        let topology = &search.topology;
        let with_devices = |shape| search.devices.shapes(&builder.cluster.devices, builder.types, shape);
        let shapes: Vec<Resources> = shapes.iter().flat_map(with_devices).collect();
        if shapes.iter().any(|shape| shape.len() > MAX_RESOURCES) {
            return Err(format!("it requests more than {MAX_RESOURCES} kinds of resources; request fewer"));
        }
        let batch = Batch { pods, penalty: penalties.interruption, shares_accelerator: false, last_pool };
        let mut alternatives = alternatives(builder, (spec, search), batch)?;
        let apart = exclusion_conditions(topology);
        alternatives.iter_mut().for_each(|one| one.conditions.extend(apart.iter().cloned()));

        let serves = |facts: &_| search.devices.is_served_by(&builder.cluster.devices, facts);
        let proven_types = search.devices.is_selective().then(|| one_of_types(&builder.types_where(serves)));
        if let Some(proven) = proven_types.as_ref().filter(|proven| !proven.values.is_empty()) {
            let both = [proven.clone(), condition(&proven.key, "NotIn", &proven.values)];
            alternatives =
                both.iter().flat_map(|more| alternatives.iter().map(|one| one.with(more.clone()))).collect();
        }
        let spread = topology.spread.iter().map(|spread| &*spread.constraint.topology_key);
        // Anti-affinity on a label that no machine has excludes nothing.
        let in_fleet = |key: &&str| builder.values(key).is_some_and(|values| !values.is_empty());
        let exclusive = topology.self_excluding.iter().map(|term| &*term.topology_key).filter(in_fleet);
        let chosen_keys: BTreeSet<&str> =
            spread.chain(exclusive).filter(|key| *key != keys::HOSTNAME).collect();

        let gang = spec.affinity.first().filter(|_| topology.self_affine);
        let group = match gang {
            Some(term) => {
                let place =
                    CoLocation { topology_key: term.topology_key.clone(), selector: term.selector.clone() };
                gang_group(&spec.namespace, &place)
            }
            None => kinds_group(shapes.iter().flat_map(Resources::iter).map(|(name, _)| name.as_str())),
        };
        let has_zone =
            gang.is_some() || chosen_keys.contains(keys::ZONE) || builder.domains(keys::ZONE).len() < 2;
        let exclusion = exclusion(spec);
        let own_limit = Some((max_per_machine(spec, topology), exclusion)).filter(|(most, _)| *most > 0);
        let limits =
            own_limit.into_iter().chain(search.devices.limit(&builder.cluster.devices, builder.types));
        let (max_per_machine, exclusion) = limits.min_by_key(|(most, _)| *most).unwrap_or((0, exclusion));
        Ok(Self {
            zones: if has_zone { ZoneCounts::default() } else { ZoneCounts::new(simulation, spec) },
            builder,
            spec,
            penalties,
            shapes,
            max_per_machine,
            exclusion,
            alternatives: avoiding(&builder.failing_zones(), alternatives),
            chosen_keys,
            same: gang.filter(|_| topology.starts_group()).map(|term| &*term.topology_key),
            group: if gang.is_none() && needs_own_machines(spec) {
                Group::new(&format!("{}/short-lived", pods_group(&group)))
            } else {
                pods_group(&group)
            },
            reserved: None,
            proven_types,
            cache: HashMap::new(),
        })
    }

    /// Makes the rows headroom within an hourly cost, or without a cost one atomic group.
    pub(crate) fn reserve(&mut self, group: Group, max_effective_cost: Option<NanoDollars>) {
        (self.group, self.reserved, self.zones) = (group, Some(max_effective_cost), ZoneCounts::default());
    }

    /// Records that a pod is listed with a choice that has these labels.
    pub(crate) fn listed(&mut self, labels: &Labels) {
        labels.get(keys::ZONE).into_iter().for_each(|zone| self.zones.add(zone));
    }

    /// The choices for the next pod, at least one, up to the first that `is_servable`.
    ///
    /// # Errors
    /// A message for the pod's owner: why there is no choice, and what to do.
    pub(crate) fn next(
        &mut self,
        topology: &Topology<'a>,
        is_servable: impl Fn(&Choice) -> bool,
    ) -> Result<Vec<Rc<Choice>>, String> {
        let (mut choices, mut problem, mut start) = (Vec::new(), String::new(), 0);
        let zones = self.zones.preferred(|| self.builder.domains(keys::ZONE));
        // A free machine in the next domain is better than one that another cluster has to give up.
        let has_choice = !self.chosen_keys.is_empty() && self.same.is_none() && self.reserved.is_none();
        let rounds = zones.into_iter().map(Round::Zone).chain(has_choice.then_some(Round::Free));
        let rounds = rounds.chain([Round::Last]);
        while let Some(Alternative { level, .. }) = self.alternatives.get(start) {
            let end = start + self.alternatives[start..].iter().take_while(|one| one.level == *level).count();
            for (round, at) in rounds.clone().flat_map(|round| (start..end).map(move |at| (round, at))) {
                let alternative = &self.alternatives[at];
                if round.zone().is_some_and(|zone| {
                    !alternative.keeps_preferences() || !accept(&alternative.conditions, keys::ZONE, zone)
                }) {
                    continue;
                }
                let combinations = self.combinations(at, topology).unwrap_or_else(|why| {
                    problem = why;
                    Vec::new()
                });
                for domains in combinations {
                    let key = (at, domains, round);
                    if !self.cache.contains_key(&key) {
                        self.cache.insert(key.clone(), self.choice(at, &key.1, round).map(Rc::new));
                    }
                    match &self.cache[&key] {
                        Ok(choice) => choices.push(choice.clone()),
                        Err(why) => problem.clone_from(why),
                    }
                    if self.cache[&key].as_deref().is_ok_and(&is_servable) {
                        return Ok(choices);
                    }
                }
            }
            start = end;
        }
        if choices.is_empty() { Err(problem) } else { Ok(choices) }
    }

    /// The allowed domains, one for each chosen key, least populated first.
    fn combinations(&self, at: usize, topology: &Topology<'a>) -> Result<Vec<Domains<'a>>, String> {
        let mut combinations = vec![Vec::new()];
        for key in &self.chosen_keys {
            let spread = || topology.spread.iter().filter(|spread| spread.constraint.topology_key == *key);
            let in_fleet = self.alternatives[at].builder.domains(key).into_iter();
            let mut domains: Vec<&str> = in_fleet
                .filter(|domain| accept(&self.alternatives[at].conditions, key, domain))
                .filter(|domain| {
                    topology.excluded.get(key).is_none_or(|excluded| !excluded.contains(*domain))
                })
                .filter(|domain| spread().all(|spread| spread.allows(domain)))
                .collect();
            if domains.is_empty() {
                return Err(format!(
                    "the fleet has no machine in any {key} that its topology spread or anti-affinity allows; \
                     relax the constraint or add machines in another domain"
                ));
            }
            domains.sort_by_key(|domain| spread().map(|spread| spread.count(domain)).sum::<u32>());
            let longer = combinations
                .iter()
                .flat_map(|known| domains.iter().map(|next| [&known[..], &[*next]].concat()));
            combinations = longer.take(MAX_COMBINATIONS).collect();
        }
        Ok(combinations)
    }

    fn choice(&self, at: usize, domains: &[&str], round: Round<'_>) -> Result<Choice, String> {
        let Alternative { builder, conditions, is_preference, .. } = &self.alternatives[at];
        let (mut conditions, is_preference) = (conditions.clone(), *is_preference || round != Round::Last);
        let chosen = || {
            self.chosen_keys
                .iter()
                .copied()
                .zip(domains.iter().copied())
                .chain(round.zone().map(|zone| (keys::ZONE, zone)))
        };
        conditions.extend(chosen().flat_map(|(key, domain)| builder.in_domain(key, domain)));
        let is_trial = self.proven_types.as_ref().is_some_and(|proven| !conditions.contains(proven));
        // Another cluster must not lose a machine for a mere preference.
        let never_preempts = self.spec.never_preempts || is_preference;
        // A gang's rows are joined by their group. Any other row may have a twin that does preempt.
        let has_twin = never_preempts && self.same.is_none() && self.reserved.is_none();
        let purpose = Purpose {
            group: &if has_twin { never_preempting(&self.group) } else { self.group.clone() },
            same: self.same,
            priority: self.spec.priority,
            penalties: self.penalties,
            wants_accelerator: builder.pool.is_some() && wants_accelerator(self.spec),
        };
        let (row, mut labels) = builder.row(&conditions, purpose)?;
        labels.extend(chosen().map(|(key, domain)| (key.to_owned(), domain.to_owned())));
        let (max_effective_cost, atomic) = (self.reserved.flatten(), self.reserved == Some(None));
        let row =
            Row { never_preempts, max_effective_cost, atomic, headroom: max_effective_cost.is_some(), ..row };
        let units = self.shapes.iter().map(|shape| Arc::new(row.unit(shape, self.max_per_machine))).collect();
        Ok(Choice { row, units, labels: Rc::new(labels), is_preference, is_trial })
    }
}

/// Conditions that select the domains of the pods for which a pod has affinity.
pub(crate) fn affinity_conditions(topology: &Topology<'_>) -> Result<Conditions, String> {
    if topology.starts_group() {
        return Ok(Vec::new());
    }
    let near = |(key, domains): (&&str, &BTreeSet<String>)| match (*key, domains.is_empty()) {
        (_, true) => {
            Err(format!("its pod affinity requires the {key} of a pod that is not running; start that pod"))
        }
        (keys::HOSTNAME, false) => {
            Err("its pod affinity requires the node of another pod, and that node is full; make room there"
                .to_owned())
        }
        (_, false) => Ok(condition(key, "In", domains)),
    };
    topology.required.iter().map(near).collect()
}

/// The domains that anti-affinity excludes. A new machine is a new host, so hosts do not matter.
pub(crate) fn exclusion_conditions(topology: &Topology<'_>) -> Vec<NodeCondition> {
    let excluded = topology.excluded.iter().filter(|(key, _)| **key != keys::HOSTNAME);
    excluded.map(|(key, domains)| condition(key, "NotIn", domains)).collect()
}

/// How many pods of a spec a new node may hold; 0 for no limit.
fn max_per_machine(spec: &PodSpec, topology: &Topology<'_>) -> u32 {
    let alone = topology.self_excluding.iter().any(|term| term.topology_key == keys::HOSTNAME);
    if alone || !spec.host_ports.is_empty() {
        return 1;
    }
    let by_host = topology.spread.iter().filter(|spread| spread.constraint.topology_key == keys::HOSTNAME);
    by_host.filter(|spread| spread.counts_itself).filter_map(|spread| spread.limit()).min().unwrap_or(0)
}

/// A hash that is equal for pods that limit each other per machine, and 0 for pods without such a limit.
pub(crate) fn exclusion(spec: &PodSpec) -> u64 {
    let own =
        |selector: &Option<_>| crate::placement::model::matching::selects(selector.as_ref(), &spec.labels);
    let apart =
        spec.anti_affinity.iter().find(|term| term.topology_key == keys::HOSTNAME && own(&term.selector));
    let spread =
        spec.spread.iter().find(|spread| spread.topology_key == keys::HOSTNAME && own(&spread.selector));
    // `DefaultHasher::new` uses fixed keys, so the result is the same in every process.
    let mut hasher = DefaultHasher::new();
    match (spec.host_ports.first(), apart, spread) {
        (Some(port), ..) => port.hash(&mut hasher),
        (_, Some(term), _) => term.hash(&mut hasher),
        (.., Some(spread)) => (&spec.namespace, spread).hash(&mut hasher),
        (None, None, None) => return 0,
    }
    hasher.finish()
}
