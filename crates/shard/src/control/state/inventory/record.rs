//! The shard's record of one machine.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bigfleet_engine::fleet_policy::{Usage, is_elastic};
use bigfleet_engine::{Handle, Purpose};
use bigfleet_types::{CapacityType, ClusterId, Machine, MachineState, NeedKey, Resources, UnixNanos, keys};

use crate::control::state::inventory::host::Host;
use crate::control::state::inventory::operation::InFlight;

/// The provider's record of a machine and the shard's own data. It is kept small because a shard holds up to
/// 500,000.
#[derive(Debug, Clone)]
pub(crate) struct Record {
    pub(crate) machine: Arc<Machine>,
    /// The engine's handle, once the engine has the machine.
    pub(crate) handle: Option<Handle>,
    /// The level of avoidance that the engine has.
    pub(crate) avoidance: u8,
    /// Whether the engine's copy has a mark for its disk.
    pub(crate) has_disk_mark: bool,
    pub(crate) state_since: UnixNanos,
    /// The inventory generation of its last change.
    pub(crate) changed: u64,
    /// The inventory generation of its insertion.
    pub(crate) inserted: u64,
    /// When its last operation ended; the minimum time if none has.
    pub(crate) settled: UnixNanos,
    /// The advertised capacity, from Create or insertion until Configured. Empty at other times.
    pub(crate) advertised: Resources,
    pub(crate) in_flight: Option<Box<InFlight>>,
    /// Whether it is Idle after a Create, or was Idle when the shard first saw it.
    may_be_booting: bool,
    pub(crate) host: Host,
    /// `None` while every field has its default.
    extra: Option<Box<Extra>>,
}

/// The part of a [`Record`] that few machines have.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Extra {
    /// Creating machines: for which Need.
    pub(crate) created_for: Option<NeedKey>,
    /// Creating machines: the provider is not known to have accepted the Create.
    pub(crate) unaccepted: bool,
    /// Idle machines: the cluster that it was created for.
    pub(crate) meant_for: Option<ClusterId>,
    /// Idle single-use machines: the Need that it was created or preempted for. No other may take it.
    pub(crate) reserved_for: Option<NeedKey>,
    /// Creating, or Idle since: it was bought for pending pods, which need it within seconds or not at all.
    pub(crate) is_for_pods: bool,
    /// Draining machines, and those that are deleted for their disk: why.
    pub(crate) purpose: Purpose,
    /// Failed machines: the previous state.
    pub(crate) failed_from: Option<MachineState>,
    /// Operations that failed in a row.
    pub(crate) failures_in_a_row: u32,
    /// Withheld until then.
    pub(crate) cooldown_until: Option<UnixNanos>,
    /// In one transition for longer than its limit.
    pub(crate) stuck: bool,
    /// Stuck for so long, or at a provider that is down, so that the engine is not to count on it.
    pub(crate) withheld: bool,
    /// Draining or Idle after its node was reported FAILED: not to be acquired until it is deleted or
    /// repaired.
    pub(crate) node_failed: bool,
    /// Draining or Idle, and its last cluster asked for its host to be deleted without an idle hold.
    pub(crate) retired: bool,
    /// Draining or Idle after a consolidation, at a time when no cluster was growing.
    pub(crate) is_surplus: bool,
    /// Failed machines and those whose node failed: the progress of their release.
    pub(crate) release: Release,
    /// The provider reports a price of 0, and the record has the last one before that.
    pub(crate) has_stale_price: bool,
    /// The cluster that this shard saw it leave, until its disk is gone. Not every provider records that.
    pub(crate) last_cluster: Option<ClusterId>,
}

/// How far the release of an unusable machine has come.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Release {
    #[default]
    NotBegun,
    /// The operator was asked to empty the node at this time.
    Draining(UnixNanos),
    /// The provider was called at this time.
    Called(UnixNanos),
}

static NO_EXTRA: LazyLock<Extra> = LazyLock::new(Extra::default);

/// The name of a provider; `None` for the unnamed one.
pub(crate) type Named = Option<Arc<str>>;

/// An offering, whose machines run out together: (instance type, zone, capacity type, provider, node class).
pub(crate) type Offering = (Arc<str>, Arc<str>, CapacityType, Named, Option<Arc<str>>);

pub(crate) fn provider_of(machine: &Machine) -> Named {
    machine.labels.get(keys::PROVIDER).cloned()
}

/// No on-demand or spot machine is free, so a price of 0 means that it is unknown.
pub(crate) fn lacks_price(machine: &Machine) -> bool {
    machine.price.nano() == 0 && is_elastic(machine.capacity_type)
}

/// Whether a spot machine has the probability by which a provider announces its interruption.
pub(crate) fn is_announced(machine: &Machine) -> bool {
    machine.capacity_type == CapacityType::Spot && machine.interruption_probability.is_notice()
}

pub(crate) fn offering_of(machine: &Machine) -> Offering {
    let node_class = machine.launch.node_class.clone();
    (
        machine.instance_type.clone(),
        machine.zone.clone(),
        machine.capacity_type,
        provider_of(machine),
        node_class,
    )
}

impl Record {
    pub(crate) fn new(machine: Arc<Machine>, now: UnixNanos, generation: u64) -> Self {
        let state = machine.state;
        let joins_later =
            matches!(state, MachineState::Creating | MachineState::Idle | MachineState::Configuring);
        let unknown_drain = || Box::new(Extra { purpose: Purpose::Unknown, ..Extra::default() });
        Self {
            handle: None,
            avoidance: 0,
            has_disk_mark: false,
            state_since: now,
            changed: generation,
            inserted: generation,
            settled: UnixNanos(i64::MIN),
            advertised: if joins_later { machine.capacity().clone() } else { Resources::EMPTY },
            in_flight: None,
            may_be_booting: state == MachineState::Idle,
            host: Host::first_seen(state),
            extra: (state == MachineState::Draining).then(unknown_drain),
            machine,
        }
    }

    pub(crate) fn extra(&self) -> &Extra {
        self.extra.as_deref().unwrap_or(&NO_EXTRA)
    }

    pub(crate) fn extra_mut(&mut self) -> &mut Extra {
        self.extra.get_or_insert_default()
    }

    /// Frees the [`Extra`] if every field has its default.
    pub(crate) fn compact(&mut self) {
        self.extra.take_if(|extra| **extra == *NO_EXTRA);
    }

    /// Since when it is Idle, if it is.
    pub(crate) fn idle_since(&self) -> Option<UnixNanos> {
        (self.state() == MachineState::Idle).then_some(self.state_since)
    }

    /// When a new host has had `delay` to boot; `None` for other machines.
    pub(crate) fn booted_at(&self, delay: Duration) -> Option<UnixNanos> {
        (self.may_be_booting && !delay.is_zero() && !self.machine.launch.is_single_use)
            .then(|| self.state_since.after(delay))
    }

    /// Whether no cluster can use it until it has been released or repaired.
    pub(crate) fn is_unusable(&self) -> bool {
        self.state() == MachineState::Failed
            || (self.state() == MachineState::Idle && self.extra().node_failed)
    }

    /// Whether it costs money, and the provider has never said how much.
    pub(crate) fn is_unpriced(&self) -> bool {
        lacks_price(&self.machine)
    }

    pub(crate) fn state(&self) -> MachineState {
        self.machine.state
    }

    /// Whether the provider has a host for it, or has accepted to create one.
    pub(crate) fn is_billed(&self) -> bool {
        self.state() != MachineState::Speculative && !self.extra().unaccepted
    }

    /// Whether an Idle host is to be deleted instead of reused: its last cluster asked for that, or its provider is about
    /// to take it back.
    pub(crate) fn is_retired(&self) -> bool {
        let extra = self.extra();
        // A provider may declare a high probability for every machine, so a new host gets its first join and the retries.
        let is_new = extra.meant_for.is_some() || extra.reserved_for.is_some() || extra.failures_in_a_row > 0;
        extra.retired || (is_announced(&self.machine) && !is_new)
    }

    /// The cluster whose data may be on the disk of a machine that is leaving it or has left.
    pub(crate) fn used_by(&self) -> Option<&ClusterId> {
        let machine = &self.machine;
        match self.state() {
            MachineState::Configuring | MachineState::Configured => None,
            _ => machine
                .cluster
                .as_ref()
                .or(machine.last_cluster.as_ref())
                .or(self.extra().last_cluster.as_ref()),
        }
    }

    /// Whether any cluster's data may be on its disk.
    pub(crate) fn has_used_disk(&self) -> bool {
        self.state() == MachineState::Configured || self.used_by().is_some()
    }

    /// Keeps [`Extra::last_cluster`] current after a change. `served` is the cluster whose pods it could run before that.
    pub(crate) fn track_disk(&mut self, served: Option<ClusterId>) {
        let is_erased =
            self.state() == MachineState::Speculative && self.machine.capacity_type.loses_disk_on_delete();
        if is_erased || self.state() == MachineState::Configured {
            self.extra.iter_mut().for_each(|extra| extra.last_cluster = None);
        } else if served.is_some() && self.machine.cluster.is_none() && !self.machine.launch.is_single_use {
            self.extra_mut().last_cluster = served;
        }
    }

    /// The cluster whose operator receives this machine's state: the one that it is bound to or was created
    /// for.
    pub(crate) fn notified_cluster(&self) -> Option<&ClusterId> {
        let created_for = self.extra().created_for.as_ref().map(|key| &key.cluster);
        self.machine.cluster.as_ref().or(created_for).or(self.extra().meant_for.as_ref())
    }

    /// Adds it to (`sign` 1) or takes it from (`sign` -1) the usage of a fleet policy.
    pub(crate) fn count_usage(&self, usage: &mut Usage, sign: i64) {
        let extra = self.extra();
        // A host that may have joined counts against that cluster's limits.
        let joined = self.host.may_have_joined().cloned().map(|cluster| {
            let mut machine = Machine::clone(&self.machine);
            machine.cluster = Some(cluster);
            machine
        });
        usage.count(joined.as_ref().unwrap_or(&self.machine), &extra.created_for, &extra.purpose, sign);
    }

    pub(crate) fn offering(&self) -> Offering {
        offering_of(&self.machine)
    }

    pub(crate) fn is_cooling_down(&self, now: UnixNanos) -> bool {
        self.extra().cooldown_until.is_some_and(|until| until > now)
    }

    /// Resets the fields that depend on the state, after a transition from `before`.
    pub(crate) fn entered(&mut self, before: MachineState, now: UnixNanos) {
        let state = self.state();
        self.state_since = now;
        self.may_be_booting = state == MachineState::Idle
            && matches!(before, MachineState::Speculative | MachineState::Creating);
        if matches!(state, MachineState::Speculative | MachineState::Failed | MachineState::Configured) {
            self.advertised = Resources::EMPTY;
        }
        self.host = std::mem::take(&mut self.host).entered(before, state);
        if self.extra.is_none() && state != MachineState::Failed {
            return;
        }
        let is_reservation = state == MachineState::Idle && self.machine.launch.is_single_use;
        let extra = self.extra_mut();
        extra.reserved_for = match &extra.purpose {
            _ if !is_reservation => None,
            Purpose::Preemption(by) => Some(by.need.clone()),
            _ => extra.created_for.clone(),
        };
        extra.stuck = false;
        extra.withheld = false;
        if state != MachineState::Creating {
            extra.unaccepted = false;
            let key = extra.created_for.take();
            let is_created = state == MachineState::Idle;
            extra.meant_for = key.map(|key| key.cluster).filter(|_| is_created);
            extra.is_for_pods &= extra.meant_for.is_some();
        }
        if !matches!(
            (before, state),
            (_, MachineState::Draining) | (MachineState::Idle, MachineState::Deleting)
        ) {
            extra.purpose = Purpose::None;
        }
        // Deleting may be rolled back. Any other state means that the provider replaced, repaired or kept the
        // host.
        let is_leaving =
            matches!(state, MachineState::Draining | MachineState::Idle | MachineState::Deleting);
        extra.node_failed &= is_leaving;
        extra.retired &= is_leaving;
        extra.is_surplus &= is_leaving;
        if !extra.node_failed {
            extra.release = Release::NotBegun;
        }
        extra.failed_from = (state == MachineState::Failed).then_some(before);
    }
}
