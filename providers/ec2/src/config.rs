//! The configuration file.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use bigfleet_input::{Limits, Refused};
use bigfleet_provider_kit::CapacityType;
use bigfleet_provider_kit::single_use::{NodeClass, Taint};
use bigfleet_types::Quantity;
use serde::Deserialize;

pub(crate) const NAME_RULE: &str = "use 1 to 63 letters and digits, with - _ . between them";
/// With the kit's suffix, a machine id is then a valid label value.
const MOST_NAME_BYTES: usize = 50;
/// EC2 takes at most 200 filter values in a request.
const MOST_SUBNETS: usize = 200;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Config {
    pub(crate) node_classes: Vec<Class>,
    /// The name or URL of an SQS queue; empty for none.
    #[serde(default)]
    pub(crate) interruption_queue: String,
    /// Dollars an hour by instance type. They override the built-in ones.
    #[serde(default)]
    pub(crate) on_demand_prices: BTreeMap<String, f64>,
}

/// A node class as the user wrote it. `docs/eks.md` describes the keys.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Class {
    pub(crate) name: String,
    pub(crate) cluster: String,
    pub(crate) eks_cluster: Option<String>,
    pub(crate) kubeconfig: Option<PathBuf>,
    pub(crate) launch_template: String,
    pub(crate) launch_template_version: Option<String>,
    pub(crate) subnets: Vec<String>,
    pub(crate) instance_types: Vec<String>,
    #[serde(default = "on_demand")]
    pub(crate) capacity_types: Vec<Purchase>,
    #[serde(default)]
    pub(crate) labels: BTreeMap<String, String>,
    #[serde(default)]
    pub(crate) taints: Vec<Taint>,
    #[serde(default)]
    pub(crate) resources: BTreeMap<String, String>,
    #[serde(default)]
    pub(crate) installs_drivers: bool,
    pub(crate) max_machines: usize,
    pub(crate) max_pods: Option<u16>,
    #[serde(default = "hundred")]
    pub(crate) max_instance_types: usize,
    pub(crate) free_slots: Option<usize>,
}

/// The capacity types that EC2 has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Purchase {
    OnDemand,
    Spot,
}

impl From<Purchase> for CapacityType {
    fn from(purchase: Purchase) -> Self {
        match purchase {
            Purchase::OnDemand => Self::OnDemand,
            Purchase::Spot => Self::Spot,
        }
    }
}

fn on_demand() -> Vec<Purchase> {
    vec![Purchase::OnDemand]
}

fn hundred() -> usize {
    100
}

/// Whether `text` is a label value that is not empty. It then has no wildcard of EC2's filters either.
pub(crate) fn is_name(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric();
    text.len() <= 63
        && text.starts_with(is_plain)
        && text.ends_with(is_plain)
        && text.chars().all(|c| is_plain(c) || "-_.".contains(c))
}

fn is_label(key: &str, value: &str) -> bool {
    let (prefix, name) = key.split_once('/').unwrap_or(("a", key));
    let is_domain = prefix.len() <= 253
        && prefix.split('.').all(is_name)
        && !prefix.contains(|c: char| c == '_' || c.is_ascii_uppercase());
    is_domain && is_name(name) && (value.is_empty() || is_name(value))
}

fn require(holds: bool, key: &str, remedy: &str) -> Result<(), Refused> {
    if holds { Ok(()) } else { Err(Refused::at(key, remedy)) }
}

impl Class {
    pub(crate) fn has_spot(&self) -> bool {
        self.capacity_types.contains(&Purchase::Spot)
    }

    /// The node class without its offerings and revision.
    pub(crate) fn declared(&self) -> NodeClass {
        let mut class = NodeClass::new(&self.name, self.max_machines);
        class.only_cluster.clone_from(&self.cluster);
        class.labels.clone_from(&self.labels);
        class.taints.clone_from(&self.taints);
        class.free_slots = self.free_slots;
        class.max_instance_types = Some(self.max_instance_types);
        class
    }

    fn check(&self, earlier: &[Self], has_queue: bool) -> Result<(), Refused> {
        require(is_name(&self.name), "name", NAME_RULE)?;
        require(self.name.len() <= MOST_NAME_BYTES, "name", "is too long; use at most 50 characters")?;
        require(earlier.iter().all(|it| it.name != self.name), "name", "is used twice; rename one")?;
        require(
            !self.cluster.is_empty(),
            "cluster",
            "is empty; give the clusterID of the cluster's operator",
        )?;
        require(
            earlier.iter().all(|it| (it.cluster == self.cluster) == (it.kubeconfig == self.kubeconfig)),
            "kubeconfig",
            "must be the same for all node classes of a cluster, and differ between clusters",
        )?;
        require(!self.launch_template.is_empty(), "launchTemplate", "is empty; give a name or an id")?;
        let is_subnet = |id: &String| id.starts_with("subnet-") && is_name(id);
        require(
            (1..=MOST_SUBNETS).contains(&self.subnets.len()) && self.subnets.iter().all(is_subnet),
            "subnets",
            "must list 1 to 200 ids, such as subnet-0123abcd",
        )?;
        require(
            !self.instance_types.is_empty()
                && self.instance_types.iter().all(|pattern| is_name(&pattern.replace('*', "x"))),
            "instanceTypes",
            "must list names or patterns, such as m6i.large or c7*",
        )?;
        require(!self.capacity_types.is_empty(), "capacityTypes", "is empty; list on-demand, spot or both")?;
        require(
            has_queue || !self.has_spot(),
            "capacityTypes",
            "has spot, whose nodes would end without a drain; set interruptionQueue",
        )?;
        require(self.max_pods != Some(0), "maxPods", "is 0; raise or remove it")?;
        require(self.max_instance_types > 0, "maxInstanceTypes", "is 0; raise or remove it")?;
        for (name, amount) in &self.resources {
            let is_further = is_label(name, "") && (name.contains('/') || name.starts_with("hugepages-"));
            let is_amount = Quantity::parse(amount).is_ok_and(|it| !it.is_negative());
            require(
                is_further,
                name,
                "cannot be declared; use a name such as example.com/device or hugepages-2Mi",
            )
            .and(require(is_amount, name, "must be a quantity, such as 2 or 1Gi"))
            .map_err(|error| error.within("resources"))?;
        }
        // Labels and taints go into user data, where anything else could change its meaning.
        let remedy = "is not valid in Kubernetes; use up to 63 letters and digits, with - _ . between them";
        for (key, value) in &self.labels {
            require(is_label(key, value), key, remedy).map_err(|error| error.within("labels"))?;
        }
        for (place, taint) in self.taints.iter().enumerate() {
            if !is_label(&taint.key, &taint.value) {
                return Err(Refused::here(remedy).within_element(place).within("taints"));
            }
        }
        self.declared().slots().map(drop).map_err(Refused::here)
    }
}

pub(crate) fn parse(text: &str) -> Result<Config, String> {
    let parsed = bigfleet_input::parse(text, Limits::SETTINGS, |root| {
        let config: Config = root.deserialize()?;
        for (place, class) in config.node_classes.iter().enumerate() {
            let checked = class.check(&config.node_classes[..place], !config.interruption_queue.is_empty());
            checked.map_err(|error| error.within_element(place).within("nodeClasses"))?;
        }
        for (name, price) in &config.on_demand_prices {
            require(price.is_finite() && *price > 0.0, name, "must be above 0, in dollars an hour")
                .map_err(|error| error.within("onDemandPrices"))?;
        }
        Ok(config)
    });
    parsed.map_err(|error| error.to_string())
}

pub(crate) fn read(path: &Path) -> Result<Config, String> {
    let text = bigfleet_input::read_text(path, Limits::SETTINGS).map_err(|error| error.to_string());
    text.and_then(|text| parse(&text)).map_err(|error| format!("--config {}: {error}", path.display()))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    const CLASS: &str = "name: web, cluster: prod, launchTemplate: nodes, subnets: [subnet-a], \
        instanceTypes: [m5.*], maxMachines: 3";

    /// A valid node class with `more` keys.
    pub(crate) fn class(more: &str) -> Class {
        parse(&format!("interruptionQueue: q\nnodeClasses: [{{{CLASS}, {more}}}]"))
            .unwrap()
            .node_classes
            .remove(0)
    }

    #[test]
    fn labels_and_versions_stay_text() {
        let class = class("labels: {a: 007, example.com/b: true}, launchTemplateVersion: 3");
        assert_eq!(Vec::from_iter(class.labels.values()), ["007", "true"]);
        assert_eq!(class.launch_template_version.as_deref(), Some("3"));
        assert_eq!(class.capacity_types, [Purchase::OnDemand]);
    }

    #[test]
    fn an_error_names_its_key() {
        let second = |changed: &str| format!("{CLASS}}}, {{{}", CLASS.replace("web, cluster: prod", changed));
        for (keys, expected) in [
            (format!("{CLASS}, subnet: a"), "nodeClasses[0].subnet: is an unknown key"),
            (CLASS.replace("subnet-a", "subnet-*"), "nodeClasses[0].subnets: must list"),
            (CLASS.replace("[m5.*]", "[]"), "nodeClasses[0].instanceTypes: must list"),
            (CLASS.replace("web", &"w".repeat(51)), "nodeClasses[0].name: is too long"),
            (format!("{CLASS}, capacityTypes: [spot]"), "set interruptionQueue"),
            (format!("{CLASS}, capacityTypes: [reserved]"), "use one of: on-demand, spot"),
            (format!("{CLASS}, labels: {{a: 'b,c=d'}}"), "nodeClasses[0].labels.a: is not valid"),
            (format!("{CLASS}, taints: [{{key: \"a\\n\", effect: NoSchedule}}]"), "taints[0]: is not valid"),
            (format!("{CLASS}, taints: [{{key: a, effect: Never}}]"), "the effect NoSchedule"),
            (format!("{CLASS}, resources: {{cpu: 4}}"), "nodeClasses[0].resources.cpu: cannot be declared"),
            (format!("{CLASS}, resources: {{hugepages-2Mi: 1GB}}"), "must be a quantity"),
            (second("web, cluster: prod"), "nodeClasses[1].name: is used twice"),
            (second("db, cluster: other"), "nodeClasses[1].kubeconfig: must be"),
        ] {
            let error = parse(&format!("nodeClasses: [{{{keys}}}]")).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
        let error = parse("{nodeClasses: [], onDemandPrices: {x: -1}}").unwrap_err();
        assert!(error.contains("onDemandPrices.x: must be above 0"), "{error}");
    }
}
