//! Describes what a pending pod waits for. The operator's message has the details.

use bigfleet_proto::v1alpha1::PendingState;

/// What to do about Pending pods that nothing reports as demand.
pub const REPORT_PODS: &str = "run the cluster's operator with --pod-demand, or run the pod controller";

/// The state's stable name, such as `no-machine`.
#[must_use]
pub fn name(state: PendingState) -> String {
    match state {
        PendingState::Unspecified => "undecided".to_owned(),
        known => crate::names::of_enum(known.as_str_name(), "PENDING_STATE_"),
    }
}

/// The state in a few words.
#[must_use]
pub fn summary(state: PendingState) -> &'static str {
    match state {
        PendingState::Unspecified => "no machine is chosen yet",
        PendingState::Scheduler => "waiting for the scheduler",
        PendingState::MachineComing => "a machine is coming",
        PendingState::MachineDelayed => "the chosen machine is delayed",
        PendingState::NoMachine => "no machine is available",
        PendingState::CannotHelp => "a new machine would not help",
        PendingState::Unreported => "not reported to BigFleet",
    }
}

/// Whether a workload of this kind is reserved room. Its bound pods are then those with room, and none of them exists.
#[must_use]
pub fn is_reservation(kind: &str) -> bool {
    matches!(kind, "CapacityBuffer" | "ProvisioningRequest")
}

/// The next step for the user of a workload of this kind.
#[must_use]
pub fn remedy(kind: &str, state: PendingState) -> &'static str {
    match state {
        PendingState::MachineComing if is_reservation(kind) => "wait for the nodes to join",
        PendingState::CannotHelp if is_reservation(kind) => {
            "remove the cause in the cluster; see the object's conditions and Events"
        }
        PendingState::Unspecified => "ask again in a few seconds; if this lasts, run `bigfleet ctl doctor`",
        PendingState::Scheduler => {
            "wait; if this lasts, see the scheduler's Events with `kubectl describe pod`"
        }
        PendingState::MachineComing => "wait for the node to join; the scheduler then places the pod",
        PendingState::MachineDelayed => {
            "remove the cause of the delay; if it is not in the cluster, `bigfleet ctl doctor` checks the shard and the provider"
        }
        PendingState::NoMachine => {
            "follow the advice in the cause; `bigfleet ctl pools` shows the limits, and `bigfleet ctl explain --cluster` \
             who holds the machines that fit"
        }
        PendingState::CannotHelp => "remove the cause in the cluster; see `kubectl describe pod`",
        PendingState::Unreported => REPORT_PODS,
    }
}
