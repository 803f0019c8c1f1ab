//! Writes the members `fleetPolicy` and `excludedProviders` of a saved fleet.

use bigfleet_engine::fleet_policy::{
    Bounds, ClusterRules, Commitment, Exclusion, FleetPolicy, Incident, Measure, ProviderAccess,
};
use bigfleet_input::Node;
use bigfleet_types::{NanoDollars, Protection, Resources, duration};
use jiff::Timestamp;
use serde_json::{Map, Value, json};

use super::placement::requirement;

/// Returns the member as JSON. `beside` gets a sentence if it does not read back as the same policy.
pub(super) fn member(policy: &FleetPolicy, beside: &mut Vec<String>) -> String {
    let clusters = Map::from_iter(
        policy.clusters.iter().map(|(id, own)| (id.to_string(), rules(own, &policy.defaults))),
    );
    let fleet = json!({ "limits": bounds(&policy.fleet_limits) });
    let mut all = json!({ "fleet": fleet, "defaults": rules(&policy.defaults, &ClusterRules::default()), "clusters": clusters });
    let prepaid = |is_reservation| {
        policy.commitments.iter().filter(move |one| one.is_reservation == is_reservation).map(commitment)
    };
    let lists: [(&str, Vec<Value>); 4] = [
        ("commitments", prepaid(false).collect()),
        ("reservations", prepaid(true).collect()),
        ("exclusions", policy.exclusions.iter().map(exclusion).collect()),
        ("freezes", policy.freezes.iter().map(incident).collect()),
    ];
    for (key, list) in lists.into_iter().filter(|(_, list)| !list.is_empty()) {
        all[key] = list.into();
    }
    let text = all.to_string();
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

fn rules(rules: &ClusterRules, inherited: &ClusterRules) -> Value {
    let mut all = json!({
        "limits": bounds(&rules.limits),
        "floor": bounds(&rules.floor),
        "preemption": { "sparePinned": rules.spare_pinned },
        "surge": rules.surge,
    });
    if rules.node_cost != inherited.node_cost {
        all["nodeCost"] = rules.node_cost.dollars().into();
    }
    if rules.ignored_protections != inherited.ignored_protections {
        all["preemption"]["ignore"] = rules.ignored_protections.iter().map(Protection::name).collect();
    }
    if let Some(group) = rules.trust_group.as_deref() {
        all["trustGroup"] = group.into();
    }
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

fn commitment(one: &Commitment) -> Value {
    let covers = match &one.measure {
        Measure::Dollars => json!({ "listDollarsPerHour": NanoDollars::from_nano(one.amount).dollars() }),
        Measure::Resource(name) => {
            json!({ name.as_str(): Resources::quantity(name.as_str(), one.amount).to_string() })
        }
        _ => json!({ "machines": one.amount }),
    };
    let requirements = Vec::from_iter(one.requirements.iter().map(requirement));
    let mut all = json!({ "name": &*one.name, "requirements": requirements });
    if one.is_reservation {
        all["machines"] = one.amount.into();
    } else {
        all["covers"] = covers;
    }
    if let Some(price) = one.price {
        all["dollarsPerHour"] = price.dollars().into();
    }
    if one.is_price_confirmed && !one.is_reservation {
        all["priceConfirmed"] = true.into();
    }
    if let Some(provider) = one.provider.as_deref() {
        all["provider"] = provider.into();
    }
    if let Some(until) = one.until.and_then(|until| Timestamp::from_nanosecond(until.0.into()).ok()) {
        all["until"] = until.to_string().into();
    }
    all
}

fn incident(one: &Incident) -> Value {
    let mut all =
        json!({ "until": Timestamp::from_nanosecond(one.until.0.into()).unwrap_or_default().to_string() });
    if !one.clusters.is_empty() {
        all["clusters"] = one.clusters.iter().map(ToString::to_string).collect();
    }
    all
}

fn exclusion(one: &Exclusion) -> Value {
    let mut all = incident(&one.incident);
    for (key, names) in [("zones", &one.zones), ("instanceTypes", &one.instance_types)] {
        if !names.is_empty() {
            all[key] = names.iter().map(|name| &**name).collect();
        }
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
            } // The caller notices the loss when it reads the text back.
        }
    }
    all
}
