//! Exports the counters of the operator core and its session at each scrape.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bigfleet_net::metrics::gauge;
use bigfleet_operator::placement::{self, PoolStats};
use bigfleet_operator::service::Handle;
use bigfleet_types::Clock;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::Registry;

/// The running operator's handle, if there is one.
#[derive(Clone)]
pub(super) struct Running {
    handle: Arc<Mutex<Option<Handle>>>,
    leader: Gauge,
    clock: Arc<dyn Clock>,
}

impl fmt::Debug for Running {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Running").finish_non_exhaustive()
    }
}

impl Running {
    pub(super) fn register(registry: &mut Registry, clock: Arc<dyn Clock>) -> Self {
        let leader =
            gauge(registry, "bigfleet_operator_leader", "1 if this replica is the leader, otherwise 0");
        let running = Self { handle: Arc::default(), leader, clock };
        registry.register_collector(Box::new(running.clone()));
        running
    }

    pub(super) fn leads(&self, leads: bool) {
        self.leader.set(i64::from(leads));
    }

    pub(super) fn set(&self, handle: Handle) {
        *self.lock() = Some(handle);
    }

    pub(super) fn take(&self) -> Option<Handle> {
        self.lock().take()
    }

    fn lock(&self) -> MutexGuard<'_, Option<Handle>> {
        self.handle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Collector for Running {
    fn encode(&self, encoder: DescriptorEncoder) -> fmt::Result {
        let (counters, stats, placement) = match &*self.lock() {
            None => return Ok(()),
            Some(handle) => (handle.counters(), handle.session_stats(), handle.placement_stats()),
        };
        let mut out = Out(encoder);
        out.placement(&placement)?;
        out.gauge(
            "session_up",
            "1 if the operator has a session with the shard, otherwise 0",
            u64::from(stats.connected),
        )?;
        out.seconds(
            "session_age_seconds",
            "Age of the current session with the shard, in seconds",
            stats.age.as_secs_f64(),
        )?;
        let by = &stats.reconnects_by.into();
        out.family(
            "session_reconnects",
            "Sessions with the shard that were lost or could not be opened, by reason",
            "reason",
            by,
        )?;
        out.counter(
            "sessions_dropped",
            "Sessions that the operator closed because the shard stopped answering",
            counters.sessions_dropped,
        )?;
        out.counter(
            "outbox_dropped",
            "Messages to the shard that were dropped because the send queue was full",
            stats.outbox_dropped,
        )?;
        out.counter("rollup_sent", "Roll-ups sent to the shard", stats.rollups_sent)?;
        let refused = stats.rollups_refused.saturating_add(counters.rollups_too_large);
        out.counter(
            "rollup_too_large",
            "Roll-ups that were not sent because they exceeded a size limit",
            refused,
        )?;
        out.counter("rollup_rejected", "Roll-ups that the shard rejected", counters.rollups_rejected)?;
        out.gauge("rollup_bytes", "Encoded size of the last roll-up, in bytes", counters.rollup_bytes)?;
        out.gauge("rollup_needs", "Needs in the last roll-up", counters.rollup_needs)?;
        if counters.rollup_confirmed_unix_nanos > 0 {
            let confirmed = bigfleet_types::UnixNanos(counters.rollup_confirmed_unix_nanos);
            let age = self.clock.now().since(confirmed).as_secs_f64();
            out.seconds("rollup_age_seconds", "Seconds since the shard last acknowledged a roll-up", age)?;
        }
        let pending = counters.requests_pending;
        let phases = [("Pending", pending), ("Acknowledged", counters.requests.saturating_sub(pending))];
        out.gauges("crs", "CapacityRequests that count towards the demand, by phase", "phase", &phases)?;
        out.gauges("capacity_requests", "The same as bigfleet_operator_crs", "phase", &phases)?;
        let by = &counters.requests_skipped;
        out.family(
            "crs_skipped",
            "CapacityRequests that were excluded from the demand, by reason",
            "reason",
            by,
        )?;
        let shares: Vec<_> =
            counters.daemonset_overhead.iter().map(|(name, share)| (*name, *share)).collect();
        let help = "Percentage of the managed nodes' capacity that DaemonSets use and that is added to the \
             demand, by resource";
        out.gauges("daemonset_overhead_percent", help, "resource", &shares)?;
        out.gauge(
            "ack_queue_depth",
            "CapacityRequests waiting for their status to be set to Acknowledged",
            counters.ack_queue,
        )?;
        out.counter(
            "acknowledged",
            "CapacityRequests whose status was set to Acknowledged",
            counters.acknowledged,
        )?;
        out.counter(
            "amounts_saturated",
            "Resource amounts that were capped at the protocol's maximum",
            counters.amounts_saturated,
        )?;
        out.family(
            "bootstrap",
            "Bootstrap requests from the shard, by result",
            "result",
            &counters.bootstrap,
        )?;
        let by = &counters.reclaim_unresolved;
        out.family(
            "reclaim_unresolved",
            "Machines in reclaim instructions that were not drained, by reason",
            "reason",
            by,
        )?;
        out.gauge("drain_active", "Node drains in progress", counters.drains_active)?;
        out.family("drain_result", "Finished node drains, by result", "result", &counters.drain_results)?;
        out.family(
            "eviction",
            "Pod eviction requests, by the API server's response",
            "code",
            &counters.evictions,
        )?;
        let conflicts = counters.identity_conflicts;
        out.counter(
            "node_identity_conflicts",
            "Times that several nodes matched one machine, or several machines one node",
            conflicts,
        )?;
        let by = &counters.read_back_writes;
        out.family(
            "read_back_writes",
            "Writes of UpcomingNode and AvailableCapacity objects, by outcome",
            "outcome",
            by,
        )?;
        out.family(
            "frames_ignored",
            "Messages from the shard that were ignored, by reason",
            "reason",
            &counters.frames_ignored,
        )?;
        out.counter(
            "quantities_dropped",
            "Invalid resource quantities in messages from the shard that were ignored",
            counters.quantities_dropped,
        )
    }
}

struct Out<'a>(DescriptorEncoder<'a>);

impl Out<'_> {
    fn placement(&mut self, stats: &placement::Stats) -> fmt::Result {
        let pairs = |values: &BTreeMap<&'static str, u64>| Vec::from_iter(values.clone());
        let help = "1 if roll-ups list pending pods and report node usage, 0 if they contain only totals";
        self.gauge("placement_active", help, u64::from(stats.active))?;
        let help = "Unbound pods that count as demand, by state. No machine can help those that are blocked";
        self.gauges("pending_pods", help, "state", &pairs(&stats.pending_pods))?;
        let help =
            "Pending pods that nothing reports as demand: there is neither --pod-demand nor a pod controller";
        self.gauge("unreported_pods", help, stats.unreported_pods)?;
        self.gauges(
            "nodes",
            "The cluster's machines, by how their nodes are used",
            "use",
            &pairs(&stats.nodes),
        )?;
        let help = "1 if so many nodes are unready that replacing failed nodes is suspended, otherwise 0";
        self.gauge("mass_node_failure", help, u64::from(stats.mass_failure))?;
        let help = "Karpenter's NodePools that BigFleet has taken over, by who buys for them at present";
        self.gauges("node_pools", help, "buyer", &pairs(&stats.node_pools))?;
        let help = "Pods that were offered to Karpenter because BigFleet had no machine for them";
        self.counter("fallback_pods", help, stats.fallback_pods)?;
        self.replacements(stats)?;
        self.pools(&stats.pools)?;
        self.family(
            "reclaim_proposals",
            "The shard's proposals to remove a node, by result",
            "result",
            &stats.proposals,
        )
    }

    fn pools(&mut self, pools: &BTreeMap<String, PoolStats>) -> fmt::Result {
        let each = |value: fn(&PoolStats) -> f64| {
            pools.iter().map(move |(name, pool)| ([("pool", &**name)], value(pool)))
        };
        self.float_family(
            "pool_nodes",
            "A pool's machines that have joined",
            each(|pool| pool.nodes as f64),
        )?;
        let help = "A pool's nodes that no longer match its template";
        self.float_family("pool_drifted_nodes", help, each(|pool| pool.drifted_nodes as f64))?;
        let help = "What is paid for a pool's nodes in an hour, with their shares of commitments";
        self.float_family("pool_dollars_per_hour", help, each(|pool| pool.price.dollars()))?;
        let (mut usage, mut limits) = (BTreeMap::new(), BTreeMap::new());
        for (name, pool) in pools {
            let entry = |resource, amount| {
                ([("pool", &**name), ("resource", resource)], in_base_unit(resource, amount))
            };
            usage.extend(pool.resources.iter().map(|(resource, amount)| entry(resource.as_str(), amount)));
            usage.extend(pool.limits.iter().map(|one| entry(&one.name, one.used)));
            limits.extend(pool.limits.iter().map(|one| entry(&one.name, one.limit)));
        }
        let help =
            "What a pool's nodes count against its limits, in cores, bytes, nodes or list dollars an hour";
        self.float_family("pool_usage", help, usage.into_iter())?;
        self.float_family("pool_limit", "A pool's limits, in the units of its usage", limits.into_iter())?;
        let (name, help) = full(
            "pool_evictions",
            "Pods that anyone has evicted from a pool's nodes, without those of DaemonSets",
        );
        let mut metric = self.0.encode_descriptor(&name, &help, None, MetricType::Counter)?;
        pools.iter().try_for_each(|(name, pool)| {
            ConstCounter::new(pool.evictions).encode(metric.encode_family(&[("pool", &**name)])?)
        })
    }

    fn float_family<'l, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        mut series: impl Iterator<Item = ([(&'l str, &'l str); N], f64)>,
    ) -> fmt::Result {
        let (name, help) = full(name, help);
        let mut metric = self.0.encode_descriptor(&name, &help, None, MetricType::Gauge)?;
        series.try_for_each(|(labels, value)| ConstGauge::new(value).encode(metric.encode_family(&labels)?))
    }

    fn replacements(&mut self, stats: &placement::Stats) -> fmt::Result {
        let help = "Nodes that the operator began to empty, by reason";
        self.family("disruptions", help, "reason", &stats.disruptions)?;
        let help = "Steered nodes that were opened to all pods, by cause: bound or timeout";
        self.family("steered_nodes", help, "cause", &stats.steered_nodes)?;
        let help = "Times that the provider announced the interruption of every spot machine at once";
        self.counter("mass_interruptions", help, stats.mass_interruptions)?;
        let help = "1 if --disruption-file is invalid and an earlier version is in force, otherwise 0";
        self.gauge("disruption_file_invalid", help, u64::from(stats.disruption_file_invalid))?;
        // A series of zeros tells "no node is due" from "no data".
        let mut counts = stats.due_nodes.clone();
        for reason in placement::Stats::due_reasons() {
            counts.entry((reason, "none")).or_default();
        }
        let series = counts
            .into_iter()
            .map(|((reason, obstacle), count)| ([("reason", reason), ("obstacle", obstacle)], count));
        let help = "Nodes that are due for replacement, by reason and by what they wait for";
        self.gauge_family("due_nodes", help, series)
    }

    fn counter(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let metric = ConstCounter::new(value);
        let (name, help) = full(name, help);
        metric.encode(self.0.encode_descriptor(&name, &help, None, MetricType::Counter)?)
    }

    fn gauge(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let metric = ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX));
        let (name, help) = full(name, help);
        metric.encode(self.0.encode_descriptor(&name, &help, None, MetricType::Gauge)?)
    }

    fn gauges(
        &mut self,
        name: &str,
        help: &str,
        label: &'static str,
        values: &[(&'static str, u64)],
    ) -> fmt::Result {
        self.gauge_family(name, help, values.iter().map(|(value, number)| ([(label, *value)], *number)))
    }

    fn gauge_family<const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        series: impl Iterator<Item = ([(&'static str, &'static str); N], u64)>,
    ) -> fmt::Result {
        let (name, help) = full(name, help);
        let mut metric = self.0.encode_descriptor(&name, &help, None, MetricType::Gauge)?;
        for (labels, number) in series {
            let number = ConstGauge::new(i64::try_from(number).unwrap_or(i64::MAX));
            number.encode(metric.encode_family(&labels)?)?;
        }
        Ok(())
    }

    fn seconds(&mut self, name: &str, help: &str, value: f64) -> fmt::Result {
        let metric = ConstGauge::new(value);
        let (name, help) = full(name, help);
        metric.encode(self.0.encode_descriptor(&name, &help, None, MetricType::Gauge)?)
    }

    fn family(
        &mut self,
        name: &str,
        help: &str,
        label: &'static str,
        values: &BTreeMap<&'static str, u64>,
    ) -> fmt::Result {
        let (name, help) = full(name, help);
        let mut metric = self.0.encode_descriptor(&name, &help, None, MetricType::Counter)?;
        for (value, count) in values {
            let labels = [(label, *value)];
            ConstCounter::new(*count).encode(metric.encode_family(&labels)?)?;
        }
        Ok(())
    }
}

fn in_base_unit(resource: &str, amount: i64) -> f64 {
    match resource {
        "cpu" => amount as f64 / 1e3,
        bigfleet_types::pool::DOLLARS => amount as f64 / 1e9,
        _ => amount as f64,
    }
}

/// Adds the name prefix, and the full stop that the registry appends to help texts.
fn full(name: &str, help: &str) -> (String, String) {
    (format!("bigfleet_operator_{name}"), format!("{help}."))
}
