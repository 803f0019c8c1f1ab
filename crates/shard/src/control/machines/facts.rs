//! Derives what the engine is told about a machine, including whether it may acquire, preempt or release it.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{Eligibility, Event, Facts};
use bigfleet_types::{MachineState, UnixNanos, keys};

use crate::control::handler::handler;
use crate::control::state::inventory::operation::Operation;
use crate::control::state::inventory::record::Record;
use crate::control::state::restrictions::disks::DiskMark;
use crate::control::state::{Context, Ownership, Restrictions};

handler! {
    /// Computes the engine's view of a machine.
    struct FactsView {
        reads { ctx: Context, ownership: Ownership, restrictions: Restrictions }
    }
}

impl FactsView<'_> {
    /// The event that gives the engine this record.
    pub(crate) fn as_event(&self, now: UnixNanos, record: &Record) -> Event {
        let mut machine = self.restrictions.shapes.reduced(&record.machine);
        if let level @ 1.. = self.avoidance(record) {
            Arc::make_mut(&mut machine).labels.insert(keys::AVOIDED.into(), level.to_string().into());
        }
        if let Some(mark) = self.restrictions.disk_mark(self.ctx, now, record) {
            let machine = Arc::make_mut(&mut machine);
            match mark {
                DiskMark::Kept => machine.labels.insert(keys::KEEPS_DISK.into(), "true".into()),
                DiskMark::UsedBy(user) => machine.labels.insert(keys::USED_BY.into(), user.as_str().into()),
                DiskMark::Replacing => machine.state = MachineState::Draining,
            }
        }
        Event::Machine { machine, facts: self.facts(now, record) }
    }

    /// How strongly the engine should avoid a machine. Only a slot can fail to be created.
    pub(crate) fn avoidance(&self, record: &Record) -> u8 {
        match record.state() {
            MachineState::Speculative => self.restrictions.avoidance.level(&record.machine),
            _ => 0,
        }
    }

    pub(crate) fn facts(&self, now: UnixNanos, record: &Record) -> Facts {
        Facts {
            eligibility: self.eligibility(now, record),
            idle_since: self.idle_since(record),
            created_for: record.extra().created_for.clone(),
            preempted_for: record.extra().purpose.clone(),
            excess_since: None,
        }
    }

    /// The start of an Idle machine's hold. The engine knows only the full hold, so a shorter one is backdated.
    fn idle_since(&self, record: &Record) -> Option<UnixNanos> {
        let since = record.idle_since()?;
        let own = if self.restrictions.fleet_limit.skips_holds {
            Some(Duration::ZERO)
        } else {
            self.ctx.idle_hold(record)
        };
        let holds = self.ctx.config.policy.idle_hold(record.machine.capacity_type).zip(own);
        let skipped = holds
            .map_or(0, |(full, own)| i64::try_from(full.saturating_sub(own).as_nanos()).unwrap_or(i64::MAX));
        Some(UnixNanos(since.0.saturating_sub(skipped)))
    }

    /// What the engine may do with a machine.
    fn eligibility(&self, now: UnixNanos, record: &Record) -> Eligibility {
        let capacity = record.machine.capacity_type;
        let has = |operation| !self.restrictions.cooldowns.is_unsupported(operation, &record.machine);
        let cooling = record.is_cooling_down(now);
        let is_uncountable = self.ctx.fleet_policy.limits_dollars && record.is_unpriced();
        // A host that cannot be deleted returns to the pool.
        let is_to_be_deleted = || {
            record.is_retired()
                && has(Operation::Delete)
                && self.ctx.config.policy.idle_hold(capacity).is_some()
        };
        let is_denied = self.ownership.evidence.denial(record).is_some();
        match record.state() {
            _ if record.extra().withheld => Eligibility::WITHHELD,
            MachineState::Speculative
                if cooling
                    || is_denied
                    || !has(Operation::Create)
                    || self.restrictions.is_out_of_stock(&record.machine, now)
                    || self.restrictions.failures.withholds(&record.offering())
                    || is_uncountable
                    || self.ownership.withholds(&record.machine).is_some() =>
            {
                Eligibility::WITHHELD
            }
            MachineState::Idle if cooling || is_denied => Eligibility::WITHHELD,
            MachineState::Idle => Eligibility {
                acquirable: has(Operation::Configure)
                    && !record.extra().node_failed
                    && !is_to_be_deleted()
                    && (record.extra().reserved_for.is_some() || !record.machine.launch.is_single_use)
                    && !is_uncountable,
                releasable: has(Operation::Delete),
                ..Eligibility::ALL
            },
            MachineState::Configured => {
                let frozen_until = |cluster| self.ctx.fleet_policy.frozen_until(cluster, now);
                let is_frozen = record.machine.cluster.as_ref().and_then(frozen_until).is_some();
                let may_leave = !cooling && !is_denied && !is_frozen && has(Operation::Drain);
                let protected = record.machine.cluster.as_ref().is_some_and(|cluster| {
                    self.restrictions.is_protected(self.ctx, self.ownership, now, cluster)
                });
                Eligibility {
                    preemptible: may_leave
                        && !protected
                        && !is_uncountable
                        && self.ownership.owns_unbound(&record.machine),
                    releasable: may_leave,
                    ..Eligibility::ALL
                }
            }
            _ => Eligibility::ALL,
        }
    }
}
