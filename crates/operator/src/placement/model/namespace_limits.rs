//! What LimitRanges add to the pods of a template, and how many of them ResourceQuotas admit.

use std::collections::BTreeMap;

use bigfleet_types::Resources;

use super::objects::PodSpec;
use super::templates::with_slot;

/// By namespace and name.
type ByName<T> = BTreeMap<(String, String), T>;
/// For each ResourceQuota, what is left of each resource that it limits.
pub(crate) type Quotas = ByName<BTreeMap<String, i64>>;

#[derive(Debug, Default)]
pub(crate) struct NamespaceLimits {
    /// For each LimitRange, the default requests of a container.
    pub(crate) defaults: ByName<Resources>,
    pub(crate) quotas: Quotas,
}

fn in_namespace<'a, T>(
    all: &'a ByName<T>,
    namespace: &'a str,
) -> impl Iterator<Item = (&'a (String, String), &'a T)> {
    all.range((namespace.to_owned(), String::new())..).take_while(move |((own, _), _)| own == namespace)
}

impl NamespaceLimits {
    /// What a pod of this template requests once it is admitted.
    pub(crate) fn requests(&self, template: &PodSpec) -> Resources {
        // It is undefined which of several LimitRanges applies.
        let defaults = in_namespace(&self.defaults, &template.namespace)
            .fold(Resources::EMPTY, |largest, (_, defaults)| largest.max(defaults));
        template.set_resources.iter().fold(template.requests.clone(), |sum, set| {
            let unset = defaults.iter().filter(|(name, _)| set.iter().all(|own| own != name.as_str()));
            sum.add(&Resources::from_amounts(unset.map(|(name, amount)| (name.clone(), amount))))
        })
    }
}

/// Lowers `count` to the number of such pods that the quotas admit, and subtracts those from them. Returns the name of
/// the quota that has lowered it.
pub(super) fn take_quota(quotas: &mut Quotas, spec: &PodSpec, count: &mut u32) -> Option<String> {
    let size = with_slot(&spec.requests);
    let limits = in_namespace(quotas, &spec.namespace).flat_map(|((_, quota), left)| {
        left.iter().filter_map(|(name, left)| Some((left.checked_div(size.get(name))?, quota.clone())))
    });
    let limit = limits.min().filter(|(pods, _)| *pods < i64::from(*count));
    *count = limit.as_ref().map_or(*count, |(pods, _)| u32::try_from(*pods).unwrap_or(0));
    for (_, left) in quotas.iter_mut().filter(|((namespace, _), _)| *namespace == spec.namespace) {
        left.iter_mut().for_each(|(name, left)| *left -= size.get(name) * i64::from(*count));
    }
    limit.map(|(_, quota)| quota)
}
