//! Formats the pod sizes of a Need, and the reasons why some pods get no machine.

use bigfleet_proto::v1alpha1::unit_verdict::Reason;
use bigfleet_proto::v1alpha1::{CapacityNeed, NeedView, Unit, UnitVerdict};

use crate::amounts::vector;

/// Formats a Need's requests: its units (`3 x cpu 5`), or its largest pod if it has no units.
#[must_use]
pub fn shape(need: &CapacityNeed) -> String {
    if need.units.is_empty() {
        let pod = if need.min_unit.is_empty() { &need.aggregate_resources } else { &need.min_unit };
        return vector(pod);
    }
    need.units.iter().map(|unit| pods(unit.count, unit)).collect::<Vec<_>>().join("; ")
}

fn pods(count: i64, unit: &Unit) -> String {
    let requests = if unit.resources.is_empty() { "no requests".to_owned() } else { vector(&unit.resources) };
    match unit.max_per_machine {
        0 => format!("{count} x {requests}"),
        most => format!("{count} x {requests} (at most {most} per machine)"),
    }
}

/// Whether the Need asks for a cheaper machine for pods that already run.
#[must_use]
pub fn is_replacement(view: &NeedView) -> bool {
    view.need.as_ref().is_some_and(|need| need.max_effective_cost.is_some())
}

/// Returns one sentence for each unit with unserved pods, and one for pods that no machine can help.
pub(crate) fn problems(view: &NeedView) -> Vec<String> {
    let unserved = view.unit_verdicts.iter().filter(|verdict| verdict.unserved > 0);
    let unserved = unserved.map(|verdict| {
        let pods = pods(verdict.unserved, &verdict.unit.clone().unwrap_or_default());
        format!("{pods}: {}", reason(view, verdict))
    });
    let blocked = view.need.iter().filter(|need| need.blocked_pods > 0).map(|need| {
        let plural = if need.blocked_pods == 1 { "" } else { "s" };
        let reason = if need.blocked_reason.is_empty() {
            "the operator gives no reason"
        } else {
            &need.blocked_reason
        };
        format!("no machine can help {} pod{plural}: {reason}", need.blocked_pods)
    });
    unserved.chain(blocked).collect()
}

/// Explains why some pods of a unit of `view` get no machine; empty if all are served. The verdict for machines that the fleet policy withholds is "out of
/// capacity", so the policy's rule replaces that.
#[must_use]
pub fn reason(view: &NeedView, verdict: &UnitVerdict) -> String {
    let may_be_withheld = matches!(verdict.reason(), Reason::OutOfCapacity | Reason::Unspecified);
    let rule = crate::policy::holding_rule(view).filter(|_| verdict.unserved > 0 && may_be_withheld);
    let is_atomic =
        view.need.as_ref().is_some_and(|need| need.atomic) && verdict.reason() == Reason::OutOfCapacity;
    let rule = rule.or(is_atomic.then_some(
        "too few machines are available for its whole ProvisioningRequest or gang, so it gets none",
    ));
    rule.map_or_else(|| verdict_text(verdict), str::to_owned)
}

fn verdict_text(verdict: &UnitVerdict) -> String {
    match verdict.reason() {
        _ if verdict.unserved == 0 => "",
        Reason::NoMatchingMachine => "no machine matches the pods' node selector and affinity",
        Reason::TooLarge if !verdict.largest.is_empty() => {
            return format!(
                "too large for every matching machine, which offer at most {}",
                vector(&verdict.largest)
            );
        }
        Reason::TooLarge => "no matching machine offers the requested resources",
        Reason::OutOfCapacity => "every machine that would fit is in use and cannot be preempted",
        Reason::NoDomain => "no single zone, rack or other domain holds all pods of the group",
        Reason::TooExpensive => "no available machine is cheap enough",
        Reason::Unspecified => "the shard gives no reason",
    }
    .to_owned()
}
