//! Translates a pod's node selector, node affinity, volumes and tolerations into conditions on machines.
//!
//! A row can express only a conjunction, so a pod with OR-ed terms gets several alternatives, tried in order.

use std::borrow::Cow;
use std::collections::BTreeSet;

use bigfleet_proto::validate::rollup::MAX_VALUES;
use bigfleet_types::{UnixNanos, attributes, keys};

use super::device_needs::DeviceNeeds;
use super::preferences;
use super::search::Search;
use crate::node_labels::KUBELET_LABELS;
use crate::node_labels::type_key;
use crate::objects::NodeCondition;
use crate::placement::model::cluster::Cluster;
use crate::placement::model::instance_types::{Facts, InstanceTypes};
use crate::placement::model::machines::Machine;
use crate::placement::model::matching::{self, holds};
use crate::placement::model::objects::{Labels, PodSpec};
use crate::placement::model::outages::Outages;
use crate::placement::model::pool::canonical;
use crate::placement::model::pools::{PoolState, Pools};
use crate::placement::model::supply::Supply;
use crate::placement::model::zones;

/// Conditions on a machine that must all hold.
pub(crate) type Conditions = Vec<NodeCondition>;

/// Whether a pod cannot run on an instance type, whatever its labels.
type Rejects<'r> = &'r dyn Fn(&Facts) -> bool;

/// The maximum number of alternatives tried for one pod.
const MAX_ALTERNATIVES: usize = 32;
/// The values of the OS and architecture labels other than `linux` and `amd64`.
const OTHER_SYSTEMS: [&str; 3] = ["darwin", "freebsd", "windows"];
const OTHER_ARCHITECTURES: [&str; 7] = ["386", "arm", "arm64", "loong64", "ppc64le", "riscv64", "s390x"];

/// Builds a condition, truncating its values to the limit of a row.
pub(crate) fn condition<V: ToString>(
    key: &str,
    operator: &str,
    values: impl IntoIterator<Item = V>,
) -> NodeCondition {
    let values = values.into_iter().take(MAX_VALUES).map(|value| value.to_string()).collect();
    NodeCondition { key: key.to_owned(), operator: operator.to_owned(), values }
}

/// Whether the conditions accept a value of one label.
pub(crate) fn accept(conditions: &[NodeCondition], key: &str, value: &str) -> bool {
    conditions.iter().filter(|one| one.key == key).all(|one| holds(one, Some(value)))
}

/// The labels whose value the conditions fix.
pub(crate) fn fixed_labels(conditions: &[NodeCondition]) -> Labels {
    let fixed = conditions.iter().filter(|one| one.operator == "In" && one.values.len() == 1);
    fixed.map(|one| (one.key.clone(), one.values[0].clone())).collect()
}

fn numeric_keys(spec: &PodSpec) -> impl Iterator<Item = &String> {
    let conditions =
        spec.node_terms.iter().flatten().chain(&spec.preferred_nodes).flat_map(|term| &term.labels);
    conditions.filter(|one| is_numeric(one)).map(|one| &one.key)
}

fn is_numeric(condition: &NodeCondition) -> bool {
    matches!(condition.operator.as_str(), "Gt" | "Lt")
}

/// The inputs of the translation.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RequirementBuilder<'a> {
    pub(crate) now: UnixNanos,
    pub(crate) cluster: &'a Cluster,
    pub(crate) outages: &'a Outages,
    pub(crate) types: &'a InstanceTypes,
    pub(crate) supply: &'a Supply,
    pub(crate) pools: &'a Pools,
    /// The pool in which machines are looked for.
    pub(crate) pool: Option<&'a PoolState>,
}

impl<'a> RequirementBuilder<'a> {
    /// The key under which the shard knows a label.
    fn fleet_key(self, key: &str) -> Cow<'_, str> {
        if self.pools.were_used { attributes::canonical(key) } else { key.into() }
    }

    /// The values of a label in the fleet; `None` until the shard has answered.
    pub(super) fn values(self, key: &str) -> Option<&'a [String]> {
        self.supply.values(&self.fleet_key(key))
    }

    /// Adds the keys of the labels whose values in the fleet a pod's rows depend on. Returns whether the shard has sent
    /// all that they need.
    pub(crate) fn ask(self, spec: &PodSpec, asked: &mut BTreeSet<String>) -> bool {
        let spread = spec.spread.iter().map(|spread| &spread.topology_key);
        let anti_affinity = spec.anti_affinity.iter().map(|term| &term.topology_key);
        let own = numeric_keys(spec).chain(spread).chain(anti_affinity);
        let all = own.chain(self.cluster.daemon_sets.templates().flat_map(numeric_keys)).map(String::as_str);
        let all = all.chain(preferences::is_about_zones(spec).then_some(keys::ZONE));
        let all = all.chain((self.supply.supports_placement == Some(true)).then_some(keys::TAINTS));
        let mut is_known = !self.pools.await_catalogue(self.supply);
        for key in all.filter(|key| *key != keys::HOSTNAME) {
            is_known &= self.values(key).is_some();
            asked.insert(self.fleet_key(key).into_owned());
        }
        is_known
    }

    /// The values that a label can have on new Nodes; empty until the shard has sent them.
    pub(crate) fn domains(self, key: &str) -> BTreeSet<&'a str> {
        if self.is_only_on_nodes(key) {
            return self.cluster.label_values(key).map(String::as_str).collect();
        }
        let values = self.values(key).unwrap_or_default().iter();
        let values = values
            .map(|value| if zones::is_zone_key(key) { self.types.zones.node_name(value) } else { value });
        let Some(pool) = self.pool.filter(|pool| pool.sets(key)) else { return values.collect() };
        let listed = pool.spec.requirements.iter().filter(|one| one.key == key && one.operator == "In");
        listed.flat_map(|one| &one.values).chain(pool.spec.labels.get(key)).map(String::as_str).collect()
    }

    fn is_only_on_nodes(self, key: &str) -> bool {
        self.values(key).is_some_and(<[String]>::is_empty) && !self.is_set_by_pool(key)
    }

    /// What the nodes of the builder's pool have shown.
    fn own_facts(self) -> impl Iterator<Item = &'a Facts> {
        let pool = self.pool.map(|pool| &*pool.spec.name);
        self.types.types.values().filter(move |facts| facts.label(keys::POOL) == pool)
    }

    /// The conditions for machines in one of [`Self::domains`].
    pub(crate) fn in_domain(self, key: &str, domain: &str) -> Conditions {
        let written = vec![condition(key, "In", [domain])];
        // Translations are ordered by how much they rely on what nodes have shown.
        let translated = self.is_only_on_nodes(key).then(|| self.translations(&written, &|_| false));
        translated.and_then(|all| all.into_iter().flatten().next_back()).unwrap_or(written)
    }

    /// The Nodes' names of the zones to avoid if possible.
    pub(crate) fn failing_zones(self) -> Vec<&'a str> {
        self.outages.failing_zones().into_iter().map(|zone| self.types.zones.node_name(zone)).collect()
    }

    /// Replaces the Nodes' zone names with the provider's.
    ///
    /// # Errors
    /// A message for the pod's owner: no Node will have the zone that it requires.
    pub(crate) fn for_provider(self, mut conditions: Conditions) -> Result<Conditions, String> {
        self.types.zones.translate(&mut conditions, self.supply.values(keys::ZONE).unwrap_or_default())?;
        Ok(conditions)
    }

    /// Whether a machine has shown that its type lacks a pod's devices. That purchase is not repeated, so it is no failure.
    pub(crate) fn rules_out(self, machine: Option<&Machine>, spec: &PodSpec) -> bool {
        let machine = machine.filter(|_| spec.resource_claims);
        let facts = machine.and_then(|machine| self.types.types.get(&machine.facts_key(self.pools)?));
        facts.is_some_and(|facts| {
            DeviceNeeds::of(self.cluster, spec, &[])
                .is_ok_and(|needs| needs.rejects(&self.cluster.devices, facts))
        })
    }

    /// The alternatives of a pod, at least one. `search` is that of the pod, and `near` what its pod
    /// affinity requires. With `may_probe`, types whose taints are in doubt are added as a last resort.
    ///
    /// # Errors
    /// A message for the pod's owner: why no new machine can meet the constraints, and what to do.
    pub(crate) fn alternatives(
        &self,
        spec: &PodSpec,
        search: &Search<'_>,
        near: &[NodeCondition],
        may_probe: bool,
    ) -> Result<Vec<Conditions>, String> {
        search.devices.check_types(&self.cluster.devices, self.types)?;
        let (volumes, attachments) = (search.volumes(), self.cluster.storage.attachments([spec]));
        let selector = spec.node_selector.iter().map(|(key, value)| condition(key, "In", [value]));
        let mut written: Vec<Conditions> =
            vec![selector.chain(near.iter().cloned()).chain(self.taint_conditions(spec)?).collect()];
        for terms in spec.node_terms.as_deref().into_iter().chain(volumes.iter().copied()) {
            let usable = terms.iter().filter(|term| matching::allows_new_nodes(term));
            let both =
                usable.flat_map(|term| written.iter().map(|known| [&known[..], &term.labels].concat()));
            written = both.take(MAX_ALTERNATIVES).collect();
        }
        let mut problem =
            "its node affinity, volume or allocated device names specific nodes, or none; make room there or relax it"
                .to_owned();
        let mut alternatives = Vec::new();
        for trusts_all in [true, false] {
            let repels = |facts: &Facts| {
                (trusts_all || !facts.are_taints_in_doubt(self.now))
                    && !matching::tolerates(spec, &facts.taints)
            };
            // A node class decides the taints of all its types, and other classes may have the same types.
            let classes = self
                .own_facts()
                .filter(|facts| repels(facts))
                .filter_map(|facts| facts.label(keys::NODE_CLASS));
            let classes =
                Some(condition(keys::NODE_CLASS, "NotIn", classes)).filter(|one| !one.values.is_empty());
            let pool = self.pool.map(|pool| &*pool.spec.name);
            let rejects = |facts: &Facts| {
                let is_own = facts.label(keys::POOL) == pool;
                (is_own && facts.label(keys::NODE_CLASS).is_none() && repels(facts))
                    || (is_own && (facts.is_too_small || facts.has_port_conflict(self.cluster, spec)))
                    || !facts.attaches(&attachments)
                    || search.devices.rejects(&self.cluster.devices, facts)
            };
            for translated in written.iter().flat_map(|conditions| self.translations(conditions, &rejects)) {
                match translated.map(|conditions| conditions.into_iter().chain(classes.clone()).collect()) {
                    Ok(conditions) if !alternatives.contains(&conditions) => alternatives.push(conditions),
                    Ok(_) => {}
                    Err(why) => problem = why,
                }
            }
            if !(may_probe && self.own_facts().any(|facts| facts.are_taints_in_doubt(self.now))) {
                break;
            }
        }
        if alternatives.is_empty() { Err(problem) } else { Ok(alternatives) }
    }

    /// The conditions for a machine that only has to hold its DaemonSets.
    pub(crate) fn for_empty_node(&self) -> Result<Conditions, String> {
        let pool = self.pool.map(|pool| &*pool.spec.name);
        self.by_provider_labels(&[], &|facts| facts.is_too_small && facts.label(keys::POOL) == pool)
    }

    /// The ways in which machines can meet conditions on their nodes. `rejects` selects the types to exclude.
    fn translations(&self, written: &Conditions, rejects: Rejects<'_>) -> Vec<Result<Conditions, String>> {
        // Providers rarely declare the labels of CSI drivers, so those are also tried as zones.
        let variants = [Some(written.clone()), self.with_driver_labels_as_zones(written)];
        let translations = variants.into_iter().flatten().flat_map(|conditions| {
            [Some(self.by_provider_labels(&conditions, rejects)), self.by_node_labels(&conditions, rejects)]
        });
        translations.flatten().collect()
    }

    /// Replaces conditions on a driver's zonal label by conditions on the zone. `None` if there are none.
    fn with_driver_labels_as_zones(&self, written: &[NodeCondition]) -> Option<Conditions> {
        let as_zone = |one: &NodeCondition| {
            let zones = (zones::is_driver_key(&one.key) && one.operator == "In")
                .then(|| self.types.zones.meeting(one));
            zones
                .filter(|zones| !zones.is_empty())
                .map_or_else(|| one.clone(), |zones| condition(keys::ZONE, "In", zones))
        };
        Some(written.iter().map(as_zone).collect()).filter(|conditions: &Conditions| conditions != written)
    }

    /// The conditions for machines whose provider declares the labels.
    fn by_provider_labels(
        &self,
        written: &[NodeCondition],
        rejects: Rejects<'_>,
    ) -> Result<Conditions, String> {
        let mut conditions = Vec::new();
        for one in written {
            self.translate(one, &mut conditions)?;
        }
        let pool = self.pool.map(|pool| &*pool.spec.name);
        let contradicts = |facts: &Facts| {
            facts.label(keys::POOL) == pool
                && written
                    .iter()
                    .filter(|one| !zones::is_zonal(&one.key) && !self.is_set_by_pool(&one.key))
                    .any(|one| facts.node_labels.get(&one.key).is_some_and(|value| !holds(one, Some(value))))
        };
        for key in [keys::INSTANCE_TYPE, keys::PROVIDER_TYPE] {
            let rejecting = self.types_where(|facts| {
                type_key(&facts.declared_labels) == key && (contradicts(facts) || rejects(facts))
            });
            conditions.extend((!rejecting.is_empty()).then(|| condition(key, "NotIn", names(&rejecting))));
        }
        Ok(conditions)
    }

    /// The conditions for machines whose labels appear only on their nodes. `None` if no such label has been
    /// observed.
    fn by_node_labels(
        &self,
        written: &[NodeCondition],
        rejects: Rejects<'_>,
    ) -> Option<Result<Conditions, String>> {
        let has = |facts: &Facts, one: &NodeCondition| {
            holds(one, facts.node_labels.get(&one.key).map(String::as_str))
        };
        // Most clusters are in one region, so a zone that has had no node is assumed to be in it.
        let is_our_region = |one: &NodeCondition| {
            one.key == keys::REGION
                && self.cluster.label_values(keys::REGION).any(|region| holds(one, Some(region)))
        };
        let (learned, rest): (Conditions, Conditions) = written.iter().cloned().partition(|one| {
            let needs_label =
                !holds(one, None) && !usual_value(&one.key).is_some_and(|usual| holds(one, Some(usual)));
            let is_of_type =
                || !zones::is_driver_key(&one.key) && self.own_facts().any(|facts| has(facts, one));
            needs_label && !self.is_set_by_pool(&one.key) && (is_our_region(one) || is_of_type())
        });
        if learned.is_empty() {
            return None;
        }
        let having = Vec::from_iter(
            self.own_facts()
                .filter(|facts| learned.iter().all(|one| one.key == keys::REGION || has(facts, one))),
        );
        // A label that every known type has probably comes from the bootstrap template, so untried types may have it too.
        let everywhere = having.len() == self.own_facts().count();
        Some(self.by_provider_labels(&rest, rejects).map(|mut conditions| {
            if !everywhere {
                conditions.push(one_of_types(&having));
            }
            let elsewhere = self.types.zones.in_other_regions(&learned);
            conditions.extend((!elsewhere.is_empty()).then(|| condition(keys::ZONE, "NotIn", elsewhere)));
            conditions
        }))
    }

    /// The pool chooses such a label for each node, so the value on an earlier node says nothing about its type.
    fn is_set_by_pool(&self, key: &str) -> bool {
        self.pool.is_some_and(|pool| pool.sets(key))
    }

    pub(super) fn types_where(&self, test: impl Fn(&Facts) -> bool) -> Vec<&'a Facts> {
        self.types.types.values().filter(|facts| test(facts)).collect()
    }

    pub(super) fn translate(&self, one: &NodeCondition, out: &mut Conditions) -> Result<(), String> {
        let is_arch =
            || one.key.ends_with("kubernetes.io/arch") && attributes::canonical(&one.key) == attributes::ARCH;
        if self.is_set_by_pool(&one.key) {
            out.push(one.clone());
        } else if is_arch() {
            out.push(canonical(one));
        } else if attributes::is_key(&one.key) && !self.pools.were_used {
            return Err(format!(
                "only the nodes of a CapacityPool have the label {}; create a pool",
                one.key
            ));
        } else if let Some(usual) = usual_value(&one.key) {
            let key = one.key.trim_start_matches("beta.");
            let others = if usual == "linux" { &OTHER_SYSTEMS[..] } else { &OTHER_ARCHITECTURES[..] };
            // Assume the usual value for a machine that does not declare the label.
            let with_usual = holds(one, Some(usual));
            let values: Vec<_> =
                others.iter().filter(|value| holds(one, Some(value)) != with_usual).collect();
            match (with_usual, values.is_empty()) {
                (true, true) => {}
                (true, false) => out.push(condition(key, "NotIn", values)),
                (false, false) => out.push(condition(key, "In", values)),
                (false, true) => out.push(one.clone()),
            }
        } else if one.key == keys::HOSTNAME || one.key == keys::MACHINE_ID {
            let exists = |name: &String| {
                self.cluster.domains.get(&one.key).is_some_and(|values| values.contains_key(name))
            };
            match one.operator.as_str() {
                "In" if one.values.iter().all(exists) => {
                    return Err(format!(
                        "it or its volume is tied to the node {}; make room there or relax the constraint",
                        one.values.join(", ")
                    ));
                }
                "NotIn" | "Exists" => {}
                _ => out.push(one.clone()),
            }
        } else if is_numeric(one) {
            let known = self.values(&one.key).unwrap_or_default().iter();
            let values: Vec<_> = known.filter(|value| holds(one, Some(value))).collect();
            if values.is_empty() {
                return Err(format!(
                    "no machine in the fleet has the label {} {} {}; relax the node affinity or add such machines",
                    one.key,
                    one.operator,
                    one.values.join(", ")
                ));
            }
            out.push(condition(&self.fleet_key(&one.key), "In", values));
        } else {
            out.push(NodeCondition { key: self.fleet_key(&one.key).into_owned(), ..one.clone() });
        }
        Ok(())
    }
}

fn names<'f>(types: &[&'f Facts]) -> BTreeSet<&'f str> {
    types.iter().map(|facts| facts.name()).collect()
}

/// With a type of the unnamed provider, this also accepts the types of the same names at other providers.
pub(super) fn one_of_types(types: &[&Facts]) -> NodeCondition {
    if !types.is_empty() && types.iter().all(|facts| type_key(&facts.declared_labels) == keys::PROVIDER_TYPE)
    {
        return condition(keys::PROVIDER_TYPE, "In", names(types));
    }
    condition(
        keys::INSTANCE_TYPE,
        "In",
        BTreeSet::from_iter(types.iter().filter_map(|facts| facts.label(keys::INSTANCE_TYPE))),
    )
}

fn usual_value(key: &str) -> Option<&'static str> {
    KUBELET_LABELS.iter().find(|(known, _)| *known == key).map(|(_, usual)| *usual)
}
