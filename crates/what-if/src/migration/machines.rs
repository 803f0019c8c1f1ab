//! What is known of a converted pool's machines before a provider lists them.

use std::collections::BTreeMap;

use bigfleet_catalogue::karpenter::{
    AUTO_MODE_PREFIX, AWS_PREFIX, NodePool, Requirement, Requirements, WINDOWS_ADDRESS, ZONE_ID,
};
use bigfleet_catalogue::{Catalogue, Entry};
use bigfleet_operator::placement::PodSpec;
use bigfleet_types::{attributes, is_extended, keys};
use serde_json::Value;

/// The resources that pods can be checked by. A node class may change the others.
const BASIC: [&str; 2] = ["cpu", "memory"];

pub(super) struct Machines<'a> {
    /// Whether Karpenter launches them.
    pub(super) is_in_place: bool,
    pool: NodePool<'a>,
    ec2: &'a Catalogue,
    /// On AWS, the instance types that the pool allows, or the requirement that leaves none.
    types: Option<Result<Vec<&'a Entry>, String>>,
}

impl<'a> Machines<'a> {
    pub(super) fn of(pool: NodePool<'a>, ec2: &'a Catalogue, is_in_place: bool) -> Self {
        let select = || pool.requirements().select(ec2.types()).map_err(Requirement::to_string);
        Self { is_in_place, pool, ec2, types: pool.class().is_aws().then(select) }
    }

    /// Whether their provider is known to declare a label.
    pub(super) fn declare(&self, key: &str) -> bool {
        let class = self.pool.class();
        let is_of_aws = || {
            let is_tenancy =
                [AWS_PREFIX, AUTO_MODE_PREFIX].iter().any(|it| key.strip_prefix(it) == Some("tenancy"));
            key == ZONE_ID || is_tenancy || self.ec2.types().any(|entry| entry.label(key).is_some())
        };
        self.is_in_place
            && (key == class.label_key() || key == keys::REGION || (class.is_aws() && is_of_aws()))
    }

    /// Why the pool would buy nothing.
    pub(super) fn problem(&self) -> Option<String> {
        let requirement = self.types.as_ref()?.as_ref().err()?;
        Some(format!(
            "no instance type in the built-in list of EC2 meets {requirement} and the requirements before it"
        ))
    }

    /// Why none of them could hold a pod.
    pub(super) fn rejection(&self, spec: &PodSpec) -> Option<String> {
        let Ok(types) = self.types.as_ref()? else { return self.problem() };
        let mut fitting = types.clone();
        for (name, amount) in spec.requests.iter().map(|(name, amount)| (name.as_str(), amount)) {
            // The provider gives each Windows host its addresses.
            let is_listed = is_extended(name) && !(self.is_in_place && name == WINDOWS_ADDRESS);
            if BASIC.contains(&name) || is_listed || name.starts_with("hugepages-") {
                fitting.retain(|entry| entry.allocatable.get(name) >= amount);
            }
            if fitting.is_empty() {
                return Some(format!("none of its instance types has enough {name}"));
            }
        }
        None
    }

    /// What a NodeOverlay does for Karpenter and not for BigFleet, if it may apply to them.
    pub(super) fn overlay_loss(&self, name: &str, overlay: &Value) -> Option<String> {
        let (spec, requirements) = (&overlay["spec"], Requirements::new(&overlay["spec"]["requirements"]));
        let has_type = match &self.types {
            Some(Ok(types)) => types.iter().any(|entry| requirements.allow_type(entry)),
            _ => true,
        };
        let fields =
            ["price", "priceAdjustment", "capacity"].into_iter().filter(|field| !spec[field].is_null());
        let fields = Vec::from_iter(fields).join(" and ");
        (has_type && requirements.allow(keys::POOL_KARPENTER, Some(self.pool.name()))).then(|| {
            format!("NodeOverlay {name} is not applied; put its {fields} into the provider's price list")
        })
    }
}

/// The labels and resources of a cloud that a pod needs, and that the provider of no pool is known to declare.
pub(super) fn needs(spec: &PodSpec, pools: &BTreeMap<&str, Machines<'_>>) -> Vec<String> {
    let is_in_place = pools.values().all(|machines| machines.is_in_place);
    // Karpenter labels the Node, and a DaemonSet needs no purchase.
    if is_in_place && spec.daemon {
        return Vec::new();
    }
    let terms = spec.node_terms.iter().flatten().flat_map(|term| &term.labels);
    let selected =
        terms.filter(|one| !["NotIn", "DoesNotExist"].contains(&&*one.operator)).map(|one| &one.key);
    let mut needs = Vec::new();
    for key in spec.node_selector.keys().chain(selected) {
        let is_derived = attributes::is_key(&attributes::canonical(key))
            || keys::OF_FIELDS.contains(&&**key)
            || key == keys::POOL_KARPENTER;
        let is_of_karpenter =
            key.starts_with("karpenter.") || key.starts_with(AUTO_MODE_PREFIX) || key == ZONE_ID;
        if is_of_karpenter && !is_derived && !pools.values().any(|machines| machines.declare(key)) {
            needs.push(format!("selects the label {key}"));
        }
    }
    let resources = spec.requests.iter().map(|(name, _)| name.as_str());
    let of_network = resources.filter(|name| !is_in_place && name.starts_with("vpc.amazonaws.com/"));
    needs.extend(of_network.map(|name| format!("requests {name}")));
    needs
}
