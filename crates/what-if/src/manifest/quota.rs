//! The ResourceQuotas of a manifest, which limit how many pods are created. Nothing is assumed to use them yet.

use std::collections::BTreeSet;

use bigfleet_input::Refused;
use bigfleet_kubernetes::pods::request;
use bigfleet_types::Quantity;
use k8s_openapi::api::core::v1::{Pod, ResourceQuota};

use crate::objects;

const ONE: i128 = 1_000_000_000;

/// One limit of a quota without scopes.
#[derive(Debug)]
struct Limit {
    namespace: String,
    /// Such as `requests.cpu`.
    name: String,
    /// In nano-units.
    left: i128,
}

#[derive(Debug, Default)]
pub(super) struct Quotas(Vec<Limit>);

impl Quotas {
    pub(super) fn add(&mut self, quota: ResourceQuota) -> Result<(), Refused> {
        let spec = quota.spec.unwrap_or_default();
        objects::check_amounts(spec.hard.as_ref())
            .map_err(|refused| refused.within("hard").within("spec"))?;
        if spec.scope_selector.is_none() && spec.scopes.is_none_or(|scopes| scopes.is_empty()) {
            let namespace = objects::namespace(&quota.metadata);
            let limits = spec.hard.into_iter().flatten();
            self.0.extend(limits.map(|(name, most)| Limit {
                namespace: namespace.into(),
                name,
                left: nano(&most.0),
            }));
        }
        Ok(())
    }

    /// How many of the replicas are created.
    pub(super) fn admit(&mut self, pod: &Pod, replicas: u64, notes: &mut BTreeSet<String>) -> u64 {
        let limits = self.0.iter_mut().filter(|limit| limit.namespace == objects::namespace(&pod.metadata));
        let uses = Vec::from_iter(limits.map(|limit| (usage(pod, &limit.name), limit)));
        let allowed = |(usage, limit): &(Option<i128>, &mut Limit)| match usage {
            None => 0,
            Some(0) => u64::MAX,
            Some(usage) => u64::try_from(limit.left / usage).unwrap_or(u64::MAX),
        };
        let mut created = replicas;
        if let Some(tightest) =
            uses.iter().min_by_key(|one| allowed(one)).filter(|one| allowed(one) < replicas)
        {
            created = allowed(tightest);
            let quota = objects::display("quota", Some(&tightest.1.name));
            notes.insert(format!("the {quota} lets only {created} of its {replicas} pods be created"));
        }
        uses.into_iter().for_each(|(usage, limit)| limit.left -= usage.unwrap_or(0) * i128::from(created));
        created
    }
}

/// What a pod counts against a limit. `None` if a container does not state CPU or memory that the quota limits.
fn usage(pod: &Pod, limit: &str) -> Option<i128> {
    if matches!(limit, "pods" | "count/pods") {
        return Some(ONE);
    }
    let mut pod = pod.clone();
    let spec = pod.spec.as_mut()?;
    let of_limits = limit.strip_prefix("limits.");
    let resource = of_limits.or(limit.strip_prefix("requests.")).unwrap_or(limit);
    let must_state = matches!(resource, "cpu" | "memory") && spec.resources.is_none();
    for container in spec.containers.iter_mut().chain(spec.init_containers.iter_mut().flatten()) {
        let resources = container.resources.get_or_insert_default();
        if of_limits.is_some() {
            resources.requests.clone_from(&resources.limits);
        }
        if must_state && !resources.requests.as_ref().is_some_and(|all| all.contains_key(resource)) {
            return None;
        }
    }
    Some(request::of(&pod).ok()?.get(resource).map_or(0, |amount| nano(&amount.0)))
}

fn nano(text: &str) -> i128 {
    Quantity::parse(text).map_or(0, Quantity::nano)
}
