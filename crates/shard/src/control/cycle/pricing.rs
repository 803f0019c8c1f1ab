//! Tells operators what the fleet policy makes of list prices, and whether it has frozen their disruption.

use std::sync::Arc;

use bigfleet_proto::v1alpha1::ShardMessage;
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_types::UnixNanos;

use crate::control::handler::handler;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Effects, Placement, SentCaches, Sessions,
};
use crate::frames::price_adjustments;
use crate::io::{Lane, Output};

handler! {
    /// Publishes the use of the commitments.
    struct PricingPublisher {
        reads { ctx: Context, engine: BufferedEngine, sessions: Sessions, placement: Placement }
        writes { effects: Effects, results: CycleResults, sent: SentCaches }
    }
}

impl PricingPublisher<'_> {
    /// Call it after a decision, before any of its actions has started. With commitments it visits every host.
    pub(crate) fn publish_pricing(&mut self, now: UnixNanos) {
        let pricing = self.engine.decided().pricing(now).map(Arc::new);
        let before = std::mem::replace(&mut self.results.pricing, pricing.clone());
        let has_new_types =
            before.as_ref().map(|all| &all.instance_types) != pricing.as_ref().map(|all| &all.instance_types);
        if self.ctx.fleet_policy.in_force.is_none() && self.sent.adjustments.is_empty() {
            return;
        }
        for (cluster, known) in self.placement.reports.iter().filter(|(_, known)| known.report.wants_prices) {
            let session = known.position.session;
            let node_cost =
                self.ctx.fleet_policy.rules(cluster).map(|rules| rules.node_cost).unwrap_or_default();
            let hosts =
                pricing.as_ref().and_then(|all| all.hosts.get(cluster)).map_or(&[][..], Vec::as_slice);
            let (mut own, frozen_until) =
                (price_adjustments(node_cost, hosts), self.ctx.fleet_policy.frozen_until(cluster, now));
            own.frozen_until_unix_nanos = frozen_until.unwrap_or_default().0;
            let is_set = pricing.is_some() || node_cost.nano() > 0 || frozen_until.is_some();
            let is_current =
                self.sent.adjustments.get(cluster).map_or(!is_set, |sent| *sent == own && !has_new_types);
            if is_current || self.sessions.of(cluster) != Some(session) {
                continue;
            }
            self.sent.adjustments.insert(cluster.clone(), own.clone());
            let types = pricing.iter().flat_map(|all| &all.instance_types);
            own.instance_types = types.map(|(name, part)| (name.to_string(), *part)).collect();
            let message = Box::new(ShardMessage { payload: Some(Payload::PriceAdjustments(own)) });
            let lane = Lane::Coalescing("adjustments".to_owned());
            self.effects.outputs.push_back(Output::Send { session, lane, message });
        }
    }
}
