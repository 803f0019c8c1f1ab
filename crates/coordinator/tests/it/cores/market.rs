//! 200 shards with random demand, over many passes of the rebalancer.

use std::collections::BTreeMap;

use bigfleet_coordinator::leader::Config;
use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::instruct_ack::Outcome;
use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::open_transfer::State::{Adopted, Lent};
use bigfleet_proto::v1alpha1::{NodeSelectorRequirement, PoolCount, Shortfall};
use bigfleet_types::chance::{Rng, Seeded};
use bigfleet_types::{UnixNanos, keys};

use super::fleet::{Fleet, pool, shortfall, transfer};

const TYPES: [&str; 2] = ["small", "large"];
const MACHINES: usize = 12;

/// A shard with machines of one type. A loan takes effect at once: the protocol has its own tests.
#[derive(Default)]
struct Member {
    /// Its machines that are not lent, with the time of their last loan. The first ones are in use, and the last one
    /// is lent next: a machine that has just come back, if the rebalancer allowed that.
    own: Vec<(String, UnixNanos)>,
    demand: usize,
    constrained: bool,
    short_for: i32,
}

struct Loan {
    from: usize,
    to: usize,
    machines: Vec<(String, UnixNanos)>,
}

struct Market {
    fleet: Fleet,
    names: Vec<String>,
    members: Vec<Member>,
    loans: BTreeMap<String, Loan>,
    moves: usize,
    drains: usize,
}

fn int(n: usize) -> i32 {
    i32::try_from(n).unwrap()
}

impl Market {
    fn new() -> Self {
        let names: Vec<String> = (0..200).map(|n| format!("s{n}")).collect();
        let fleet = Fleet::of(&names.iter().map(String::as_str).collect::<Vec<_>>());
        let own = |name| (0..MACHINES).map(|n| (format!("{name}-{n}"), UnixNanos(0))).collect();
        let members = names.iter().map(|name| Member { own: own(name), ..Member::default() }).collect();
        Self { fleet, names, members, loans: BTreeMap::new(), moves: 0, drains: 0 }
    }

    /// Gives back what a shard no longer needs, and returns how many machines it is short of.
    fn return_surplus(&mut self, at: usize) -> usize {
        let mut missing = self.members[at].demand.saturating_sub(self.members[at].own.len());
        for loan in self.loans.values_mut().filter(|loan| loan.to == at) {
            let kept = loan.machines.len().min(missing);
            self.members[loan.from].own.extend(loan.machines.drain(kept..));
            missing -= kept;
        }
        self.loans.retain(|_, loan| !loan.machines.is_empty());
        missing
    }

    fn report(&mut self, at: usize) {
        let missing = self.return_surplus(at);
        let (member, shard) = (&mut self.members[at], self.fleet.shard(&self.names[at]));
        member.short_for = if missing > 0 { member.short_for + 10 } else { 0 };
        let used = member.demand.min(member.own.len());
        *shard.pools() =
            vec![PoolCount { preemptible: int(used), ..pool(TYPES[at % 2], int(member.own.len() - used)) }];
        let (key, operator) = if member.constrained {
            (keys::ZONE, Operator::Same)
        } else {
            (keys::INSTANCE_TYPE, Operator::In)
        };
        let requirement = NodeSelectorRequirement {
            key: key.into(),
            operator: operator.into(),
            values: vec![TYPES[at % 2].into()],
        };
        let short = Shortfall {
            requirements: vec![requirement],
            age_cycles: member.short_for,
            ..shortfall(4 * int(missing))
        };
        shard.report.shortfalls = Vec::from_iter((missing > 0).then_some(short));
        let listed =
            self.loans.iter().filter(|(_, loan)| loan.from == at || loan.to == at).map(|(id, loan)| {
                let (peer, state) = if loan.from == at { (loan.to, Lent) } else { (loan.from, Adopted) };
                transfer(
                    id,
                    &self.names[peer],
                    state,
                    &loan.machines.iter().map(|(id, _)| id.as_str()).collect::<Vec<_>>(),
                )
            });
        shard.report.open_transfers = listed.collect();
        for instruction in self.fleet.report(&self.names[at]).instructions {
            let (id, to, count) = match instruction.payload.unwrap() {
                Payload::TransferOwnership(step) if step.selector.is_none() => continue,
                Payload::TransferOwnership(offer) => {
                    (offer.transfer_id, offer.to_shard_id, offer.selector.unwrap().count)
                }
                Payload::CrossShardDrain(drain) => {
                    self.drains += 1;
                    (drain.transfer_id, drain.to_shard_id, drain.selector.unwrap().count)
                }
                other => panic!("{other:?}"),
            };
            self.lend(id, at, to[1..].parse().unwrap(), count.try_into().unwrap());
            self.fleet.shard(&self.names[at]).acknowledge(&instruction.instruction_id, Outcome::Accepted);
        }
    }

    fn lend(&mut self, id: String, from: usize, to: usize, count: usize) {
        assert!(from % 2 == to % 2, "{id} has machines of the wrong type");
        let own = &mut self.members[from].own;
        let mut machines = own.split_off(own.len().saturating_sub(count));
        for (machine, lent_at) in &mut machines {
            assert!(
                self.fleet.now.since(*lent_at) >= Config::default().cooldown,
                "{machine} moves twice in the cooldown"
            );
            *lent_at = self.fleet.now;
        }
        self.moves += 1;
        self.loans.insert(id, Loan { from, to, machines });
    }
}

fn run(passes: usize) {
    let (mut market, mut chance) = (Market::new(), Seeded::new(11));
    for _ in 0..passes {
        for member in &mut market.members {
            if chance.below(8) == 0 {
                member.demand = usize::try_from(chance.below(17)).unwrap();
                member.constrained = chance.below(5) == 0;
            }
        }
        for _ in 0..2 {
            market.fleet.wait(15);
            (0..market.members.len()).for_each(|at| market.report(at));
        }
        for step in market.fleet.rebalance() {
            let to: usize = step.split(['>', ' ']).nth(2).unwrap()[1..].parse().unwrap();
            assert!(!market.members[to].constrained, "{step} serves a constrained shortfall");
        }
    }
    println!("{passes} passes, {} moves, {} of them drains", market.moves, market.drains);
    assert!(market.moves > passes, "only {} moves", market.moves);
    assert!(market.drains * 100 < market.moves, "{} drains in {} moves", market.drains, market.moves);
}

#[test]
fn random_demand_causes_no_oscillation_and_few_drains() {
    run(30);
}

#[test]
#[ignore = "takes minutes; `cargo xtask sim rebalance` runs it"]
fn random_demand_causes_no_oscillation_and_few_drains_in_10000_passes() {
    run(10_000);
}
