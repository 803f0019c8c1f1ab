//! The machine filter, and the scan that applies it slice by slice on the decision thread.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::{Disposition, MachineFilter};
use bigfleet_types::{CapacityType, Machine, MachineId, MachineState, Need, NeedKey};
use tonic::Status;

use super::gateway::Gateway;
use super::page::{self, Text, allows};
use crate::control::{MachineStanding, Scope};
use crate::workload_reports::Snapshot;

/// A [`MachineFilter`] that passed the checks.
#[derive(Debug)]
pub(super) struct Filter {
    pub(super) scope: Scope,
    instance_type: String,
    zone: String,
    provider: String,
    pool: String,
    capacity_types: Vec<CapacityType>,
    dispositions: Vec<Disposition>,
    text: Text,
    /// For the names of nodes.
    reports: Snapshot,
    labels: BTreeMap<String, String>,
    pub(super) serving: Option<NeedKey>,
    pub(super) fitting: Option<Arc<Need>>,
}

/// Collects the machines that match. It runs on the decision thread: it must be quick.
pub(super) trait Collector: Send + 'static {
    /// `billed` is what is paid for the machine, in nano-dollars an hour. `standing` is computed on its first call.
    fn collect<'a>(
        &mut self,
        machine: &Machine,
        billed: Option<i64>,
        standing: impl Fn() -> &'a MachineStanding,
    ) -> ControlFlow<()>;
}

impl Filter {
    /// Checks everything but `serving` and `fitting`, which the caller has to look up.
    pub(super) fn parse(filter: MachineFilter, reports: Snapshot) -> Result<Self, Status> {
        page::few("labels", filter.labels.len())?;
        let machine = (!filter.machine_id.is_empty()).then(|| MachineId::parse(&filter.machine_id));
        Ok(Self {
            scope: Scope {
                machine: machine.transpose().map_err(|error| page::invalid("machine_id", error))?,
                cluster: page::cluster(&filter.cluster_id)?,
                states: page::enums("states", &filter.states, MachineState::from_number)?,
            },
            instance_type: filter.instance_type,
            zone: filter.zone,
            provider: filter.provider,
            pool: filter.pool,
            capacity_types: page::enums("capacity_types", &filter.capacity_types, CapacityType::from_number)?,
            dispositions: page::enums("dispositions", &filter.dispositions, |n| {
                Disposition::try_from(n).ok()
            })?,
            text: Text::parse(&filter.text)?,
            reports,
            labels: filter.labels,
            serving: None,
            fitting: None,
        })
    }

    fn matches<'a>(&self, machine: &Machine, standing: impl Fn() -> &'a MachineStanding) -> bool {
        let equals = |wanted: &str, value: &str| wanted.is_empty() || wanted == value;
        let fits = |need: &Arc<Need>| {
            bigfleet_engine::matches(&need.profile, machine) && machine.capacity().covers(&need.min_unit)
        };
        let serves = |key: &NeedKey| standing().need.as_ref().is_some_and(|(served, _)| served == key);
        let host = machine.host.as_ref().map_or("", |host| &host.reference);
        let cluster = machine.cluster.as_ref().map_or("", |cluster| cluster.as_str());
        let texts =
            [machine.id.as_str(), host, cluster, &machine.instance_type, &machine.zone, &machine.last_error];
        let node_name = || {
            let report = self.reports.about(machine)?;
            report.node_names(report.node_number(machine.id.as_str())?).map(|(_, name)| name)
        };
        let pool = || machine.cluster.as_ref().and_then(|_| standing().pool.as_deref());
        equals(&self.instance_type, &machine.instance_type)
            && equals(&self.zone, &machine.zone)
            && (self.provider.is_empty() || self.provider == machine.provider())
            && allows(&self.capacity_types, &machine.capacity_type)
            && self.labels.iter().all(|(key, value)| machine.attribute(key) == Some(value))
            && (self.text.is_in(texts) || self.text.is_in(node_name()) || self.text.is_in(pool()))
            && (self.pool.is_empty() || pool() == Some(&self.pool))
            && self.fitting.as_ref().is_none_or(fits)
            && (self.dispositions.is_empty() || self.dispositions.contains(&standing().disposition))
            && self.serving.as_ref().is_none_or(serves)
    }

    /// Passes the matching machines after `after` to `collector`, by id, until it stops. Cycles run between
    /// slices.
    pub(super) async fn scan<C: Collector>(
        self,
        gateway: &Gateway,
        mut after: String,
        mut collector: C,
    ) -> Result<C, Status> {
        let filter = Arc::new(self);
        loop {
            let filter = filter.clone();
            let slice = gateway.ask(move |core, now| {
                let next = core.scan_machines(now, &filter.scope, &after, |scanned| {
                    let standing = LazyCell::new(|| scanned.standing());
                    match filter.matches(scanned.machine(), || &*standing) {
                        true => collector.collect(scanned.machine(), scanned.billed(), || &*standing),
                        false => ControlFlow::Continue(()),
                    }
                });
                (collector, next)
            });
            match slice.await? {
                (collected, None) => return Ok(collected),
                (collected, Some(next)) => (collector, after) = (collected, next),
            }
        }
    }
}
