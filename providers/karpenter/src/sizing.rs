//! What pods can use of an instance type that has no claim yet, by the rules of Karpenter's providers.

mod ec2;

use bigfleet_catalogue::Entry;
use bigfleet_catalogue::karpenter::ClassRef;
use bigfleet_types::{ResourceName, Resources, Rounding};
use serde_json::Value;

pub(crate) use self::ec2::Family;
use crate::claim::Claim;

const DISK: &str = "ephemeral-storage";
const MIB: i64 = 1 << 20;
const GIB: i64 = 1 << 30;
/// Karpenter's default for the memory that the hypervisor and the kernel keep, in thousandths.
const VM_OVERHEAD: i64 = 75;
const KUBELET_PODS: i64 = 110;
/// The default of AKS with its overlay network. Other networks allow 30, which a claim shows.
const AKS_PODS: i64 = 250;

/// An amount that is written as a number or a quantity.
fn amount(name: &str, value: &Value) -> Option<i64> {
    let written = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Resources::parse([(name, &*written)], Rounding::Down).ok().map(|parsed| parsed.get(name))
}

/// The same resources with another amount of one.
pub(crate) fn with(resources: &Resources, name: &str, amount: i64) -> Resources {
    let others =
        resources.iter().filter(|(own, _)| own.as_str() != name).map(|(own, amount)| (own.clone(), amount));
    Resources::from_amounts(others.chain((amount > 0).then(|| (ResourceName::new(name), amount))))
}

/// What is reserved of `total`. Each bracket has its upper end, and its rate in ten-thousandths.
fn reserved(total: i64, brackets: &[(i64, i64)]) -> i64 {
    let starts = std::iter::once(0).chain(brackets.iter().map(|(end, _)| *end));
    brackets
        .iter()
        .zip(starts)
        .map(|((end, rate), start)| (total.min(*end) - start).max(0) * rate / 10_000)
        .sum()
}

/// The rules of one node class.
pub(crate) enum Sizing<'a> {
    Ec2(Box<ec2::Rules<'a>>),
    /// With the node class's spec, and its limit of pods.
    Aks(&'a Value, i64),
    /// With the node class's spec.
    Other(&'a Value),
}

impl<'a> Sizing<'a> {
    /// `samples` are claims of the node class with their types. They show what Karpenter's flags and the cluster's network change.
    pub(crate) fn new(kind: ClassRef<'_>, spec: &'a Value, samples: &[(&Entry, &Claim)]) -> Self {
        if kind.is_aws() {
            Self::Ec2(Box::new(ec2::Rules::new(spec, samples)))
        } else if kind.kind == "AKSNodeClass" {
            let seen = samples.iter().map(|(_, claim)| claim.allocatable.get("pods")).find(|pods| *pods > 0);
            Self::Aks(spec, spec["maxPods"].as_i64().or(seen).unwrap_or(AKS_PODS))
        } else {
            Self::Other(spec)
        }
    }

    /// What a price list states as allocatable takes precedence.
    pub(crate) fn estimate(&self, entry: &Entry) -> Resources {
        let estimate = match self {
            Self::Ec2(rules) => rules.estimate(entry),
            Self::Aks(spec, pods) => on_aks(entry, spec, *pods),
            Self::Other(spec) => return as_listed(entry, spec),
        };
        entry.allocatable.iter().fold(estimate, |all, (name, amount)| with(&all, name.as_str(), amount))
    }
}

fn on_aks(Entry { resources, .. }: &Entry, spec: &Value, pods: i64) -> Resources {
    let (cpu, memory) = (resources.get("cpu"), resources.get("memory"));
    let for_cpu = reserved(cpu, &[(1000, 600), (2000, 400), (4000, 200), (i64::MAX, 100)]);
    let brackets = [(4 * GIB, 2500), (8 * GIB, 2000), (16 * GIB, 1000), (128 * GIB, 600), (i64::MAX, 200)];
    let for_memory = memory / 1000 * VM_OVERHEAD + reserved(memory, &brackets) + 750 * MIB;
    let disk = spec["osDiskSizeGB"].as_i64().unwrap_or(128).saturating_mul(1_000_000_000);
    let amounts =
        [("cpu", cpu - for_cpu), ("memory", memory - for_memory), ("pods", pods), (DISK, disk / 10 * 9)];
    amounts.into_iter().fold(resources.clone(), |all, (name, amount)| with(&all, name, amount))
}

fn as_listed(entry: &Entry, spec: &Value) -> Resources {
    let listed = if entry.allocatable.is_empty() { &entry.resources } else { &entry.allocatable };
    let stated = spec["kubelet"]["maxPods"].as_i64().or(spec["maxPods"].as_i64());
    with(listed, "pods", stated.or(Some(listed.get("pods")).filter(|pods| *pods > 0)).unwrap_or(KUBELET_PODS))
}
