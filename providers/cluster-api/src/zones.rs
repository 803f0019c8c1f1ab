//! Spreads a node class without a zone over its Cluster's failure domains.

use std::collections::BTreeMap;

use bigfleet_provider_kit::Unavailable;
use bigfleet_provider_kit::single_use::NodeClass;
use serde_json::Value;

use crate::api::{items, text};
use crate::machine::Recipe;
use crate::node_class::{is_name, list, parsed};

const DOMAINS: &str = "bigfleet.lucy.sh/failure-domains";

/// Replaces the offering of `class` by one for each failure domain, and records these in `recipe`. Returns an entry
/// for the failure domains whose zones are unknown.
pub(crate) fn spread(
    class: &mut NodeClass,
    recipe: &mut Recipe,
    cluster: &Value,
) -> Result<Option<Unavailable>, String> {
    let known = Vec::from_iter(items(&cluster["status"]["failureDomains"]).map(|it| text(&it["name"])));
    let entry = |it: &str| {
        let (domain, zone) = it.split_once('=').unwrap_or((it, it));
        (is_name(zone) && known.contains(&domain)).then(|| (zone.to_owned(), domain.to_owned()))
    };
    let expected = format!(
        "DOMAIN or DOMAIN=ZONE, with commas between them; the Cluster's failure domains are [{}]",
        known.join(", ")
    );
    let declared: Option<BTreeMap<_, _>> =
        parsed(&recipe.deployment, DOMAINS, &expected, |it| list(it).map(entry).collect())?;
    let Some(offering) = class.offerings.first().filter(|it| it.zone.is_empty()).cloned() else {
        return match declared {
            Some(domains) if !domains.is_empty() => Err(format!(
                "the MachineDeployment has a failureDomain or a zone label, and the annotation {DOMAINS}; remove one"
            )),
            _ => Ok(None),
        };
    };
    let infrastructure =
        recipe.templates.first().map_or(&Value::Null, |(_, it)| &it["spec"]["template"]["spec"]);
    recipe.failure_domains = match declared {
        Some(domains) => domains,
        // AWS's provider launches nothing if the template's subnet is in another zone than the Machine.
        None if infrastructure["subnet"].is_object()
            || !text(&infrastructure["failureDomain"]).is_empty() =>
        {
            return Ok(None);
        }
        // Azure numbers its failure domains, and its Nodes' zones also have the region.
        None if known.iter().any(|it| it.parse::<u32>().is_ok()) => {
            let reason = format!(
                "the zones of these failure domains are unknown; set the annotation {DOMAINS}, as in 1=eastus-1,2=eastus-2"
            );
            let mut entry = Unavailable::node_class(&class.name, reason);
            entry.zone = known.join(", ");
            return Ok(Some(entry));
        }
        None => known.iter().copied().filter_map(entry).collect(),
    };
    if !recipe.failure_domains.is_empty() {
        class.offerings.clear();
    }
    for zone in recipe.failure_domains.keys() {
        let mut offering = offering.clone();
        offering.zone.clone_from(zone);
        class.offerings.push(offering);
    }
    Ok(None)
}
