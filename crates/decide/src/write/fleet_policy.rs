//! Writes the members `fleetPolicy` and `excludedProviders` of a saved fleet.

use bigfleet_engine::fleet_policy::{Bounds, ClusterRules, FleetPolicy, Measure, ProviderAccess};
use bigfleet_input::Node;
use bigfleet_types::{NanoDollars, Resources, duration};
use serde_json::{Map, Value, json};

/// Returns the member as JSON. `beside` gets a sentence if it does not read back as the same policy.
pub(super) fn member(policy: &FleetPolicy, beside: &mut Vec<String>) -> String {
    let clusters = Map::from_iter(policy.clusters.iter().map(|(id, own)| (id.to_string(), rules(own))));
    let fleet = json!({ "limits": bounds(&policy.fleet_limits) });
    let text =
        json!({ "fleet": fleet, "defaults": rules(&policy.defaults), "clusters": clusters }).to_string();
    if !Node::parse(&text).and_then(crate::input::fleet_policy::member).is_ok_and(|read| *read == *policy) {
        beside.push("fleetPolicy cannot express the fleet policy exactly".to_owned());
    }
    text
}

/// As [`member`], for `excludedProviders`.
pub(super) fn excluded_providers(access: &ProviderAccess, beside: &mut Vec<String>) -> Value {
    let mut is_exact = !access.is_uncounted;
    let clusters = Map::from_iter(access.clusters.iter().map(|(id, own)| {
        is_exact &= own.excluded.iter().all(|(_, profile)| profile.is_none());
        let names = own.excluded.iter().filter(|(_, profile)| profile.is_none());
        (id.to_string(), names.map(|(name, _)| &**name).collect())
    }));
    if !is_exact {
        beside.push("a provider has not answered, or is excluded for one profile only".to_owned());
    }
    clusters.into()
}

fn rules(rules: &ClusterRules) -> Value {
    let mut all = json!({
        "limits": bounds(&rules.limits),
        "floor": bounds(&rules.floor),
        "preemption": { "sparePinned": rules.spare_pinned },
        "surge": rules.surge,
    });
    if let Some(ceiling) = rules.max_priority {
        all["maxPriority"] = ceiling.into();
    }
    if let Some(rate) = rules.preemption_rate {
        all["preemption"]["machines"] = rate.machines.into();
        if !rate.per.is_zero() {
            all["preemption"]["per"] = duration::print(rate.per).into();
        }
    }
    if let Some(types) = &rules.capacity_types {
        all["capacityTypes"] = types.iter().filter_map(|allowed| allowed.label()).collect();
    }
    all
}

fn bounds(bounds: &Bounds) -> Value {
    let mut all = json!({});
    for (measure, &amount) in bounds {
        match measure {
            Measure::Machines => all["machines"] = amount.into(),
            Measure::Dollars => all["dollarsPerHour"] = NanoDollars::from_nano(amount).dollars().into(),
            Measure::Resource(name) => {
                all["resources"][name.as_str()] =
                    Resources::quantity(name.as_str(), amount).to_string().into();
            }
            // The caller notices the loss when it reads the text back.
            _ => {}
        }
    }
    all
}
