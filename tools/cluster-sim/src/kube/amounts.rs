//! Resource arithmetic, in thousandths of a unit.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Container, Pod};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

/// Thousandths of a core, byte, pod or device.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Amounts {
    pub(crate) cpu: i64,
    pub(crate) memory: i64,
    pods: i64,
    other: BTreeMap<String, i64>,
}

/// A quantity in thousandths; 0 if it is malformed, which an API server would have refused.
pub(crate) fn milli(text: &str) -> i64 {
    let nano = bigfleet_types::Quantity::parse(text).map_or(0, bigfleet_types::Quantity::nano);
    i64::try_from(nano / 1_000_000).unwrap_or(i64::MAX)
}

impl Amounts {
    pub(crate) fn of(quantities: Option<&BTreeMap<String, Quantity>>) -> Self {
        let mut amounts = Self::default();
        for (name, quantity) in quantities.into_iter().flatten() {
            let slot = match name.as_str() {
                "cpu" => &mut amounts.cpu,
                "memory" => &mut amounts.memory,
                "pods" => &mut amounts.pods,
                _ => amounts.other.entry(name.clone()).or_default(),
            };
            *slot = milli(&quantity.0);
        }
        amounts
    }

    /// The resources that the scheduler reserves for a pod, including one pod slot.
    pub(crate) fn requested_by(pod: &Pod) -> Self {
        let Some(spec) = &pod.spec else { return Self::default() };
        let requests = |container: &Container| {
            Self::of(container.resources.as_ref().and_then(|all| all.requests.as_ref()))
        };
        let statuses = pod.status.as_ref().and_then(|status| status.container_statuses.as_deref());
        let mut total = Self::default();
        for container in &spec.containers {
            let mut amounts = requests(container);
            // During an in-place resize the larger of the desired and the actual request counts.
            let status = statuses.into_iter().flatten().find(|status| status.name == container.name);
            let actual = status.and_then(|status| status.resources.as_ref()?.requests.as_ref());
            amounts.combine(&Self::of(actual), i64::max);
            total.add(&amounts);
        }
        let (mut sidecars, mut peak) = (Self::default(), Self::default());
        for container in spec.init_containers.iter().flatten() {
            let mut amounts = requests(container);
            if container.restart_policy.as_deref() == Some("Always") {
                sidecars.add(&amounts);
            } else {
                amounts.add(&sidecars);
                peak.combine(&amounts, i64::max);
            }
        }
        total.add(&sidecars);
        total.combine(&peak, i64::max);
        total.add(&Self::of(spec.overhead.as_ref()));
        total.pods = 1000;
        total
    }

    pub(crate) fn pod_slots(&self) -> i64 {
        self.pods / 1000
    }

    pub(crate) fn take(&mut self, milli_cpu: i64, pod_slots: i64) {
        (self.cpu, self.pods) = (self.cpu - milli_cpu, self.pods - 1000 * pod_slots);
    }

    /// The whole units of an extended resource.
    pub(crate) fn whole(&self, name: &str) -> i64 {
        self.other.get(name).map_or(0, |milli| milli / 1000)
    }

    pub(crate) fn add(&mut self, more: &Self) {
        self.combine(more, i64::saturating_add);
    }

    pub(crate) fn subtract(&mut self, less: &Self) {
        self.combine(less, i64::saturating_sub);
    }

    /// Whether `request` fits into these free amounts. A resource that is not requested may be overcommitted.
    pub(crate) fn holds(&self, request: &Self) -> bool {
        let enough = |free: i64, wanted: i64| wanted == 0 || wanted <= free;
        enough(self.cpu, request.cpu)
            && enough(self.memory, request.memory)
            && enough(self.pods, request.pods)
            && request.other.iter().all(|(name, wanted)| enough(*self.other.get(name).unwrap_or(&0), *wanted))
    }

    fn combine(&mut self, with: &Self, operation: fn(i64, i64) -> i64) {
        self.cpu = operation(self.cpu, with.cpu);
        self.memory = operation(self.memory, with.memory);
        self.pods = operation(self.pods, with.pods);
        for (name, amount) in &with.other {
            let slot = self.other.entry(name.clone()).or_default();
            *slot = operation(*slot, *amount);
        }
    }
}
