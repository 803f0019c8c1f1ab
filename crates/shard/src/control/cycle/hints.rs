//! Sends capacity hints: how many machines are available for each profile that a cluster asks for.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_proto::v1alpha1::available_capacity_update::Confidence;
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{AvailableCapacityUpdate, ShardMessage};
use bigfleet_types::{ClusterId, Fingerprint, NanoDollars, Profile, UnixNanos, provider};

use crate::control::handler::handler;
use crate::control::state::inventory::record::offering_of;
use crate::control::state::sent::hints::{CapacityHint, Matching};
use crate::control::state::{Context, Demand, Effects, Inventory, Restrictions, SentCaches, Sessions};
use crate::io::{Lane, Output};
use crate::providers::NameSet;

/// An unchanged hint is sent again after this time, because operators expire hints.
const REFRESH: Duration = Duration::from_secs(300);
/// The most classes that are visited in a second to keep hints current. With many profiles and a large catalogue, each
/// hint is computed less often.
const VISITS_PER_SECOND: u64 = 100_000;

handler! {
    /// Sends capacity hints to operators.
    struct HintPublisher {
        reads {
            ctx: Context,
            inventory: Inventory,
            restrictions: Restrictions,
            sessions: Sessions,
            demand: Demand,
        }
        writes { effects: Effects, sent: SentCaches }
    }
}

impl HintPublisher<'_> {
    /// Sends `all` changed hints that are due, or only those for new profiles: a hint visits every matching class.
    pub(crate) fn send_hints(&mut self, now: UnixNanos, all: bool) {
        let mut hints = std::mem::take(&mut self.sent.hints);
        let visits = hints.computed.len() as u64 * self.inventory.capacity_counts().len() as u64;
        let lasts = Duration::from_secs(visits / VISITS_PER_SECOND).min(REFRESH);
        hints.computed.retain(|_, (_, at, _)| !all || now.since(*at) < REFRESH);
        let mut demanded: BTreeMap<Fingerprint, &Profile> = BTreeMap::new();
        let mut frames = Vec::new();
        let none = BTreeMap::new();
        let stale = std::mem::take(&mut hints.stale);
        let clusters: Vec<_> = if all {
            self.sessions.clusters().collect()
        } else {
            stale.iter().filter_map(|cluster| Some((cluster, self.sessions.of(cluster)?))).collect()
        };
        for (cluster, session) in clusters {
            let (demand, providers) = (self.demand.get(cluster), self.sessions.providers_of(cluster));
            let scope = self.inventory.capacity_counts().scope(cluster);
            let profiles = demand.map_or(&none, |demand| &demand.rows.profiles);
            let sent = hints.sent.entry(cluster.clone()).or_default();
            sent.retain(|fingerprint, _| profiles.contains_key(fingerprint));
            for (fingerprint, used) in profiles.iter().filter(|(_, used)| !used.is_replacement_only()) {
                let (fingerprint, profile) = (*fingerprint, &used.profile);
                demanded.insert(fingerprint, profile);
                let last = sent.get(&fingerprint);
                let interval = self.ctx.config.available_capacity_interval;
                if last.is_some_and(|(_, at)| !all || now.since(*at) < interval) {
                    continue;
                }
                let key = (fingerprint, providers.clone(), scope.cloned());
                let is_current = |(_, at, cycle): &(CapacityHint, UnixNanos, _)| {
                    *cycle == self.ctx.cycle || now.since(*at) < lasts
                };
                let known = hints.computed.get(&key).copied().filter(is_current).map(|(hint, ..)| hint);
                let hint =
                    known.unwrap_or_else(|| self.hint(now, profile, providers, scope, &mut hints.matching));
                if known.is_none() {
                    hints.computed.insert(key, (hint, now, self.ctx.cycle));
                }
                if last.is_some_and(|(before, at)| !hint.differs_from(*before) && now.since(*at) < REFRESH) {
                    continue;
                }
                sent.insert(fingerprint, (hint, now));
                frames.push((session, frame(profile, hint)));
            }
        }
        if all {
            hints.matching.keep(&BTreeSet::from_iter(demanded.into_values().flat_map(Profile::requirements)));
        }
        self.sent.hints = hints;
        for (session, update) in frames {
            let lane = Lane::Coalescing(update.supersedes_key.clone());
            let message = Box::new(ShardMessage { payload: Some(Payload::AvailableCapacity(update)) });
            self.effects.outputs.push_back(Output::Send { session, lane, message });
        }
    }

    fn hint(
        &self,
        now: UnixNanos,
        profile: &Profile,
        providers: &NameSet,
        scope: Option<&ClusterId>,
        matching: &mut Matching,
    ) -> CapacityHint {
        let capacity_counts = self.inventory.capacity_counts();
        // Both checks read the labels of each class, and most fleets need neither.
        let uses_all = !self.ctx.has_named_providers()
            && providers.contains(provider::DEFAULT)
            && capacity_counts.scopes() == 0;
        let has_stock_outs = self.restrictions.may_withhold_offerings(now);
        let (mut idle, mut speculative, mut later) = (0u32, 0u32, 0u32);
        let (mut idle_cost, mut speculative_cost) = (None, None);
        let cheaper = |known: &mut Option<NanoDollars>, price: Option<&NanoDollars>| {
            *known = known.iter().chain(price).min().copied();
        };
        let classes = matching.classes(profile, capacity_counts);
        for class in classes.filter(|class| {
            uses_all || (providers.contains(class.sample.provider()) && class.sample.can_join(scope))
        }) {
            let slots = class.speculative.values().sum::<u32>();
            idle = idle.saturating_add(class.idle.values().sum());
            later = later.saturating_add(class.later);
            cheaper(&mut idle_cost, class.idle.keys().next());
            if has_stock_outs
                && (self.restrictions.is_out_of_stock(&class.sample, now)
                    || self.restrictions.failures.withholds(&offering_of(&class.sample)))
            {
                later = later.saturating_add(slots);
            } else {
                speculative = speculative.saturating_add(slots);
                cheaper(&mut speculative_cost, class.speculative.keys().next());
            }
        }
        let confidence = match (idle, speculative, later) {
            (1.., _, _) => Confidence::High,
            (0, 1.., _) => Confidence::Medium,
            (0, 0, 1..) => Confidence::Low,
            (0, 0, 0) => Confidence::None,
        };
        let cost = idle_cost.or(speculative_cost).unwrap_or(NanoDollars::ZERO);
        CapacityHint { count: idle.saturating_add(speculative), confidence, cost }
    }
}

fn frame(profile: &Profile, hint: CapacityHint) -> AvailableCapacityUpdate {
    AvailableCapacityUpdate {
        supersedes_key: format!("available:{}", profile.fingerprint()),
        requirements: profile.requirements().iter().map(Into::into).collect(),
        resources: None,
        available_count: i32::try_from(hint.count).unwrap_or(i32::MAX),
        confidence: hint.confidence.into(),
        cost_per_hour: hint.cost.dollars(),
    }
}
