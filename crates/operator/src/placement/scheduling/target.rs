//! From a pod's conditions to those of a row: applies the pool, and works out what DaemonSets take on its machines.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_proto::validate::MAX_TEXT_BYTES;
use bigfleet_proto::validate::rollup::MAX_REQUIREMENTS;
use bigfleet_types::placement::{ConditionalOverhead, MAX_OVERHEAD_TERMS};
use bigfleet_types::{Group, Operator, Profile, Requirement, Resources, attributes, is_extended, keys, pool};

use super::requirements::{Conditions, RequirementBuilder, condition, fixed_labels};
use crate::aggregate::{self, SkipReason};
use crate::objects::NodeCondition;
use crate::placement::model::listing::Row;
use crate::placement::model::matching::{self, holds, parse_taints, print_taint};
use crate::placement::model::objects::{Labels, PodSpec};
use crate::placement::model::pool::{Accelerators, canonical, choose_value, describe};
use crate::placement::model::requests::Penalties;

/// What a row is for, apart from its conditions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Purpose<'p> {
    pub(crate) group: &'p Group,
    pub(crate) same: Option<&'p str>,
    pub(crate) priority: i32,
    pub(crate) penalties: Penalties,
    pub(crate) wants_accelerator: bool,
}

/// Whether a pod requests a device, or selects machines by their accelerators or their type.
pub(crate) fn wants_accelerator(spec: &PodSpec) -> bool {
    let names_hardware = |one: &NodeCondition| {
        let key = attributes::canonical(&one.key);
        matches!(&*one.operator, "In" | "Exists" | "Gt")
            && (key == keys::INSTANCE_TYPE
                || ["gpu", "accelerator", "-family", "-category"].iter().any(|part| key.contains(part)))
    };
    requests_device(spec) || matching::label_terms(spec).iter().flatten().any(names_hardware)
}

/// Network interfaces are requested like devices, and ordinary machines have them.
pub(super) fn requests_device(spec: &PodSpec) -> bool {
    let is_device = |name: &str| is_extended(name) && !name.starts_with("vpc.amazonaws.com/");
    spec.resource_claims || spec.requests.iter().any(|(name, _)| is_device(name.as_str()))
}

impl RequirementBuilder<'_> {
    /// Splits conditions into those on the machine, and the labels that the pool has to choose for them.
    ///
    /// # Errors
    /// The pool's own labels do not meet them.
    pub(super) fn resolve(
        self,
        conditions: &[NodeCondition],
        wants_accelerator: bool,
    ) -> Result<(Conditions, Labels), String> {
        let Some(pool) = self.pool else { return Ok((conditions.to_vec(), Labels::new())) };
        let (mut rest, mut chosen) = (Vec::new(), Labels::new());
        let refuse = |one: &NodeCondition| format!("its nodes do not have {}", describe(one));
        for one in conditions {
            match pool.spec.labels.get(&one.key) {
                Some(value) if !holds(one, Some(value)) => return Err(refuse(one)),
                None if !pool.chosen_keys.contains(&one.key) => rest.push(canonical(one)),
                _ => {}
            }
        }
        for key in &pool.chosen_keys {
            let all =
                Vec::from_iter(pool.spec.requirements.iter().chain(conditions).filter(|one| one.key == *key));
            let value =
                choose_value(&all).ok_or_else(|| all.last().map(|one| refuse(one)).unwrap_or_default())?;
            chosen.extend(value.map(|value| (key.clone(), value)));
        }
        if pool.spec.accelerators == Accelerators::OnRequest && !wants_accelerator {
            rest.push(condition(attributes::ACCELERATOR, "In", ["false"]));
        }
        Ok((rest, chosen))
    }

    /// A row that preempts and has no cost limit, and the labels that its nodes are known to have.
    ///
    /// # Errors
    /// A message for the pods' owner: the conditions contradict each other or the pool, or exceed the limits of a row.
    pub(crate) fn row(
        self,
        conditions: &[NodeCondition],
        purpose: Purpose<'_>,
    ) -> Result<(Row, Labels), String> {
        let (mut on_machine, chosen) = self.resolve(conditions, purpose.wants_accelerator)?;
        let (mut labels, mut group) = (fixed_labels(conditions), purpose.group.clone());
        if let Some(pool) = self.pool {
            on_machine.extend(pool.conditions.iter().cloned());
            labels.extend(
                fixed_labels(&pool.conditions)
                    .into_iter()
                    .chain(pool.spec.labels.clone())
                    .chain(chosen.clone()),
            );
            group = pool::group(
                &pool.spec.name,
                chosen.iter().map(|(key, value)| (&**key, &**value)),
                group.as_str(),
            );
            // A suffix may be added for each part of a large row.
            if group.as_str().len() + 8 > MAX_TEXT_BYTES
                || chosen.iter().any(|(key, value)| !crate::node_labels::is_valid(key, value))
            {
                return Err(
                    "the labels that its pool has to choose are too long or invalid; shorten them".to_owned()
                );
            }
        }
        let (overhead, conditional_overhead) = self.overhead(&chosen);
        let row = Row {
            profile: profile(
                self.for_provider(on_machine)?,
                purpose.same,
                purpose.priority,
                purpose.penalties,
            )?,
            group,
            overhead,
            conditional_overhead,
            max_effective_cost: None,
            never_preempts: false,
            atomic: false,
            headroom: false,
            grows_pool: false,
            replaces: Vec::new(),
            purpose: None,
        };
        Ok((row, labels))
    }

    /// Conditions that exclude the machines with a taint from `--node-taints` or their provider that a pod does not tolerate.
    ///
    /// # Errors
    /// Every machine has such a taint.
    pub(super) fn taint_conditions(self, spec: &PodSpec) -> Result<Conditions, String> {
        let repels = |taint: &matching::Taint| {
            !matching::admits(taint, &spec.tolerations) && !self.types.is_startup_taint(&taint.0)
        };
        let mut conditions = Conditions::new();
        for (taint, label) in self.pools.flag_taints().filter(|(taint, _)| repels(taint)) {
            let (key, value) = label.ok_or_else(|| {
                format!(
                    "it does not tolerate {}, which --node-taints gives every new node; add a toleration, or if an agent \
                     removes that taint, list it in a CapacityPool's startupTaints",
                    print_taint(&taint)
                )
            })?;
            conditions.push(condition(key, "NotIn", [value]));
        }
        let declared = self.supply.values(keys::TAINTS).unwrap_or_default().iter();
        let repelling =
            Vec::from_iter(declared.filter(|taints| parse_taints(taints).any(|taint| repels(&taint))));
        conditions.extend((!repelling.is_empty()).then(|| condition(keys::TAINTS, "NotIn", repelling)));
        Ok(conditions)
    }

    /// What DaemonSets request on all machines of a row, and on some. `chosen` are the labels that its pool has chosen.
    fn overhead(self, chosen: &Labels) -> (Resources, Vec<ConditionalOverhead>) {
        let (mut everywhere, mut by_terms, mut room) =
            (Resources::EMPTY, BTreeMap::new(), MAX_OVERHEAD_TERMS);
        for (set, size) in self.cluster.daemon_sets.sizes() {
            let terms = self.daemon_terms(set, chosen);
            let is_known = by_terms.contains_key(&terms);
            // A set whose terms do not fit into the row is assumed to run everywhere.
            if terms.iter().any(|term| !(1..=MAX_REQUIREMENTS).contains(&term.len()))
                || (!is_known && terms.len() > room)
            {
                everywhere = everywhere.add(&size);
            } else if !terms.is_empty() {
                room -= if is_known { 0 } else { terms.len() };
                let sum: &mut Resources = by_terms.entry(terms).or_default();
                *sum = sum.add(&size);
            }
        }
        let conditional = by_terms.into_iter().map(|(terms, resources)| {
            let mut overhead = ConditionalOverhead::default();
            (overhead.terms, overhead.resources) = (terms, resources);
            overhead
        });
        (everywhere, conditional.collect())
    }

    /// The machines on which a DaemonSet runs, by what their provider declares.
    fn daemon_terms(self, set: &PodSpec, chosen: &Labels) -> Vec<Vec<Requirement>> {
        let is_tolerated = self.pool.is_none_or(|pool| pool.spec.check_taints(set).is_ok());
        let Some(untainted) = self.taint_conditions(set).ok().filter(|_| is_tolerated) else {
            return Vec::new();
        };
        let term = |written: Conditions| {
            let mut conditions = Conditions::new();
            for one in written.iter().chain(&untainted) {
                match self.pool.filter(|pool| pool.sets(&one.key)) {
                    Some(pool) => holds(
                        one,
                        pool.spec.labels.get(&one.key).or(chosen.get(&one.key)).map(String::as_str),
                    )
                    .then_some(())?,
                    None => self.translate(one, &mut conditions).ok()?,
                }
            }
            requirements(self.for_provider(conditions).ok()?).ok()
        };
        matching::label_terms(set).into_iter().filter_map(term).collect()
    }
}

/// # Errors
/// The conditions contradict each other or are malformed.
fn requirements(conditions: Conditions) -> Result<Vec<Requirement>, String> {
    let terms: Vec<_> = conditions.into_iter().map(|one| (one.key, one.operator, one.values)).collect();
    aggregate::requirements(&terms).map_err(|skip| {
        let detail = skip.detail.replace("spec.requirements", "its node constraints");
        match skip.reason {
            SkipReason::Contradiction => {
                format!(
                    "{detail}; check its node selector, affinity, tolerations and volumes against each other"
                )
            }
            _ => format!("{detail}; simplify them"),
        }
    })
}

/// The profile of a row.
///
/// # Errors
/// The conditions contradict each other or exceed the limits of a row.
fn profile(
    mut conditions: Conditions,
    same: Option<&str>,
    priority: i32,
    penalties: Penalties,
) -> Result<Arc<Profile>, String> {
    if conditions.is_empty() {
        // As in a CapacityRequest, so that pending and running replicas share a row.
        conditions.push(condition::<&str>(keys::INSTANCE_TYPE, "Exists", []));
    }
    let mut requirements = requirements(conditions)?;
    requirements.extend(same.map(|key| Requirement {
        key: key.into(),
        operator: Operator::Same,
        values: Vec::new(),
    }));
    if requirements.len() > MAX_REQUIREMENTS {
        return Err(format!("it has more than {MAX_REQUIREMENTS} node constraints; simplify them"));
    }
    let Penalties { interruption, reclamation } = penalties;
    Ok(Arc::new(Profile::new(requirements, Vec::new(), priority, interruption, reclamation)))
}
