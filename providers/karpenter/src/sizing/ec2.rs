//! The size of a node by the rules of Karpenter for AWS, which differ between image families.

use std::collections::BTreeMap;

use bigfleet_catalogue::Entry;
use bigfleet_catalogue::karpenter::{AWS_PREFIX, EFA, WINDOWS_ADDRESS};
use bigfleet_types::{Resources, attributes};
use cel::{Context, Program};
use serde_json::Value;

use super::{DISK, GIB, KUBELET_PODS, MIB, VM_OVERHEAD, amount, reserved, with};
use crate::api::{items, text};
use crate::claim::Claim;

/// The parser of expressions is recursive.
const MAX_EXPRESSION_BYTES: usize = 512;
/// The numbers of pods' addresses that EC2's network interfaces have.
const ADDRESSES: [i64; 11] = [63, 49, 30, 29, 19, 14, 11, 9, 5, 3, 1];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Family {
    AmazonLinux,
    Bottlerocket,
    Windows,
    Custom,
}

impl Family {
    /// That of a node class with this spec.
    pub(crate) fn of(spec: &Value) -> Self {
        let aliases = items(&spec["amiSelectorTerms"]).map(|term| &term["alias"]);
        let name = std::iter::once(&spec["amiFamily"])
            .chain(aliases)
            .find_map(Value::as_str)
            .unwrap_or_default()
            .to_lowercase();
        let all =
            [("bottlerocket", Self::Bottlerocket), ("windows", Self::Windows), ("custom", Self::Custom)];
        all.into_iter()
            .find(|(prefix, _)| name.starts_with(prefix))
            .map_or(Self::AmazonLinux, |(_, family)| family)
    }
}

/// A type's network interfaces, and the addresses for pods of each. The list has only the pods that they allow: their product and 2.
fn network(entry: &Entry) -> (i64, i64) {
    let total = Some(entry.resources.get("pods")).filter(|pods| *pods > 2).unwrap_or(KUBELET_PODS) - 2;
    let each = ADDRESSES.into_iter().find(|each| total % each == 0 && total / each > 1).unwrap_or(1);
    (total / each, each)
}

/// The memory in MiB. Graviton processors keep 64.
fn usable_mib(entry: &Entry) -> i64 {
    entry.resources.get("memory") / MIB
        - if entry.label(attributes::ARCH).as_deref() == Some("arm64") { 64 } else { 0 }
}

pub(crate) struct Rules<'a> {
    spec: &'a Value,
    family: Family,
    /// Karpenter's `--vm-memory-overhead-percent`, in thousandths.
    overhead: i64,
    /// Its `--reserved-enis`.
    reserved_interfaces: i64,
    /// The node class's expressions by their text.
    expressions: BTreeMap<&'a str, Program>,
    /// `None` without expressions.
    functions: Option<Context<'static, 'static>>,
}

impl<'a> Rules<'a> {
    pub(super) fn new(spec: &'a Value, samples: &[(&Entry, &Claim)]) -> Self {
        let kubelet = &spec["kubelet"];
        let reserved =
            ["kubeReserved", "systemReserved"].into_iter().filter_map(|field| kubelet[field].as_object());
        let sizes = items(&spec["blockDeviceMappings"]).map(|disk| &disk["ebs"]["volumeSize"]);
        let values = reserved.flat_map(|all| all.values()).chain(sizes).chain([&kubelet["maxPods"]]);
        let texts = values.filter(|value| amount(DISK, value).is_none()).filter_map(Value::as_str);
        let compile = |text: &'a str| Some((text, Program::compile(text).ok()?));
        let expressions =
            BTreeMap::from_iter(texts.filter(|text| text.len() <= MAX_EXPRESSION_BYTES).filter_map(compile));
        let functions = (!expressions.is_empty()).then(functions).flatten();
        let mut this = Self {
            spec,
            family: Family::of(spec),
            overhead: VM_OVERHEAD,
            reserved_interfaces: 0,
            expressions,
            functions,
        };
        for (entry, claim) in samples.iter().filter(|(_, claim)| claim.capacity.get("memory") > 0) {
            // A lower one may be what Karpenter has measured for that type alone.
            let mib = usable_mib(entry).max(1);
            this.overhead = this.overhead.max((mib - claim.capacity.get("memory") / MIB) * 1000 / mib);
            if kubelet["maxPods"].is_null()
                && kubelet["podsPerCore"].is_null()
                && this.family != Family::Windows
            {
                let missing = this.pods_by_network(entry, 0) - claim.capacity.get("pods");
                this.reserved_interfaces = (missing / network(entry).1).max(0);
            }
        }
        this
    }

    /// The EFAs that the node class attaches to every host, on one network card or on all.
    fn own_efas(&self, card: Option<i64>) -> i64 {
        let efas = items(&self.spec["networkInterfaces"]).filter(|one| one["interfaceType"] == "efa-only");
        efas.map(|one| {
            i64::from(card.is_none_or(|card| one["networkCardIndex"].as_i64().unwrap_or(0) == card))
        })
        .sum()
    }

    fn pods_by_network(&self, entry: &Entry, reserved_interfaces: i64) -> i64 {
        let (interfaces, addresses) = network(entry);
        (interfaces - reserved_interfaces - self.own_efas(Some(0))).max(0) * addresses + 2
    }

    fn pods(&self, entry: &Entry) -> i64 {
        let kubelet = &self.spec["kubelet"];
        let per_core =
            kubelet["podsPerCore"].as_i64().filter(|pods| *pods > 0 && self.family != Family::Bottlerocket);
        let most = per_core.map_or(i64::MAX, |pods| pods.saturating_mul(entry.resources.get("cpu") / 1000));
        let usual = if self.family == Family::Windows {
            KUBELET_PODS
        } else {
            self.pods_by_network(entry, self.reserved_interfaces)
        };
        self.evaluate("pods", &kubelet["maxPods"], entry, usual.min(most)).unwrap_or(usual).min(most)
    }

    /// The amount of a resource that a quantity or an expression gives. `None` if there is neither, or the expression fails.
    fn evaluate(&self, name: &str, value: &Value, entry: &Entry, pods: i64) -> Option<i64> {
        let Some(program) = self.expressions.get(text(value)) else { return amount(name, value) };
        let (mut context, (interfaces, addresses)) =
            (self.functions.as_ref()?.new_inner_scope(), network(entry));
        let [cpus, mib] =
            [("cpu", 1000), ("memory", MIB)].map(|(name, unit)| entry.resources.get(name) / unit);
        let numbers = [
            ("vcpus", cpus),
            ("memory_mib", mib),
            ("default_enis", interfaces),
            ("ips_per_eni", addresses + 1),
            ("max_pods", pods),
        ];
        numbers.into_iter().for_each(|(name, number)| context.add_variable_from_value(name, number));
        context.add_variable_from_value("instance_type", entry.instance_type.as_str());
        let number = match program.execute(&context).ok()? {
            cel::Value::Int(number) => number,
            cel::Value::Float(number) => format!("{:.0}", number.trunc()).parse().ok()?,
            _ => return None,
        };
        // The step to which Karpenter rounds up, and the unit.
        let (step, unit) = match name {
            "cpu" => (10, 1),
            "memory" => (16, MIB),
            DISK => (1, GIB),
            _ => (1, 1),
        };
        (number.checked_add(step - 1)? / step * step).checked_mul(unit)
    }

    /// The size of the disk that pods use, in bytes.
    fn disk(&self, entry: &Entry, pods: i64) -> i64 {
        let spec = self.spec;
        let local = entry.label(&[AWS_PREFIX, "local-nvme"].concat()).and_then(|it| it.parse::<i64>().ok());
        if let Some(gigabytes) = local.filter(|_| spec["instanceStorePolicy"] == "RAID0") {
            return gigabytes.saturating_mul(1_000_000_000);
        }
        let disks = || items(&spec["blockDeviceMappings"]);
        let named = |device: &str| disks().find(|one| one["deviceName"] == device);
        let (usual, gib) = match self.family {
            Family::AmazonLinux => (named("/dev/xvda"), 20),
            Family::Bottlerocket => (named("/dev/xvdb"), 20),
            Family::Windows => (named("/dev/sda1"), 50),
            Family::Custom => (disks().last(), 20),
        };
        let own = disks().find(|one| one["rootVolume"] == true).or(usual);
        let size = own.map_or(&spec["ephemeralStorage"]["size"], |one| &one["ebs"]["volumeSize"]);
        self.evaluate(DISK, size, entry, pods).unwrap_or(gib * GIB)
    }

    /// The kubelet's hard eviction threshold for a resource of which the node has `total`.
    fn threshold(&self, (name, signal): (&str, &str), total: i64) -> Option<i64> {
        let value = &self.spec["kubelet"]["evictionHard"][signal];
        match text(value).strip_suffix('%') {
            Some("100") => Some(0),
            // As CPU, a percentage is in thousandths.
            Some(percent) => Some(total / 100_000 * amount("cpu", &percent.into())?.min(100_000)),
            None => amount(name, value),
        }
    }

    pub(super) fn estimate(&self, entry: &Entry) -> Resources {
        let (pods, cpu, mib) = (self.pods(entry), entry.resources.get("cpu"), usable_mib(entry));
        let (memory, disk) = ((mib - (mib * self.overhead + 999) / 1000) * MIB, self.disk(entry, pods));
        let counted_pods = match self.family {
            Family::AmazonLinux | Family::Custom => self.pods_by_network(entry, 0),
            Family::Bottlerocket | Family::Windows => pods,
        };
        let for_cpu = reserved(cpu, &[(1000, 600), (2000, 100), (4000, 50), (i64::MAX, 25)]);
        // Each with what is left above the eviction threshold, and what the kubelet reserves by default.
        let amounts = [
            ("cpu", cpu, for_cpu),
            (
                "memory",
                memory - self.threshold(("memory", "memory.available"), memory).unwrap_or(100 * MIB),
                counted_pods.saturating_mul(11 * MIB).saturating_add(255 * MIB),
            ),
            (DISK, disk - self.threshold((DISK, "nodefs.available"), disk).unwrap_or(disk / 10), GIB),
        ];
        let mut all = with(&entry.resources, "pods", pods);
        for (name, total, usual) in amounts {
            let of = |field: &str| self.evaluate(name, &self.spec["kubelet"][field][name], entry, pods);
            let left = total
                .saturating_sub(of("kubeReserved").unwrap_or(usual))
                .saturating_sub(of("systemReserved").unwrap_or(0));
            all = with(&all, name, left);
        }
        if self.family == Family::Windows {
            all = with(&all, WINDOWS_ADDRESS, network(entry).1);
        }
        if self.spec["networkInterfaces"].is_array() {
            all = with(&all, EFA, self.own_efas(None));
        }
        all
    }
}

/// The functions that Karpenter adds to CEL.
fn functions() -> Option<Context<'static, 'static>> {
    let mut context = Context::default();
    context.add_function("max", cel::functions::max).ok()?;
    context.add_function("min", cel::functions::min).ok()?;
    Some(context)
}
