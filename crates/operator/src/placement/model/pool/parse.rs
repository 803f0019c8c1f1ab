//! Reads the spec of a CapacityPool. Manifests are read here too, so it repeats what the CRD's schema checks.

use std::collections::BTreeSet;
use std::time::Duration;

use bigfleet_input::{Node, Refused, shown};
use bigfleet_proto::validate::rollup::{MAX_POOL_LIMITS, MAX_VALUES};
use bigfleet_types::{Quantity, Resources, Rounding, attributes, is_resource_name, keys, pool};

use super::{Accelerators, CapacityPool, Pool, REVISION, canonical, choose_value, is_machine_key};
use crate::node_labels::{self, short_hash};
use crate::objects::NodeCondition;
use crate::placement::model::matching::{EFFECTS, Taint};
use crate::placement::model::objects::Labels;
use crate::placement::model::policy::{DisruptionPolicy, expiry, missing, positive_duration};

const OPERATORS: [&str; 8] = ["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt", "Gte", "Lte"];
/// A row holds 64 requirements, and the pod needs some.
const MAX_KEYS: usize = 40;

impl Pool {
    /// `base` is the cluster's disruption file, which applies where the pool says nothing.
    ///
    /// # Errors
    /// The field at fault, and what to write.
    pub(crate) fn parse(object: &CapacityPool, base: &DisruptionPolicy) -> Result<Self, String> {
        if !node_labels::is_label_value(&object.name) {
            return Err(
                "metadata.name: is no label value; use at most 63 letters, digits, `-` and `.`".to_owned()
            );
        }
        let (name, policy) = (object.name.as_str().into(), base.for_pool());
        let mut pool = Self { name, created: object.created, policy, ..Self::default() };
        let read =
            Node::parse(&object.spec).and_then(|spec| if spec.is_null() { Ok(()) } else { pool.read(spec) });
        read.map_err(|refused| refused.within("spec").to_string().trim_start_matches("$.").to_owned())?;
        let template = serde_json::json!([pool.labels, pool.annotations, pool.taints, pool.startup_taints]);
        pool.revision = short_hash(&template.to_string(), "");
        pool.labels
            .extend([keys::POOL, keys::POOL_KARPENTER].map(|key| (key.to_owned(), object.name.clone())));
        Ok(pool)
    }

    fn read(&mut self, spec: Node<'_>) -> Result<(), Refused> {
        let mut spec = spec.object()?;
        let count =
            |node: Node<'_>| node.integer(0, 100_000).map(|count| usize::try_from(count).unwrap_or(0));
        let weight = spec.take("weight", |node| node.integer(1, 100));
        let (replicas, min_nodes) = (spec.take("replicas", count), spec.take("minNodes", count));
        let accelerators =
            spec.take("accelerators", |node| one_of(node, &["Always", "OnRequest", "LastResort"]));
        self.limits = spec.take("limits", limits).unwrap_or_default();
        spec.take("disruption", |node| self.policy.read_pool(node));
        spec.take("template", |node| {
            let mut template = node.object()?;
            template.take("metadata", |node| self.read_metadata(node));
            template.take("spec", |node| self.read_template(node));
            template.finish()
        });
        spec.finish()?;
        self.weight = weight.unwrap_or(0);
        self.accelerators = match accelerators {
            Some("OnRequest") => Accelerators::OnRequest,
            Some("LastResort") => Accelerators::LastResort,
            _ => Accelerators::Always,
        };
        (self.min_nodes, self.is_static) = (replicas.or(min_nodes).unwrap_or(0), replicas.is_some());
        if self.is_static && (weight.is_some() || min_nodes.is_some()) {
            return Err(Refused::at("replicas", "cannot be combined with weight or minNodes; remove one"));
        }
        if self.is_static {
            self.policy.consolidation = Default::default();
        }
        self.check_requirements().map_err(|refused| refused.within("spec").within("template"))
    }

    fn check_requirements(&self) -> Result<(), Refused> {
        let keys = BTreeSet::from_iter(self.requirements.iter().map(|one| &one.key));
        let refuse = |reason: String| Err(Refused::at("requirements", reason));
        if keys.len() > MAX_KEYS {
            return refuse(format!("name {} labels; use at most {MAX_KEYS}", keys.len()));
        }
        for key in keys {
            let label = self.labels.get(key).map(|value| is_in(key, value));
            let own = self.requirements.iter().filter(|one| one.key == *key).chain(&label);
            if choose_value(&Vec::from_iter(own)).is_none() {
                return refuse(format!(
                    "leave no value for {key}; remove one of those that contradict each other"
                ));
            }
        }
        Ok(())
    }

    fn read_metadata(&mut self, node: Node<'_>) -> Result<(), Refused> {
        let mut metadata = node.object()?;
        self.annotations = metadata.take("annotations", annotations).unwrap_or_default();
        for (key, value) in metadata.take("labels", labels).unwrap_or_default() {
            // As in Karpenter, such a label selects machines.
            if is_machine_key(&key) {
                self.requirements.push(canonical(&is_in(&key, &value)));
            } else {
                self.labels.insert(key, value);
            }
        }
        metadata.finish()
    }

    fn read_template(&mut self, node: Node<'_>) -> Result<(), Refused> {
        let mut template = node.object()?;
        template.take("requirements", |node| node.each(|_, node| self.read_requirement(node)));
        for (field, taints) in [("taints", &mut self.taints), ("startupTaints", &mut self.startup_taints)] {
            *taints = template.take(field, |node| node.each(|_, node| taint(node))).unwrap_or_default();
        }
        self.policy.expire_after = template.take("expireAfter", expiry).unwrap_or(self.policy.expire_after);
        self.policy.termination_grace = template.take("terminationGracePeriod", |node| {
            if node.text()? == "0s" { Ok(Duration::ZERO) } else { positive_duration(node) }
        });
        template.finish()?;
        let mut seen = BTreeSet::new();
        match self.taints.iter().chain(&self.startup_taints).find(|taint| !seen.insert((&taint.0, &taint.2)))
        {
            Some((key, _, effect)) => {
                Err(Refused::at("taints", format_args!("have {key}:{effect} twice; remove one")))
            }
            None => Ok(()),
        }
    }

    fn read_requirement(&mut self, node: Node<'_>) -> Result<(), Refused> {
        let mut object = node.object()?;
        let key = object.take("key", |node| node.text().and_then(|key| check_label(&key, "").map(|()| key)));
        let operator = object.take("operator", |node| one_of(node, &OPERATORS));
        let value =
            |_, node: Node<'_>| node.text().and_then(|value| check_label("a", &value).map(|()| value));
        let mut values = object.take("values", |node| node.each(value)).unwrap_or_default();
        let min_values = object.take("minValues", |node| node.integer(1, 50));
        object.finish()?;
        let key = key.ok_or_else(|| missing("key", "a label such as kubernetes.io/arch"))?;
        let mut operator = operator.ok_or_else(|| missing("operator", &OPERATORS.join(", ")))?;
        let bound = values.first().and_then(|value| value.parse::<u32>().ok()).filter(|_| values.len() == 1);
        let refuse = |reason: &str| Err(Refused::at("values", reason));
        match (operator, bound.map(i64::from)) {
            _ if values.len() > MAX_VALUES => {
                return refuse(&format!(
                    "are more than {MAX_VALUES}; select by attributes, such as instance-family"
                ));
            }
            ("In", _) if values.is_empty() => return refuse("are missing; list at least one"),
            ("Exists" | "DoesNotExist", _) => values.clear(),
            ("In" | "NotIn", _) | ("Gt" | "Lt", Some(_)) => {}
            ("Gte", Some(bound)) => (operator, values) = ("Gt", vec![(bound - 1).to_string()]),
            ("Lte", Some(bound)) => (operator, values) = ("Lt", vec![(bound + 1).to_string()]),
            _ => return refuse("must be one whole number, such as [\"4\"]"),
        }
        let key = attributes::canonical(&key).into_owned();
        self.min_values
            .extend(min_values.and_then(|count| Some((key.clone(), usize::try_from(count).ok()?))));
        self.requirements.push(NodeCondition { key, operator: operator.to_owned(), values });
        Ok(())
    }
}

fn is_in(key: &str, value: &str) -> NodeCondition {
    NodeCondition { key: key.to_owned(), operator: "In".to_owned(), values: vec![value.to_owned()] }
}

fn one_of(node: Node<'_>, words: &[&'static str]) -> Result<&'static str, Refused> {
    let text = node.text()?;
    let known = words.iter().copied().find(|word| *word == text);
    known.ok_or_else(|| {
        Refused::here(format_args!("{} is unknown; use one of: {}", shown(&text), words.join(", ")))
    })
}

fn check_label(key: &str, value: &str) -> Result<(), Refused> {
    let own =
        [keys::POOL, keys::POOL_KARPENTER, keys::HOSTNAME, keys::MACHINE_ID, keys::MACHINE_HASH, REVISION];
    if own.contains(&key) || node_labels::CONTROL_PLANE_KEYS.contains(&key) {
        return Err(Refused::here(format_args!("{key} is reserved; remove it")));
    }
    let wrong = [(key, ""), ("a", value)].into_iter().find(|(key, value)| !node_labels::is_valid(key, value));
    wrong.map_or(Ok(()), |(key, value)| {
        let text = shown(if value.is_empty() { key } else { value });
        Err(Refused::here(format_args!(
            "{text} is not valid in a label; use at most 63 letters, digits, `-`, `_` and `.`"
        )))
    })
}

fn labels(node: Node<'_>) -> Result<Labels, Refused> {
    let labels = node.text_map()?;
    labels.iter().try_for_each(|(key, value)| check_label(key, value))?;
    Ok(labels)
}

fn annotations(node: Node<'_>) -> Result<Labels, Refused> {
    let annotations = node.text_map()?;
    annotations.keys().try_for_each(|key| check_label(key, ""))?;
    Ok(annotations)
}

fn taint(node: Node<'_>) -> Result<Taint, Refused> {
    let mut object = node.object()?;
    let (key, value) = (object.take("key", Node::text), object.take("value", Node::text).unwrap_or_default());
    let effect = object.take("effect", |node| one_of(node, &EFFECTS));
    object.finish()?;
    let key = key.ok_or_else(|| missing("key", "the taint's key"))?;
    check_label(&key, &value)?;
    Ok((key, value, effect.ok_or_else(|| missing("effect", &EFFECTS.join(", ")))?.to_owned()))
}

fn limits(node: Node<'_>) -> Result<Vec<pool::Limit>, Refused> {
    let limit = |(name, node): (String, Node<'_>)| {
        if ![pool::NODES, pool::DOLLARS].contains(&&*name) && !is_resource_name(&name) {
            let expected =
                "cpu, memory, nodes, dollarsPerHour, or a device with its domain, such as nvidia.com/gpu";
            return Err(Refused::at(&name, format_args!("is not a resource; write {expected}")));
        }
        let text = node.text().unwrap_or_else(|_| node.source().to_owned());
        let quantity = Quantity::parse(&text).ok().filter(|quantity| !quantity.is_negative());
        let invalid = || {
            Refused::at(&name, format_args!("{} is no amount; write one such as 100 or 64Gi", shown(&text)))
        };
        let amount = match (quantity.ok_or_else(invalid)?, &*name) {
            (dollars, pool::DOLLARS) => dollars.nano().try_into().unwrap_or(i64::MAX),
            (quantity, name) => Resources::amount(name, quantity, Rounding::Down),
        };
        Ok(pool::Limit::new(&name, amount, 0))
    };
    let entries = node.entries()?;
    if entries.len() > MAX_POOL_LIMITS {
        return Err(Refused::here(format_args!("are too many; list at most {MAX_POOL_LIMITS}")));
    }
    entries.into_iter().map(limit).collect()
}
