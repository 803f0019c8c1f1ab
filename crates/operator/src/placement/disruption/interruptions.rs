//! Drains machines that their provider is about to take back. Nothing protects their pods, and no budget applies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use super::command::Command;
use super::context::DisruptionContext;
use crate::node_annotations::interruption_deadline;
use crate::objects::Node;
use crate::placement::model::cluster::ByNode;

const GRACE: Duration = Duration::from_secs(120);
/// A machine that still runs this long after its deadline is uncordoned and used again.
const FALSE_ALARM_AFTER: Duration = Duration::from_secs(60);
/// Fewer machines are often interrupted together.
const MASS: usize = 3;

/// Whether a node is cordoned for an interruption.
pub(crate) fn is_interrupted(now: UnixNanos, node: &Node) -> bool {
    interruption_deadline(node).is_some_and(|deadline| now <= deadline.after(FALSE_ALARM_AFTER))
}

#[derive(Debug)]
struct Notice {
    deadline: UnixNanos,
    is_draining: bool,
}

#[derive(Debug, Default)]
pub(super) struct Interruptions {
    notices: BTreeMap<MachineId, Notice>,
    /// The deadlines in node annotations, by which a drain is resumed after a restart.
    annotated: ByNode<UnixNanos>,
    is_mass: bool,
    /// How many machines were announced, and how often all were at once.
    pub(super) counts: (u64, u64),
}

impl Interruptions {
    pub(super) fn observe(&mut self, name: &Arc<str>, node: &Node) {
        self.annotated.extend(interruption_deadline(node).map(|deadline| (name.clone(), deadline)));
    }

    /// Returns the drains to start, given the machines that were `announced` since the last call.
    pub(super) fn update(&mut self, context: DisruptionContext<'_>, announced: &[MachineId]) -> Vec<Command> {
        let DisruptionContext { now, machines, .. } = context;
        // A notice ends with its binding, because the machine may return with another host.
        self.notices.retain(|id, notice| now < notice.deadline && machines.all.contains_key(id));
        self.is_mass &= !self.notices.is_empty();
        let is_heeded = |id: &&MachineId| {
            context
                .pools
                .policy(machines.all.get(*id).and_then(|machine| machine.pool.as_deref()))
                .interruption
        };
        let announced = Vec::from_iter(announced.iter().filter(is_heeded));
        let resumed = std::mem::take(&mut self.annotated).into_iter().filter(|(_, deadline)| now < *deadline);
        let resumed = resumed.filter_map(|(node, deadline)| Some((machines.of_node(&node)?.0, deadline)));
        for (id, deadline) in resumed.chain(announced.iter().map(|id| (*id, now.after(GRACE)))) {
            self.notices.entry(id.clone()).or_insert(Notice { deadline, is_draining: false });
        }
        self.counts.0 += announced.len() as u64;
        let spot = || machines.all.iter().filter(|(_, machine)| machine.is_spot() && machine.was_used);
        if !announced.is_empty()
            && !self.is_mass
            && self.notices.len() >= MASS
            && spot().next().is_some()
            && spot().all(|(id, _)| self.notices.contains_key(id))
        {
            (self.is_mass, self.counts.1) = (true, self.counts.1 + 1);
            tracing::error!(
                machines = self.notices.len(),
                "the provider has announced the interruption of every spot machine; if that is a fault, set \
                 `interruption: false` in --disruption-file"
            );
        }
        let mut commands = Vec::new();
        for (id, notice) in self.notices.iter_mut().filter(|(_, notice)| !notice.is_draining) {
            let machine = machines.all.get(id).filter(|machine| machine.binding.may_be_proposed());
            if let Some(node) = machine.and_then(|machine| machine.node.clone()) {
                notice.is_draining = true;
                commands.push(Command::Interrupt { node, machine: id.clone(), deadline: notice.deadline });
            }
        }
        commands
    }
}
