//! The flags of the shard's control loop, which `shard`, `all-in-one` and `demo` share.

use std::time::Duration;

use bigfleet_shard::options::Options;

use crate::config::kind::{
    AnyDuration, Bytes, Count, FilePath, Fraction, Optional, PositiveDuration, Switch,
};
use crate::config::settings;
use crate::outcome::Failure;

/// The engine never deletes a host whose hold is zero. A second also lets the demand for which it was created claim it.
const SHORTEST_HOLD: Duration = Duration::from_secs(1);

settings! {
    /// Separate from [`ControlFlags`] because the demo gives these flags other defaults.
    pub(crate) struct PaceFlags {
        /// Maximum time between two decision cycles. A shortfall's age is counted in these intervals
        "cycle-interval" => cycle_interval: PositiveDuration = "10s",
        /// How long a machine must be unneeded before it is reclaimed
        "reclaim-after" => reclaim_after: AnyDuration = "60s",
        /// Maximum fraction of a cluster's Configured machines to reclaim in 10 s (at least one machine); 0 removes the
        /// cap. It does not limit preemption
        "reclaim-cap-fraction" => reclaim_cap_fraction: Fraction = "0.05",
        /// The longest that an Idle on-demand host is kept for new demand before it is deleted; values below 1s count as 1s
        "on-demand-idle-hold" => on_demand_idle_hold: AnyDuration = "10m",
        /// The same for spot hosts
        "spot-idle-hold" => spot_idle_hold: AnyDuration = "60s",
    }
}

settings! {
    pub(crate) struct ControlFlags {
        /// Minimum time between the starts of two decision cycles, for each 2,000 queued actions
        "cycle-min-gap" => cycle_min_gap: AnyDuration = "100ms",
        /// Maximum number of actions that one cycle starts; 0 means no limit
        "max-actions-per-cycle" => max_actions_per_cycle: Count<u32> = "0",
        /// Maximum number of concurrent provider calls that change machines
        "execute-concurrency" => execute_concurrency: Count<u32, 1> = "32",
        /// Keep deciding and reporting, but execute no actions
        "actuation-paused" => actuation_paused: Switch = "false",
        /// Log each action instead of executing it
        "dry-run" => dry_run: Switch = "false",
        /// Time allowed for draining a reclaimed machine; operators allow at most 24h
        "reclaim-grace" => reclaim_grace: PositiveDuration = "10m",
        /// Ignore a roll-up that removes nearly all of a cluster's demand until three consecutive roll-ups agree
        "empty-rollup-guard" => empty_rollup_guard: Switch = "true",
        /// Minimum time between two AvailableCapacity updates for one cluster and machine profile; 0 means 5s
        "available-capacity-interval" => available_capacity_interval: AnyDuration = "0",
        /// Time allowed for an operator to return a machine's bootstrap data
        "bootstrap-timeout" => bootstrap_timeout: PositiveDuration = "30s",
        /// Time allowed from the start of an action until the provider accepts it
        "execute-timeout" => execute_timeout: PositiveDuration = "95s",
        /// Time after which a Creating machine counts as stuck
        "stuck-create-after" => stuck_create_after: PositiveDuration = "10m",
        /// Time after which a Configuring machine counts as stuck
        "stuck-configure-after" => stuck_configure_after: PositiveDuration = "10m",
        /// Time beyond its grace period after which a Draining machine counts as stuck; the sum is at least 15m
        "stuck-drain-after" => stuck_drain_after: PositiveDuration = "10m",
        /// Time after which a Deleting machine counts as stuck
        "stuck-delete-after" => stuck_delete_after: PositiveDuration = "10m",
        /// File to which one JSON line is appended for each action; SIGHUP reopens it
        "audit-log" => audit_log: Optional<FilePath> = "",
        /// Maximum size of a List response from the provider, in bytes or with Ki, Mi or Gi; at most 4Gi
        "max-list-bytes" => max_list_bytes: Bytes<{ 4 << 30 }> = "1Gi",
        /// Maximum size of a message from an operator, in bytes or with Ki, Mi or Gi; at most 256Mi
        "max-rollup-bytes" => max_rollup_bytes: Bytes<{ bigfleet_net::limits::ROLLUP_BYTES_MAX as u64 }> = "64Mi",
    }
}

impl ControlFlags {
    /// Builds and validates a shard's options. The caller sets the ID, the listeners and the data directory.
    pub(crate) fn options(&self, pace: &PaceFlags, provider_addr: &str) -> Result<Options, Failure> {
        let mut options = Options::new(provider_addr)?;
        options.audit_log.clone_from(&self.audit_log);
        options.max_list_bytes = self.max_list_bytes;
        options.max_rollup_bytes = self.max_rollup_bytes;
        let control = &mut options.control;
        control.policy.reclaim_after = pace.reclaim_after;
        control.policy.on_demand_idle_hold = pace.on_demand_idle_hold.max(SHORTEST_HOLD);
        control.policy.spot_idle_hold = pace.spot_idle_hold.max(SHORTEST_HOLD);
        control.policy.reclaim_grace = self.reclaim_grace;
        control.cycle_interval = pace.cycle_interval;
        control.cycle_min_gap = self.cycle_min_gap;
        control.max_actions_per_cycle = self.max_actions_per_cycle;
        control.execute_concurrency = self.execute_concurrency;
        control.reclaim_cap_fraction = pace.reclaim_cap_fraction;
        control.actuation_paused = self.actuation_paused;
        control.dry_run = self.dry_run;
        control.empty_rollup_guard = self.empty_rollup_guard;
        if !self.available_capacity_interval.is_zero() {
            control.available_capacity_interval = self.available_capacity_interval;
        }
        control.bootstrap_timeout = self.bootstrap_timeout;
        control.execute_timeout = self.execute_timeout;
        control.stuck.create = self.stuck_create_after;
        control.stuck.configure = self.stuck_configure_after;
        control.stuck.drain = self.stuck_drain_after;
        control.stuck.delete = self.stuck_delete_after;
        options.validate().map_err(|error| Failure::Usage(error.to_string()))?;
        Ok(options)
    }
}
