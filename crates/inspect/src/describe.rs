//! Formats Needs, and the reasons why they are unmet, for users.

use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::{MatchingSupply, NeedStatus, NeedView, NodeSelectorRequirement, UnmetReason};

pub use crate::amounts::vector;

const INSTANCE_TYPE: &str = "node.kubernetes.io/instance-type";

const HEADROOM: &str = "it is headroom for a CapacityBuffer, and is served after all pods";

/// Formats one requirement, such as `zone in [a,b]`.
#[must_use]
pub fn requirement(r: &NodeSelectorRequirement) -> String {
    let values = r.values.join(",");
    match r.operator() {
        Operator::In => format!("{} in [{values}]", r.key),
        Operator::NotIn => format!("{} not in [{values}]", r.key),
        Operator::Exists => format!("{} present", r.key),
        Operator::DoesNotExist => format!("{} absent", r.key),
        Operator::Same => format!("same {}", r.key),
        Operator::Unspecified => format!("{}?", r.key),
    }
}

/// Formats a Need's node requirements and topology spread on one line.
#[must_use]
pub fn requirements(view: &NeedView) -> String {
    let need = view.need.clone().unwrap_or_default();
    // The operator adds this one to pods that ask for no type. Every machine meets it.
    let is_implied = |r: &NodeSelectorRequirement| r.operator() == Operator::Exists && r.key == INSTANCE_TYPE;
    let terms = need.requirements.iter().filter(|r| !is_implied(r)).map(requirement);
    let spread =
        need.spread.iter().map(|term| format!("spread over {} (skew {})", term.topology_key, term.max_skew));
    terms.chain(spread).collect::<Vec<_>>().join("; ")
}

/// Explains why a Need has no machine, or why its chosen machines are not coming. Returns an empty string if
/// there is no problem.
#[must_use]
pub fn explain(view: &NeedView) -> String {
    let mut problems = crate::units::problems(view);
    if view.need.as_ref().is_some_and(|need| need.headroom) {
        return [vec![HEADROOM.to_owned()], problems].concat().join("; ");
    }
    if !problems.is_empty() {
        let is_said = problems.iter().any(|problem| problem.ends_with(&view.note));
        problems.extend((!is_said).then(|| view.note.clone()));
        return problems.join("; ");
    }
    if view.satisfied && view.note.is_empty() {
        return String::new();
    }
    if view.satisfied {
        return format!("its machines are chosen but not coming: {}", view.note);
    }
    if crate::policy::holding_rule(view).is_some()
        || (view.unmet_reason() == UnmetReason::Unspecified && !view.note.is_empty())
    {
        return view.note.clone();
    }
    let also = if view.note.is_empty() { String::new() } else { format!("; {}", view.note) };
    format!("{}{also}", unmet(view))
}

/// Describes why a Need has this status. `explanation` is the result of [`explain`].
#[must_use]
pub fn cause(status: NeedStatus, explanation: &str) -> &str {
    match status {
        NeedStatus::Coming => "its machines are being created or are joining",
        NeedStatus::Pending => "it has its machines; its pods wait for the scheduler",
        NeedStatus::Satisfied => "it has all the machines that it asks for",
        NeedStatus::Replacement if explanation.starts_with(HEADROOM) => explanation,
        NeedStatus::Replacement => "its pods run; the cluster asks for a machine to replace their node",
        _ => explanation,
    }
}

/// Whether the Need has claimed every matching machine. The engine reports it as starved in that case too,
/// although no other Need is ahead of it.
pub(crate) fn holds_all_supply(view: &NeedView) -> bool {
    let claimed = view.claimed_machine_count;
    let is_all = |supply: MatchingSupply| {
        !supply.capped && claimed == supply.idle + supply.configured + supply.speculative
    };
    claimed > 0 && view.matching_supply.is_some_and(is_all)
}

fn unmet(view: &NeedView) -> String {
    let supply = view.matching_supply.unwrap_or_default();
    let more = if supply.capped { " (or more)" } else { "" };
    let counts = format!(
        "of the machines that fit, {} are idle, {} are in use and {} can be bought{more}",
        supply.idle, supply.configured, supply.speculative
    );
    match view.unmet_reason() {
        UnmetReason::NoMatchingSupply => "no machine of this shard could serve it".to_owned(),
        UnmetReason::PriorityStarved if holds_all_supply(view) => {
            "it has every machine that fits, and the provider offers no more".to_owned()
        }
        UnmetReason::PriorityStarved => format!("other pods go first: {counts}"),
        UnmetReason::TopologyUnsatisfiable => {
            format!("no single zone, rack or other domain can hold all of its pods: {counts}")
        }
        UnmetReason::PreemptionExhausted => {
            format!("preempting all that may be preempted is not enough: {counts}")
        }
        UnmetReason::Unspecified => "the shard gives no reason".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(satisfied: bool, reason: UnmetReason, note: &str) -> NeedView {
        NeedView { satisfied, unmet_reason: reason.into(), note: note.into(), ..NeedView::default() }
    }

    #[test]
    fn a_need_that_holds_all_matching_machines_is_not_told_that_others_go_first() {
        let matching_supply = Some(MatchingSupply { configured: 2, ..MatchingSupply::default() });
        let starved = |claimed_machine_count| {
            explain(&NeedView {
                claimed_machine_count,
                matching_supply,
                ..view(false, UnmetReason::PriorityStarved, "")
            })
        };
        assert!(starved(1).starts_with("other pods go first"));
        assert!(starved(2).starts_with("it has every machine that fits"));
    }

    #[test]
    fn a_requirement_that_no_pod_asked_for_is_not_shown() {
        let exists = |key: &str| NodeSelectorRequirement {
            key: key.into(),
            operator: Operator::Exists.into(),
            values: Vec::new(),
        };
        let mut view = NeedView::default();
        view.need.get_or_insert_default().requirements = vec![exists(INSTANCE_TYPE), exists("gpu")];
        assert_eq!(requirements(&view), "gpu present");
    }

    #[test]
    fn a_rule_of_the_policy_replaces_the_reasons_that_follow_from_it() {
        use bigfleet_proto::v1alpha1::UnitVerdict;
        use bigfleet_proto::v1alpha1::unit_verdict::Reason;
        const RULE: &str = "the fleet policy limits this cluster to 2 machines";
        let mut view = view(false, UnmetReason::PriorityStarved, RULE);
        view.set_note_kind(bigfleet_proto::v1alpha1::NoteKind::ClusterLimit);
        assert_eq!(explain(&view), RULE);
        let verdict =
            |reason: Reason| UnitVerdict { unserved: 1, reason: reason.into(), ..Default::default() };
        view.unit_verdicts = vec![verdict(Reason::OutOfCapacity), verdict(Reason::TooLarge)];
        let too_large = "no matching machine offers the requested resources";
        assert_eq!(explain(&view), format!("1 x no requests: {RULE}; 1 x no requests: {too_large}"));
    }

    #[test]
    fn machines_that_are_decided_and_not_coming_are_explained() {
        let none = UnmetReason::Unspecified;
        assert_eq!(explain(&view(true, none, "")), "");
        assert_eq!(explain(&view(true, none, "paused")), "its machines are chosen but not coming: paused");
        assert_eq!(explain(&view(false, none, "the operator refuses")), "the operator refuses");
        let both = explain(&view(false, UnmetReason::NoMatchingSupply, "paused"));
        assert_eq!(both, "no machine of this shard could serve it; paused");
    }
}
