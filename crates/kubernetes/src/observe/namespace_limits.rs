//! LimitRanges and ResourceQuotas.

use std::collections::BTreeMap;

use bigfleet_types::{Quantity, Resources, Rounding};
use k8s_openapi::api::core::v1::{LimitRangeSpec, ResourceQuotaSpec, ResourceQuotaStatus};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as Text;

use super::workloads::resources;
use crate::pods::request;

/// The default requests of a container. The API server has already derived them from the range's other fields.
pub(super) fn default_requests(spec: LimitRangeSpec) -> Resources {
    let items = spec.limits.into_iter().filter(|item| item.type_ == "Container");
    let defaults = items.flat_map(|item| item.default_request).flatten();
    resources(defaults.filter_map(|(name, text)| request::amount(&name, &text).ok().map(|nano| (name, nano))))
}

/// What is left of each request that a quota limits; `None` if it has scopes, and so may not apply to a pod.
pub(super) fn quota_left(
    spec: ResourceQuotaSpec,
    status: ResourceQuotaStatus,
) -> Option<BTreeMap<String, i64>> {
    if spec.scopes.is_some_and(|scopes| !scopes.is_empty()) || spec.scope_selector.is_some() {
        return None;
    }
    let (used, mut all) = (status.used.unwrap_or_default(), BTreeMap::new());
    for (key, hard) in spec.hard.iter().flatten() {
        let name = match &**key {
            "count/pods" | "pods" => "pods",
            name @ ("cpu" | "memory" | "ephemeral-storage") => name,
            name if name.starts_with("hugepages-") => name,
            name if let Some(name) = name.strip_prefix("requests.") => name,
            _ => continue,
        };
        let amount =
            |text: &Text| Some(Resources::amount(name, Quantity::parse(&text.0).ok()?, Rounding::Down));
        let Some(hard) = amount(hard) else { continue };
        let left = hard.saturating_sub(used.get(key).and_then(amount).unwrap_or(0)).max(0);
        let known = all.entry(name.to_owned()).or_insert(left);
        *known = left.min(*known);
    }
    Some(all)
}
