//! Saves placement's state, and restores that of the previous process.

use bigfleet_types::UnixNanos;

use super::report::saved::Saved;
use super::{Effect, Placement};

impl Placement {
    /// Applies the saved state. It comes before the first plan, unless it could not be read in time.
    pub(super) fn restore(&mut self, now: UnixNanos, text: &str) {
        if self.last_plan.is_some() && !self.is_state_unread {
            return;
        }
        let saved = match Saved::parse(text) {
            Ok(saved) => saved,
            Err(error) => {
                return tracing::warn!(
                    %error,
                    "the operator's state ConfigMap is invalid and will be replaced; instance types are learned again"
                );
            }
        };
        self.types = saved.instance_types.clone();
        self.pools.were_used |= saved.pools;
        self.pools.changed = true;
        for (name, spec) in &saved.pool_specs {
            self.pools.valid_specs.entry(name.clone()).or_insert_with(|| spec.clone());
        }
        self.cluster.daemon_sets.restore(&saved.daemon_sets);
        self.disruption.holds().restore(&saved.holds);
        self.disruption.restore(&saved.disruption);
        let own = std::mem::replace(&mut self.due.revisions, saved.revisions.clone());
        if self.due.revisions.extend(&own) {
            self.disruption.revise_bootstrap();
        }
        self.machines.known_at_risk = saved.at_risk.clone().map(|ids| (now, ids));
        if saved.is_outdated(&self.config.bootstrap_fingerprint)
            || saved.revisions.ends_with_other(&self.config.revision())
        {
            tracing::info!(
                "the bootstrap template, taints or revision have changed; instance types are learned again"
            );
            self.types.forget_bootstrap_facts(now);
        } else {
            self.pending.attempts.restore(saved.workloads.clone());
            self.pending.losses.restore(saved.losses.clone());
        }
        self.saved = saved;
    }

    /// Records whether the saved state has been read, and returns that.
    pub(super) fn set_state_read(&mut self, is_read: bool) -> bool {
        self.is_state_unread = !is_read;
        self.report.set_state_unread(!is_read);
        is_read
    }

    pub(super) fn save(&mut self) {
        if self.is_state_unread {
            return;
        }
        let bootstrap = &self.config.bootstrap_fingerprint;
        let saved = Saved::of(
            (&self.types, &self.cluster.daemon_sets),
            &self.pending,
            self.disruption.awaiting_cheaper(&self.cluster),
            &mut self.disruption,
            bootstrap,
            (&self.due.revisions, &self.machines, &self.pools),
        );
        if saved.is_same(&self.saved) {
            return;
        }
        match saved.to_text() {
            Ok(text) => self.effects.push(Effect::SaveState(text)),
            Err(error) => {
                tracing::warn!(%error, "cannot save the operator's state; instance types will be relearned after a restart")
            }
        }
        self.saved = saved;
    }
}
