//! The properties of a cluster's machine that credit and preemption read. Very many machines share each
//! combination, so they are interned and stay in the CPU cache.

use bigfleet_types::placement::{NodeUsage, NodeUse};
use bigfleet_types::{Protections, StampedPenalty};

use crate::base::hash::KeyedMap;
use crate::base::index::{CapacityIx, ClassIx, MemberInfoIx};
use crate::model::class::Classes;
use crate::model::cost::{KeepKey, keep_key};
use crate::model::place::{Binding, Place};

/// The properties of a member besides its class and attribution.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct MemberInfo {
    pub(crate) capacity: CapacityIx,
    pub(crate) keep: KeepKey,
    /// Not bound yet.
    pub(crate) creating: bool,
    pub(crate) creditable: bool,
    /// `None` if the machine may not be preempted.
    pub(crate) preemptible: Option<Importance>,
    /// `None` if its cluster does not report it.
    pub(crate) node_use: Option<NodeUse>,
    /// As its cluster reports them.
    pub(crate) protections: Protections,
}

impl MemberInfo {
    /// Whether a plain row may credit the machine although it is attributed to another: no pod is known to
    /// run on it.
    pub(crate) fn is_vacant(&self) -> bool {
        matches!(self.node_use, None | Some(NodeUse::Empty))
    }
}

/// The priority and penalties of a bound machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Importance {
    pub(crate) priority: i32,
    pub(crate) interruption: StampedPenalty,
    pub(crate) reclamation: StampedPenalty,
    pub(crate) attributed: bool,
}

impl Importance {
    /// A node report takes precedence over the attribution.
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

/// The interned values. They are only appended; a rebuild drops the unused ones.
#[derive(Debug, Default)]
pub(super) struct MemberInfoTable {
    all: Vec<MemberInfo>,
    numbers: KeyedMap<MemberInfo, MemberInfoIx>,
}

impl MemberInfoTable {
    pub(super) fn get(&self, ix: MemberInfoIx) -> &MemberInfo {
        &self.all[ix.at()]
    }

    /// Interns the properties of a machine of a class in a place. `usage` counts only for a bound machine.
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
            protections: binding.and(usage).map_or(Protections::NONE, |usage| usage.protections),
        };
        *self.numbers.entry(info).or_insert_with(|| {
            self.all.push(info);
            MemberInfoIx::new(self.all.len() - 1)
        })
    }
}
