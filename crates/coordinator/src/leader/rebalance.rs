//! One pass of the rebalancer: which shortfalls are eligible, and what the leader remembers of the moves.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::{ShardId, UnixNanos};

use super::answer::LASTING_CYCLES;
use super::event::{Event, Tier};
use super::memory::{Leader, Offer, Peer, RecentMove, Shortfall};
use super::outcome::Outcome;
use super::pass::Pass;
use super::plan::{Goods, Move, Plan, Request};
use super::report::TRANSFERS;
use super::supply::Headroom;
use crate::state::command::MoveQuota;
use crate::state::{Command, Shard, State};

/// A shortfall of more cycles than this may cause a drain.
const DRAIN_CYCLES: i32 = 12;

impl Leader {
    /// Runs one pass, and returns the quota moves to commit, in order. Loans start with the donor's next report.
    pub fn rebalance(&mut self, state: &State, now: UnixNanos) -> Vec<Command> {
        self.expire(state, now);
        let (outcomes, moves) = self.plan(state, now);
        let mut skipped: BTreeMap<Outcome, usize> = BTreeMap::new();
        for (shard, id, outcome) in outcomes {
            if !matches!(outcome, Outcome::Moved(_)) {
                *skipped.entry(outcome).or_default() += 1;
            }
            if let Some(shortfall) = self.shortfall_mut(&shard, id) {
                shortfall.outcome = outcome;
            }
        }
        self.events.extend(
            skipped.into_iter().map(|(why, count)| Event::Skipped { reason: why.describe().0, count }),
        );
        moves.into_iter().filter_map(|step| self.start(step, now)).collect()
    }

    fn shortfall_mut(&mut self, shard: &ShardId, id: u64) -> Option<&mut Shortfall> {
        self.peers.get_mut(shard)?.shortfalls.get_mut(&id)
    }

    fn expire(&mut self, state: &State, now: UnixNanos) {
        self.forget_removed(state);
        let donors: Vec<_> =
            self.peers.iter().filter(|(_, p)| !p.offers.is_empty()).map(|(id, _)| id.clone()).collect();
        donors.iter().for_each(|donor| self.drop_needless_offers(donor, now));
        self.recent.retain_mut(|recent| {
            // The cooldown runs from the arrival of the machines, which a drain delays.
            if self.peers.get(&recent.from).is_some_and(|donor| donor.is_delivering(&recent.transfer)) {
                recent.until = now.after(self.config.cooldown + self.config.rebalance_interval);
            }
            now < recent.until
        });
        self.aborts.retain(|id, (_, since)| {
            now.since(*since) < self.config.dead_after
                || self.peers.values().any(|p| p.transfers.contains_key(id))
        });
    }

    /// Why a shard is neither donor nor recipient.
    fn why_ineligible(&self, state: &State, id: &ShardId, shard: &Shard, now: UnixNanos) -> Option<Outcome> {
        let peer = self.live_peer(id.as_str(), now);
        // An empty address stands for a built-in provider, whose machines no other shard can reach.
        let is_able =
            |peer: &Peer| peer.can(TRANSFERS) && peer.restricted && !shard.provider_address.is_empty();
        match peer {
            _ if state.is_held() => Some(Outcome::Held),
            _ if now.since(self.started) < self.config.grace => Some(Outcome::Grace),
            Some(peer) if !is_able(peer) => Some(Outcome::ShardUnable),
            Some(peer) if peer.current && !peer.provisional => None,
            _ => Some(Outcome::ShardNotLive),
        }
    }

    /// Whether machines are on their way to a shard without this leader knowing for which shortfall.
    fn awaits_unplanned(&self, id: &ShardId, peer: &Peer, now: UnixNanos) -> bool {
        self.incoming.get(id.as_str()).into_iter().flatten().any(|transfer| {
            self.live_peer(transfer.0.as_str(), now).is_some_and(|donor| donor.is_delivering(&transfer.1))
                && !peer.shortfalls.values().any(|shortfall| shortfall.awaited.contains(transfer))
        })
    }

    fn ineligible(&self, shortfall: &Shortfall, is_awaiting: bool, now: UnixNanos) -> Option<Outcome> {
        let is_young = shortfall.demand.age_cycles <= LASTING_CYCLES
            || now.since(shortfall.first_seen) < self.config.min_age;
        if is_young {
            Some(Outcome::TooYoung)
        } else if is_awaiting || !shortfall.awaited.is_empty() {
            Some(Outcome::InProgress)
        } else if shortfall.reports < 2 {
            let follows_move = matches!(shortfall.outcome, Outcome::Moved(_) | Outcome::InProgress);
            Some(if follows_move { Outcome::InProgress } else { Outcome::TooYoung })
        } else {
            None
        }
    }

    fn plan(&self, state: &State, now: UnixNanos) -> (Vec<(ShardId, u64, Outcome)>, Vec<Move>) {
        let mut pass =
            Pass { now, market: Default::default(), headroom: Headroom::default(), plan: self.cooldowns() };
        let (mut outcomes, mut requests, mut fit) = (Vec::new(), Vec::new(), Vec::new());
        let awaiting_quota: BTreeSet<_> = state
            .quota_moves()
            .map(|(_, from, to, _)| (from, to))
            .filter(|(from, _)| self.live_peer(from.as_str(), now).is_some())
            .map(|(_, to)| to)
            .collect();
        for (id, shard) in state.shards() {
            let Some(peer) = self.peers.get(id) else { continue };
            let why_ineligible = self.why_ineligible(state, id, shard, now);
            fit.extend(why_ineligible.is_none().then_some((id, shard, peer)));
            // A set that the shard has not applied yet may bring it domains or quota.
            let is_behind = peer.revision != shard.revision || awaiting_quota.contains(id);
            pass.plan.unsettled.extend((is_behind || !shard.outgoing.is_empty()).then_some(id));
            let is_awaiting = is_behind || self.awaits_unplanned(id, peer, now);
            for (key, shortfall) in &peer.shortfalls {
                let constrained = shortfall.demand.is_constrained().then_some(Outcome::Constrained);
                if let Some(why) =
                    constrained.or(why_ineligible).or_else(|| self.ineligible(shortfall, is_awaiting, now))
                {
                    outcomes.push((id.clone(), *key, why));
                    continue;
                }
                let old_enough_to_drain = shortfall.demand.age_cycles > DRAIN_CYCLES
                    && now.since(shortfall.first_seen) >= self.config.drain_age;
                let providers = shard.provider_address.as_str();
                requests.push((*key, Request { shard: id, peer, providers, shortfall, old_enough_to_drain }));
            }
        }
        for (id, shard, peer) in fit.into_iter().filter(|_| !requests.is_empty()) {
            pass.headroom.add(id, peer);
            pass.market.add(id, &shard.provider_address, peer, &pass.headroom);
        }
        pass.headroom.sort();
        pass.market.sort();
        requests.sort_by_key(|(_, request)| {
            Reverse((request.shortfall.demand.priority, request.shortfall.demand.age_cycles))
        });
        outcomes.extend(
            requests.into_iter().map(|(key, request)| (request.shard.clone(), key, pass.serve(request))),
        );
        (outcomes, pass.plan.moves)
    }

    fn cooldowns(&self) -> Plan<'_> {
        let mut plan = Plan::default();
        for recent @ RecentMove { from, to, pools, lenders, .. } in &self.recent {
            let has_returned = self.peers.get(from).is_some_and(|donor| recent.has_returned_to(donor));
            for pool in pools {
                plan.cooling.extend([(from, to, *pool), (to, from, *pool)]);
                // The leader cannot name the machines that came back, so their whole pool rests.
                plan.resting.extend(has_returned.then_some((from, *pool)));
                // Otherwise a lower priority would borrow a victim before the recipient can ask for it.
                plan.resting.extend(lenders.iter().map(|lender| (lender, *pool)));
            }
        }
        plan
    }

    /// Remembers a move, and returns its command if it has one.
    fn start(&mut self, step: Move, now: UnixNanos) -> Option<Command> {
        let Move { tier, from, to, shortfall: (requester, id), count, pools, provider, goods } = step;
        self.events.push(Event::Moved { tier, from: from.clone(), to: to.clone(), count });
        let mut transfer = String::new();
        if matches!(goods, Goods::Machines(_)) {
            self.planned += 1;
            transfer = format!("t-{}-{}", self.epoch, self.planned);
        }
        let loans = self.incoming.get(from.as_str()).filter(|_| tier == Tier::Drain).into_iter().flatten();
        self.recent.push(RecentMove {
            lenders: loans.map(|(lender, _)| lender.clone()).filter(|lender| *lender != to).collect(),
            from: from.clone(),
            to: to.clone(),
            pools,
            transfer: transfer.clone(),
            count: usize::try_from(count).unwrap_or(0),
            until: now.after(self.config.cooldown + self.config.rebalance_interval),
        });
        let shortfall = self.shortfall_mut(&requester, id)?;
        shortfall.reports = 0;
        match goods {
            Goods::Quota((provider, region)) => {
                let (from, to) = (from.to_string(), to.to_string());
                Some(Command::MoveQuota(MoveQuota {
                    provider,
                    region,
                    from,
                    to,
                    count,
                    expected_from_limit: None,
                }))
            }
            Goods::Machines(selector) => {
                shortfall.awaited.push((from.clone(), transfer.clone()));
                let priority = shortfall.demand.priority;
                let offer = Offer {
                    tier,
                    recipient: to,
                    shortfall: id,
                    priority,
                    selector,
                    provider,
                    planned_at: now,
                };
                self.peers.get_mut(&from)?.offers.insert(transfer, offer);
                None
            }
        }
    }
}
