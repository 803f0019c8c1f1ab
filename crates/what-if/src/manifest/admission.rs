//! What the API server and its admission plug-ins add to a new pod.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_input::{Refused, shown};
use k8s_openapi::api::core::v1::{LimitRange, LimitRangeItem, Pod, PodSpec, ResourceRequirements};
use k8s_openapi::api::node::v1::RuntimeClass;
use k8s_openapi::api::scheduling::v1::PriorityClass;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelectorRequirement;

use crate::objects::{self, Amounts, check_amounts};

const SYSTEM_CLASSES: [(&str, i32); 2] =
    [("system-cluster-critical", 2_000_000_000), ("system-node-critical", 2_000_001_000)];

#[derive(Debug, Default)]
pub(super) struct Admission {
    /// The empty name stands for the global default.
    priorities: BTreeMap<String, PriorityClass>,
    runtimes: BTreeMap<String, RuntimeClass>,
    /// The limits on containers, by namespace.
    ranges: BTreeMap<String, Vec<LimitRangeItem>>,
}

impl Admission {
    pub(super) fn add_priority_class(&mut self, class: PriorityClass) -> Result<(), Refused> {
        class.value.ok_or_else(|| Refused::at("value", "is missing; give a whole number"))?;
        if class.global_default == Some(true) {
            self.priorities.insert(String::new(), class.clone());
        }
        self.priorities.extend(class.metadata.name.clone().map(|name| (name, class)));
        Ok(())
    }

    pub(super) fn add_runtime_class(&mut self, class: RuntimeClass) -> Result<(), Refused> {
        check_amounts(class.overhead.as_ref().and_then(|overhead| overhead.pod_fixed.as_ref()))
            .map_err(|refused| refused.within("podFixed").within("overhead"))?;
        self.runtimes.insert(objects::name(&class.metadata).to_owned(), class);
        Ok(())
    }

    pub(super) fn add_limit_range(&mut self, range: LimitRange) -> Result<(), Refused> {
        let known = self.ranges.entry(objects::namespace(&range.metadata).to_owned()).or_default();
        for (at, item) in range.spec.into_iter().flat_map(|spec| spec.limits).enumerate() {
            let LimitRangeItem { default, default_request, max, min, .. } = &item;
            for (field, amounts) in
                [("default", default), ("defaultRequest", default_request), ("max", max), ("min", min)]
            {
                check_amounts(amounts.as_ref()).map_err(|refused| {
                    refused.within(field).within_element(at).within("limits").within("spec")
                })?;
            }
            known.extend((item.type_ == "Container").then_some(item));
        }
        Ok(())
    }

    pub(super) fn admit(&self, pod: &mut Pod, notes: &mut BTreeSet<String>) -> Result<(), Refused> {
        let Pod { metadata, spec: Some(spec), .. } = pod else { return Ok(()) };
        let ranges = self.ranges.get(objects::namespace(metadata)).map_or(&[][..], Vec::as_slice);
        for container in spec.containers.iter_mut().chain(spec.init_containers.iter_mut().flatten()) {
            default_resources(container.resources.get_or_insert_default(), ranges);
        }
        self.set_priority(spec)?;
        self.set_runtime(spec, notes);
        merge_label_keys(spec, metadata.labels.get_or_insert_default());
        Ok(())
    }

    fn set_priority(&self, spec: &mut PodSpec) -> Result<(), Refused> {
        let name = spec.priority_class_name.as_deref().unwrap_or_default();
        let class = self.priorities.get(name);
        let system = SYSTEM_CLASSES.iter().find(|(known, _)| *known == name).map(|(_, value)| *value);
        spec.priority = spec.priority.or(class.and_then(|class| class.value)).or(system);
        if spec.priority.is_none() && !name.is_empty() {
            let reason = format!(
                "the value of PriorityClass {} is not known here; add that object to the manifest",
                shown(name)
            );
            return Err(Refused::at("priorityClassName", reason).within("spec"));
        }
        if spec.preemption_policy.is_none() {
            spec.preemption_policy = class.and_then(|class| class.preemption_policy.clone());
        }
        Ok(())
    }

    fn set_runtime(&self, spec: &mut PodSpec, notes: &mut BTreeSet<String>) {
        let Some(name) = spec.runtime_class_name.as_ref().filter(|name| !name.is_empty()) else { return };
        let Some(class) = self.runtimes.get(name).cloned() else {
            let name = objects::display("RuntimeClass", Some(name));
            notes.insert(format!(
                "{name} is not in the manifest, and is assumed to add no overhead or selector"
            ));
            return;
        };
        spec.overhead = spec.overhead.take().or(class.overhead.and_then(|overhead| overhead.pod_fixed));
        let scheduling = class.scheduling.unwrap_or_default();
        spec.node_selector.get_or_insert_default().extend(scheduling.node_selector.into_iter().flatten());
        spec.tolerations.get_or_insert_default().extend(scheduling.tolerations.into_iter().flatten());
    }
}

/// A request defaults to the container's own limit, and only then to the namespace's defaults.
fn default_resources(resources: &mut ResourceRequirements, ranges: &[LimitRangeItem]) {
    let fill = |target: &mut Option<Amounts>, source: &Option<Amounts>| {
        for (name, amount) in source.iter().flatten() {
            target.get_or_insert_default().entry(name.clone()).or_insert_with(|| amount.clone());
        }
    };
    fill(&mut resources.requests, &resources.limits);
    for LimitRangeItem { default, default_request, max, min, .. } in ranges {
        [default, max].into_iter().for_each(|source| fill(&mut resources.limits, source));
        [default_request, default, max, min]
            .into_iter()
            .for_each(|source| fill(&mut resources.requests, source));
    }
}

/// Adds `matchLabelKeys` and `mismatchLabelKeys` to the selectors of pod affinity and anti-affinity.
fn merge_label_keys(spec: &mut PodSpec, labels: &BTreeMap<String, String>) {
    let Some(affinity) = &mut spec.affinity else { return };
    let together = affinity.pod_affinity.iter_mut();
    let together = together.flat_map(|one| &mut one.required_during_scheduling_ignored_during_execution);
    let apart = affinity.pod_anti_affinity.iter_mut();
    let apart = apart.flat_map(|one| &mut one.required_during_scheduling_ignored_during_execution);
    for term in together.chain(apart).flatten() {
        let Some(selector) = &mut term.label_selector else { continue };
        for (operator, keys) in [("In", &term.match_label_keys), ("NotIn", &term.mismatch_label_keys)] {
            let expression = |key: &String| {
                let values = Some(vec![labels.get(key)?.clone()]);
                Some(LabelSelectorRequirement { key: key.clone(), operator: operator.to_owned(), values })
            };
            selector
                .match_expressions
                .get_or_insert_default()
                .extend(keys.iter().flatten().filter_map(expression));
        }
    }
}
