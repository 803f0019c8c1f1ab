//! The metrics of the shard: typed handles, which clones share.

mod cost;

use std::sync::atomic::AtomicU64;

use bigfleet_engine::ActionKind;
use bigfleet_net::metrics::{
    Buckets, Labels, OwnedLabels, counter, counters, gauge, gauges, histogram, histograms, register,
};
use bigfleet_proto::validate::machine::Violation;
use bigfleet_types::MachineState;
use bigfleet_types::placement::NodeUse;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use crate::cause::Cause;
pub(crate) use cost::CostMetrics;

/// A gauge of fractions.
pub type FloatGauge = Gauge<f64, AtomicU64>;
/// Counters with `N` fixed labels.
pub type Counters<const N: usize> = Family<Labels<N>, Counter>;
/// Gauges with `N` fixed labels.
pub type Gauges<const N: usize> = Family<Labels<N>, Gauge>;
/// Histograms with `N` fixed labels.
pub type Histograms<const N: usize> = Family<Labels<N>, Histogram, Buckets>;

/// The `cluster` label that all clusters beyond a limit share. It cannot be a cluster id, because it contains a
/// space.
pub(crate) const OTHER_CLUSTERS: &str = "other clusters";

/// The values of the `use` label.
pub(crate) const NODE_USES: [NodeUse; 5] =
    [NodeUse::Empty, NodeUse::Movable, NodeUse::Drained, NodeUse::Failed, NodeUse::Busy];
/// The values of the `reason` label of unserved pods.
pub(crate) const UNSERVED_REASONS: [&str; 4] =
    ["no_matching_machine", "too_large", "out_of_capacity", "no_domain"];

/// The outcomes that any action can have.
const OUTCOMES: [&str; 7] =
    ["success", "no_session", "transition_error", "blob_error", "configure_error", "ctx_canceled", "fenced"];
/// Those of a Reclaim that was proposed and did not lead to a Drain.
const PROPOSAL_OUTCOMES: [&str; 4] = ["refused", "unanswered", "called_off", "preempted"];
const VIOLATIONS: [Violation; 9] = [
    Violation::UnboundCluster,
    Violation::UnboundMetadata,
    Violation::FailedWithoutError,
    Violation::ConfiguringWithoutCluster,
    Violation::MalformedMetadata,
    Violation::LongError,
    Violation::DuplicateId,
    Violation::LongRevision,
    Violation::BadRemovedId,
];

macro_rules! metrics {
    ($($name:ident: $type:ty = $make:expr, $help:literal;)*) => {
        /// The handles. Names in the registry are `bigfleet_shard_` and the field's name.
        #[derive(Debug, Clone)]
        pub struct Metrics {
            $(#[doc = $help] pub $name: $type,)*
        }

        impl Metrics {
            /// Registers every metric.
            #[must_use]
            #[allow(clippy::redundant_closure_call, reason = "the table reads as a table")]
            pub fn register(registry: &mut Registry) -> Self {
                let registry = registry.sub_registry_with_prefix("bigfleet_shard");
                Self { $($name: ($make)(&mut *registry, stringify!($name), $help),)* }
            }
        }
    };
}

/// This gauge has two names.
fn inventory_age(r: &mut Registry, name: &str, help: &str) -> FloatGauge {
    let age = float(r, name, help);
    register(r, "reconcile_age_seconds", "The same as bigfleet_shard_inventory_age_seconds", age)
}

fn seconds_a(r: &mut Registry, name: &str, help: &str) -> Histogram {
    histogram(r, name, help, Buckets::A)
}

fn seconds_b(r: &mut Registry, name: &str, help: &str) -> Histogram {
    histogram(r, name, help, Buckets::B)
}

fn family_a<const N: usize>(r: &mut Registry, name: &str, help: &str) -> Histograms<N> {
    histograms(r, name, help, Buckets::A)
}

fn family_b<const N: usize>(r: &mut Registry, name: &str, help: &str) -> Histograms<N> {
    histograms(r, name, help, Buckets::B)
}

fn float(r: &mut Registry, name: &str, help: &str) -> FloatGauge {
    register(r, name, help, FloatGauge::default())
}

fn floats<const N: usize>(r: &mut Registry, name: &str, help: &str) -> Family<Labels<N>, FloatGauge> {
    register(r, name, help, Family::default())
}

fn float_owned<const N: usize>(
    r: &mut Registry,
    name: &str,
    help: &str,
) -> Family<OwnedLabels<N>, FloatGauge> {
    register(r, name, help, Family::default())
}

metrics! {
    cycle_duration_seconds: Histogram = seconds_a, "Duration of a cycle, including the Lists and Gets applied since the previous one";
    cycle_phase_duration_seconds: Histograms<1> = family_a, "Duration of each phase of a cycle; reconcile applies Lists and Gets, snapread updates the engine's indexes";
    provisioning_latency_seconds: Histogram = seconds_b, "Time from a Need becoming unmet to its first Configured machine";
    configure_phase_seconds: Histogram = seconds_b, "Time from the start of a Bootstrap to Configured, successes only";
    request_bootstrap_seconds: Histogram = seconds_b, "Round trip of a bootstrap request to the operator, successes only";
    drain_phase_seconds: Histogram = seconds_b, "Time from the start of a drain to Idle, successes only";
    actions: Counters<1> = counters, "Actions started; each ends in one outcome";
    action_execute_outcomes: Counters<2> = counters, "Outcomes of executed actions, by kind and outcome";
    actions_deferred: Counter = counter, "Actions deferred by --max-actions-per-cycle";
    actions_dropped: Counter = counter, "Actions lost to a full queue; the queue has no limit, so this stays 0";
    actions_deduped: Counter = counter, "Actions not started because the machine changed state or already has an operation in flight";
    action_queue_depth: Gauge = gauge, "Actions decided and not yet started";
    execute_inflight: Gauge = gauge, "Lifecycle calls outstanding at the provider; at most --execute-concurrency";
    reclaims_capped: Counter = counter, "Reclaims deferred by --reclaim-cap-fraction; 0 in a healthy fleet";
    actions_suppressed: Counters<1> = counters, "Actions not executed because actuation is paused, each counted once";
    actions_dryrun: Counters<1> = counters, "Actions not executed because this is a dry run, each counted once";
    actuation_paused: Gauge = gauge, "1 while actuation is paused";
    rollup_quarantined: Family<OwnedLabels<1>, Gauge> = gauges, "Consecutive roll-ups held because demand dropped sharply, by cluster";
    idle_releases: Counter = counter, "Idle machines whose Delete the provider accepted";
    machines_rejected: Counters<1> = counters, "Provider records rejected as invalid, by reason";
    rollups_rejected: Family<OwnedLabels<1>, Counter> = counters, "Roll-ups rejected as invalid, by cluster";
    inventory_machines: Gauges<3> = gauges, "Machines by state, capacity type and the interruption penalty that they were bound with";
    demand_machines: Gauges<1> = gauges, "Rows of demand by interruption penalty. Rows, not machines: the name is historical";
    demand_rows: Gauge = gauge, "Rows of demand";
    unmet_needs: Gauges<1> = gauges, "Unsatisfied Needs by reason";
    deficit: Family<OwnedLabels<1>, FloatGauge> = float_owned, "Sum of all shortfalls by resource, in cores, bytes or units";
    capacity_dollars_per_hour: Family<Labels<2>, FloatGauge> = floats, "Sum of the hourly list prices that the provider declares, without commitments, by state and capacity type";
    expected_interruption_dollars_per_hour: Family<Labels<1>, FloatGauge> = floats, "Sum over bound machines of interruption probability times interruption penalty; pinned machines are excluded";
    shortfalls: Gauge = gauge, "Needs with a deficit that nothing in this shard can meet";
    shortfalls_aged: Gauges<1> = gauges, "Shortfalls by age in cycle intervals";
    shortfalls_by_priority: Gauges<1> = gauges, "Shortfalls by class of priority";
    shortfall_oldest_seconds: FloatGauge = float, "Age of the oldest shortfall";
    active_sessions: Gauge = gauge, "Operators connected";
    session_lifecycle: Counters<1> = counters, "Sessions installed, replaced and removed";
    session_identity_rejected: Counter = counter, "Sessions whose certificate names another cluster; any is a security event";
    observed_transitions: Counters<3> = counters, "Machine state changes that the provider reported";
    failed_machines: Gauges<1> = gauges, "Failed machines by the state that they failed in";
    stuck_transitions: Gauges<1> = gauges, "Machines in a transition for longer than its --stuck-*-after limit";
    provider_contract_violations: Counters<1> = counters, "Violations of the provider contract that the shard tolerated, by kind";
    removals_quarantined: Gauge = gauge, "Machines missing from the List whose removal is held";
    unattributed_bound_machines: Gauge = gauge, "Bound machines without usable metadata about the Need that they were bound for";
    self_fenced: Gauge = gauge, "1 after calls on three machines in a row were fenced; no action is executed until a restart";
    provider_circuit_open: Gauge = gauge, "1 while the circuit breaker suspends lifecycle calls to the provider";
    provider_rpc_duration_seconds: Histograms<2> = family_b, "Duration of provider calls, by RPC and status code";
    inventory_age_seconds: FloatGauge = inventory_age, "Age of the last successful List, at the last cycle";
    cooled_down_machines: Gauge = gauge, "Machines in a cooldown after failed operations, plus offerings that are out of stock";
    reclaims_deferred_no_session: Counter = counter, "Reclaims deferred because the cluster's operator is not connected";
    endings_dropped: Counter = counter, "Records of ended bindings dropped at the per-cluster limit, possibly before the operator received them";
    over_advertised_shapes: Gauge = gauge, "Offerings whose hosts had less capacity than the provider advertised";
    unreported_clusters: Gauge = gauge, "Clusters that have machines and have not reported demand since the shard started";
    rollup_age_seconds: Family<OwnedLabels<1>, FloatGauge> = float_owned, "Age of the last accepted roll-up, at the last cycle";
    session_outbox_depth: Gauges<1> = gauges, "Frames that wait to be sent to operators, by lane";
    session_frames_coalesced: Counter = counter, "Frames replaced by a newer one before they were sent";
    decision_audits: Counter = counter, "Decisions compared with a full pass over the same state";
    decision_divergences: Counter = counter, "Decisions that differed from a full pass over the same state; any is a bug in BigFleet";
    decision_audits_failed: Counter = counter, "Decision audits that failed to produce a result";
    audit_records_lost: Counter = counter, "Audit records that could not be written";
    epoch: Gauge = gauge, "This process's fencing epoch";

    unserved_pods: Gauges<1> = gauges, "Pods for which no machine is coming, by reason";
    pending_pods: Gauge = gauge, "Pods that are not bound to a node, as operators report them";
    blocked_pods: Gauge = gauge, "Pending pods that no machine can help, as operators report them";
    reported_nodes: Gauges<1> = gauges, "Machines in the node reports in force, by use";
    report_entries_ignored: Counters<1> = counters, "Entries of node reports that were ignored, by reason";
    reclaim_proposals: Counters<1> = counters, "Reclaim proposals that ended, by result";
    reclaim_proposals_open: Gauge = gauge, "Reclaim proposals that wait for their operator";
    machines_awaiting_repair: Gauge = gauge, "Idle machines whose node failed; not used again until they are deleted or repaired";

    failure_breakers_open: Gauges<1> = gauges, "Open breakers for repeated failures, by operation";
    failed_hosts: Gauge = gauge, "Failed machines that hold a host, which may be billed";
    obstructed_needs: Gauges<1> = gauges, "Needs whose machines are delayed, by cause";
    lists: Counters<1> = counters, "Provider Lists applied, by kind (full or delta)";
    avoided_offerings: Gauge = gauge, "Offerings that are used last, because of an interruption, or because their Creates or those of similar ones have failed";
    policy_file_invalid: Gauge = gauge, "1 while the policy file cannot be used and its last valid content is in force";
    problem: Family<[(&'static str, String); 2], Gauge> = gauges, "1 for each problem that the health rules find, by kind and cluster";
    policy_unknown_clusters: Gauge = gauge, "Clusters that the policy file names and this shard has not seen";

    assignment_revision: Gauge = gauge, "Revision of the assignment on disk";
    assignment_write_errors: Counter = counter, "Failed writes of the assignments file";
    domains: Gauge = gauge, "Topology domains that the shard owns";
    lent_machines: Gauge = gauge, "Machines lent to other shards";
    borrowed_machines: Gauge = gauge, "Machines borrowed from other shards";
    quota_limit: Family<OwnedLabels<2>, Gauge> = gauges, "Elastic machines that the shard may hold, by provider and region";
    quota_used: Family<OwnedLabels<2>, Gauge> = gauges, "Elastic machines that count against the quota";
    stale_coordinator_answers: Counter = counter, "Answers ignored because they came from an outdated coordinator leader";
    recovering: Gauge = gauge, "1 while a shard that started without stored assignments waits for the coordinator";
    superseded: Gauge = gauge, "1 while the coordinator takes another process for this shard, which then executes no action";
    refused_clusters: Gauge = gauge, "Clusters whose sessions were refused in the last two minutes because they are another shard's";

    provider_up: Family<OwnedLabels<1>, Gauge> = gauges, "With named providers: 1 while a provider is in normal use";
    provider_calls: Family<OwnedLabels<1>, Gauge> = gauges, "With named providers: outstanding lifecycle calls";
    provider_machines: Family<OwnedLabels<2>, Gauge> = gauges, "With named providers: machines by provider and state";
    provider_dollars_per_hour: Family<OwnedLabels<1>, FloatGauge> = float_owned, "With named providers: the list price of a provider's billed machines";
}

impl Metrics {
    /// Creates the counters with known label values, so that they are exported as 0 before their first event.
    pub(crate) fn begin_at_zero(&self) {
        for kind in ActionKind::ALL.map(ActionKind::name) {
            for counters in [&self.actions, &self.actions_suppressed, &self.actions_dryrun] {
                drop(counters.get_or_create(&[("kind", kind)]));
            }
            let of_proposals = PROPOSAL_OUTCOMES.into_iter().filter(|_| kind == ActionKind::Reclaim.name());
            for outcome in OUTCOMES.into_iter().chain(of_proposals) {
                drop(self.action_execute_outcomes.get_or_create(&[("kind", kind), ("outcome", outcome)]));
            }
        }
        for kind in VIOLATIONS {
            drop(self.provider_contract_violations.get_or_create(&[("kind", kind.label())]));
        }
        let states = || (1..).map_while(MachineState::from_number);
        for from in states() {
            for to in states().filter(|to| *to != from || from.is_bound()) {
                let labels = [("from", from.name()), ("to", to.name()), ("class", from.observe(to).name())];
                drop(self.observed_transitions.get_or_create(&labels));
            }
            if from.is_transitional() {
                drop(self.stuck_transitions.get_or_create(&[("state", from.name())]));
            }
            let cause = if from == MachineState::Failed { "unknown" } else { from.name() };
            drop(self.failed_machines.get_or_create(&[("cause", cause)]));
        }
        for reason in ["price", "interruption_probability", "structural"] {
            drop(self.machines_rejected.get_or_create(&[("reason", reason)]));
        }
        for reason in UNSERVED_REASONS {
            drop(self.unserved_pods.get_or_create(&[("reason", reason)]));
        }
        for node_use in NODE_USES {
            drop(self.reported_nodes.get_or_create(&[("use", node_use.name())]));
        }
        for reason in ["other_cluster", "not_bound", "earlier_binding"] {
            drop(self.report_entries_ignored.get_or_create(&[("reason", reason)]));
        }
        for result in ["drained", "refused", "unanswered", "called_off", "preempted"] {
            drop(self.reclaim_proposals.get_or_create(&[("result", result)]));
        }
        for operation in ["create", "join", "drain"] {
            drop(self.failure_breakers_open.get_or_create(&[("operation", operation)]));
        }
        for cause in Cause::ALL {
            drop(self.obstructed_needs.get_or_create(&[("cause", cause.label())]));
        }
        for kind in ["full", "delta"] {
            drop(self.lists.get_or_create(&[("kind", kind)]));
        }
        for event in ["installed", "replaced", "removed"] {
            drop(self.session_lifecycle.get_or_create(&[("event", event)]));
        }
    }
}
