//! Offers due nodes, and first asks for a machine if their pods fit nowhere else.

use bigfleet_types::NanoDollars;

use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::relocation::Blocked;
use crate::placement::disruption::replacement_request::{Load, Purpose};

/// Per hour, in billionths of a dollar. The limit marks the row as a replacement, which never preempts.
const ANY_COST: i64 = 1_000_000 * 1_000_000_000;

pub(super) struct Renewal;

impl Method for Renewal {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.due.is_some() && candidate.blocked.is_none()
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        let Planner { context, builder, simulation, offers, replacement, .. } = planner;
        let awaits_machine =
            || Some(Blocked::Waiting("machine", "its new machine has not joined yet".to_owned()));
        let limit = replacement.limit().map(str::to_owned);
        for NodeCandidate { node, due, blocked } in candidates {
            if replacement.has_request(&node.name) && limit.is_none() {
                *blocked = awaits_machine();
                continue;
            }
            *blocked = offers.offer(simulation, *context, node).err();
            let (Some(Blocked::NoRoom(_)), Some(reason)) = (&*blocked, *due) else { continue };
            // Its last machine has not been judged yet.
            if offers.target_of(&node.name).is_some() {
                continue;
            }
            let load =
                Load::of(*context, vec![*node], Purpose::Due(reason), NanoDollars::from_nano(ANY_COST));
            if let Some(limit) = &limit {
                *blocked = Some(Blocked::Waiting("capacity", limit.clone()));
            } else if replacement.is_full() {
                *blocked = Some(Blocked::Waiting("budget", "32 other replacements are joining".to_owned()));
            } else if replacement.start(simulation, *builder, offers, &load) {
                *blocked = awaits_machine();
            }
        }
    }
}
