//! The terms on which a cluster has a machine. Most machines share theirs with very many others, so they are always at hand.

use bigfleet_types::StampedPenalty;
use bigfleet_types::placement::{NodeUsage, NodeUse};

use crate::base::hash::KeyedMap;
use crate::base::index::{CapacityIx, ClassIx, MemberInfoIx};
use crate::model::class::Classes;
use crate::model::cost::{KeepKey, keep_key};
use crate::model::place::{Binding, Place};

/// What credit asks of a machine besides its class and stamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct MemberInfo {
    pub(crate) capacity: CapacityIx,
    pub(crate) keep: KeepKey,
    /// Not bound yet.
    pub(crate) creating: bool,
    pub(crate) creditable: bool,
    /// `None`: the machine may not be preempted.
    pub(crate) preemptible: Option<Importance>,
    /// `None`: its cluster does not report it.
    pub(crate) node_use: Option<NodeUse>,
}

impl MemberInfo {
    /// Whether a plain row may credit the machine although it bears another stamp: no pod is known to run on it.
    pub(crate) fn is_vacant(&self) -> bool {
        matches!(self.node_use, None | Some(NodeUse::Empty))
    }
}

/// What preemption asks of a machine's [`Binding`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Importance {
    pub(crate) priority: i32,
    pub(crate) interruption: StampedPenalty,
    pub(crate) reclamation: StampedPenalty,
    pub(crate) attributed: bool,
}

impl Importance {
    /// A report replaces the stamps.
    pub(crate) fn of(binding: Binding, usage: Option<NodeUsage>) -> Self {
        let Some(usage) = usage else {
            let Binding { priority, interruption, reclamation, attributed, .. } = binding;
            return Self { priority, interruption, reclamation, attributed };
        };
        let has_no_pods = matches!(usage.node_use, NodeUse::Empty | NodeUse::Drained);
        let NodeUsage { priority, interruption, reclamation, .. } =
            if has_no_pods { NodeUsage::new(usage.node_use) } else { usage };
        Self {
            priority,
            interruption: interruption.into(),
            reclamation: reclamation.into(),
            attributed: true,
        }
    }
}

/// All terms. They are only ever added; a fresh start drops those that nobody has.
#[derive(Debug, Default)]
pub(super) struct MemberInfoTable {
    all: Vec<MemberInfo>,
    numbers: KeyedMap<MemberInfo, MemberInfoIx>,
}

impl MemberInfoTable {
    pub(super) fn get(&self, ix: MemberInfoIx) -> &MemberInfo {
        &self.all[ix.at()]
    }

    /// Those of a machine of a class in a place. `usage` counts only for a bound machine.
    pub(super) fn number(
        &mut self,
        place: Place,
        usage: Option<NodeUsage>,
        class: ClassIx,
        classes: &Classes,
    ) -> MemberInfoIx {
        let (class, binding) = (classes.get(class), place.binding());
        let node_use = binding.and(usage).map(|usage| usage.node_use);
        let info = MemberInfo {
            capacity: class.capacity,
            keep: keep_key(place, node_use, class.price),
            creating: binding.is_none(),
            creditable: place.is_creditable()
                && !matches!(node_use, Some(NodeUse::Drained | NodeUse::Failed)),
            preemptible: binding
                .filter(|binding| binding.preemptible && node_use != Some(NodeUse::Failed))
                .map(|binding| Importance::of(binding, usage)),
            node_use,
        };
        *self.numbers.entry(info).or_insert_with(|| {
            self.all.push(info);
            MemberInfoIx::new(self.all.len() - 1)
        })
    }
}
