//! An exhaustive check of one transfer of two machines, driven by the leader's real `next_step`.
//!
//! At any point a shard may crash before or after its write, a second leader may take over while the first goes on
//! answering, a report or an answer may be lost or late, the recipient may give machines back, and the donor may lose
//! the machines' domain to a third shard. A shard gives a machine up at once, and uses one only when that is on disk.

use bigfleet_coordinator::leader::transfer::{Abort, Side, Step, next_step};
use bigfleet_proto::v1alpha1::OpenTransfer;
use bigfleet_proto::v1alpha1::open_transfer::State as Stage;
use stateright::{Checker, HasDiscoveries, Model, Property};

const DONOR: usize = 0;
const RECIPIENT: usize = 1;
/// Sets of machines are bits.
const ALL: u8 = 0b11;

/// What a shard stores, and so reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
struct Stored {
    record: Option<(Stage, u8)>,
    /// The latest leader that it has heard from.
    epoch: usize,
    lost_domain: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Order {
    Offer,
    Adopt(u8),
    GiveUp,
    Forget,
    Settle(u8),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
struct Shard {
    memory: Stored,
    disk: Stored,
    /// The answer to its latest report, on its way.
    answer: Option<(usize, Option<Order>)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
struct World {
    shards: [Shard; 2],
    /// By leader and shard, the latest accepted report.
    views: [[Option<Stored>; 2]; 2],
    /// A report that is delayed on its way to the second leader, which has no later one of that shard.
    late: Option<(usize, Stored)>,
    /// The first leader has not seen its offer recorded.
    offering: bool,
    /// The domain has gone to a third shard.
    granted: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Report { shard: usize, leader: usize },
    DelayReport(usize),
    DeliverLate,
    Receive(usize),
    Write(usize),
    Crash(usize),
    FinishDrain,
    GiveBack(u8),
    LoseDomain,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Variant {
    Correct,
    /// The leader uses reports that do not carry its epoch.
    TrustsOldReports,
    /// The donor takes back what was not adopted in time.
    DonorTimesOut,
}

fn wire(stored: Option<Stored>) -> Option<OpenTransfer> {
    let (stage, machines) = stored?.record?;
    let machine_ids =
        [1, 2].into_iter().filter(|bit| machines & bit != 0).map(|bit| bit.to_string()).collect();
    Some(OpenTransfer { state: stage.into(), machine_ids, ..OpenTransfer::default() })
}

impl Stored {
    fn machines(self) -> u8 {
        self.record.map_or(0, |(_, machines)| machines)
    }

    fn execute(&mut self, order: Order) {
        self.record = match (order, self.record) {
            (Order::Offer, None) if !self.lost_domain => Some((Stage::Draining, ALL)),
            (Order::Adopt(machines), None) => Some((Stage::Adopted, machines)),
            (Order::GiveUp, _) => Some((Stage::Adopted, 0)),
            (Order::Forget, _) => None,
            (Order::Settle(kept), Some((_, lent))) if lent & kept == 0 => None,
            (Order::Settle(kept), Some((Stage::Released, lent))) => Some((Stage::Lent, lent & kept)),
            (Order::Settle(kept), Some((stage, lent))) => Some((stage, lent & kept)),
            (_, record) => record,
        };
    }
}

impl World {
    /// The machines that the donor, the recipient and the third shard may act on.
    fn usable(&self) -> [u8; 3] {
        let [donor, recipient] = self.shards;
        let owned = |stored: Stored| if stored.lost_domain { 0 } else { ALL & !stored.machines() };
        let borrowed = recipient.memory.machines() & recipient.disk.machines();
        [owned(donor.memory) & owned(donor.disk), borrowed, if self.granted { ALL } else { 0 }]
    }
}

impl Variant {
    fn order(self, world: &World, leader: usize, shard: usize) -> Option<Order> {
        let view = world.views[leader]
            .map(|report| report.filter(|r| r.epoch == leader || self == Self::TrustsOldReports));
        view[shard]?;
        if world.offering && (leader, shard) == (0, DONOR) {
            return Some(Order::Offer);
        }
        let listed = view.map(wire);
        let side = |at: usize| {
            view[at].map_or(Side::Unknown, |_| listed[at].as_ref().map_or(Side::Absent, Side::Lists))
        };
        let bits = |ids: Vec<String>| ids.iter().map(|id| id.parse::<u8>().unwrap()).sum();
        let step = next_step(side(DONOR), side(RECIPIENT), Abort::No);
        Some(match step.filter(|step| step.is_for_donor() == (shard == DONOR))? {
            Step::Adopt(ids) => Order::Adopt(bits(ids)),
            Step::GiveUp => Order::GiveUp,
            Step::Forget => Order::Forget,
            Step::Settle(ids) => Order::Settle(bits(ids)),
            Step::TakeBack => Order::Settle(0),
        })
    }

    fn accept(world: &mut World, leader: usize, shard: usize, report: Stored) {
        world.views[leader][shard] = Some(report);
        world.offering &= (leader, shard) != (0, DONOR) || (report.record.is_none() && report.epoch == 0);
        world.granted |= report.lost_domain && report.record.is_none();
    }

    fn apply(self, mut world: World, action: Action) -> World {
        match action {
            Action::Report { shard, leader } => {
                let report = world.shards[shard].disk;
                Self::accept(&mut world, leader, shard, report);
                world.late.take_if(|(sender, _)| (*sender, leader) == (shard, 1));
                world.shards[shard].answer = Some((leader, self.order(&world, leader, shard)));
            }
            Action::DelayReport(shard) => {
                world.late = Some((shard, world.shards[shard].disk));
                world.shards[shard].answer = None;
            }
            Action::DeliverLate => {
                if let Some((shard, report)) = world.late.take() {
                    Self::accept(&mut world, 1, shard, report);
                }
            }
            Action::Receive(shard) => {
                let Shard { memory, answer, .. } = &mut world.shards[shard];
                if let Some((epoch, order)) = answer.take().filter(|(e, _)| *e >= memory.epoch) {
                    memory.epoch = memory.epoch.max(epoch);
                    order.into_iter().for_each(|order| memory.execute(order));
                }
            }
            Action::Write(shard) => world.shards[shard].disk = world.shards[shard].memory,
            Action::Crash(shard) => {
                let disk = world.shards[shard].disk;
                world.shards[shard] = Shard { memory: disk, disk, answer: None };
            }
            Action::FinishDrain => {
                let record = &mut world.shards[DONOR].memory.record;
                match *record {
                    Some((Stage::Draining, machines)) => *record = Some((Stage::Released, machines)),
                    Some((Stage::Released, _)) if self == Self::DonorTimesOut => *record = None,
                    _ => {}
                }
            }
            Action::GiveBack(machines) => {
                world.shards[RECIPIENT].memory.record.iter_mut().for_each(|(_, held)| *held &= !machines);
            }
            Action::LoseDomain => {
                let memory = &mut world.shards[DONOR].memory;
                memory.lost_domain = true;
                memory.record.iter_mut().for_each(|(stage, _)| *stage = Stage::Recalled);
            }
        }
        self.merge_equivalents(world)
    }

    /// Forgets what can no longer make a difference, which keeps the search small.
    fn merge_equivalents(self, mut world: World) -> World {
        let is_fenced = |epoch: usize, shard: &Shard| epoch < shard.disk.epoch;
        for shard in &mut world.shards {
            let Some((epoch, order)) = shard.answer else { continue };
            if is_fenced(epoch, shard) || (order.is_none() && epoch <= shard.disk.epoch) {
                shard.answer = None;
            }
        }
        for (leader, views) in world.views.iter_mut().enumerate() {
            for (shard, view) in views.iter_mut().enumerate() {
                // The report of one shard matters only for the answers to the other.
                let is_read = !is_fenced(leader, &world.shards[1 - shard]);
                view.take_if(|report| !is_read || (report.epoch != leader && self != Self::TrustsOldReports));
                view.iter_mut().for_each(|report| report.lost_domain = false);
            }
        }
        world.late.take_if(|(_, report)| report.epoch != 1 && self != Self::TrustsOldReports);
        world.offering &= !is_fenced(0, &world.shards[DONOR]);
        world
    }

    /// Where the world ends when faults stop and the second leader stays.
    fn settle(self, mut world: World) -> World {
        let exchange =
            |shard| [Action::Report { shard, leader: 1 }, Action::Receive(shard), Action::Write(shard)];
        loop {
            let round =
                [Action::FinishDrain].into_iter().chain([DONOR, RECIPIENT].into_iter().flat_map(exchange));
            let next = round.fold(world, |world, action| self.apply(world, action));
            if next == world {
                return world;
            }
            world = next;
        }
    }
}

impl Model for Variant {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        vec![World { offering: true, ..World::default() }]
    }

    fn actions(&self, _: &World, actions: &mut Vec<Action>) {
        for shard in [DONOR, RECIPIENT] {
            actions.extend([0, 1].map(|leader| Action::Report { shard, leader }));
            actions.extend(
                [Action::DelayReport, Action::Receive, Action::Write, Action::Crash].map(|make| make(shard)),
            );
        }
        // The machines are alike, so the order in which they go back does not matter.
        actions.extend([Action::GiveBack(0b01), Action::GiveBack(ALL)]);
        actions.extend([Action::DeliverLate, Action::FinishDrain, Action::LoseDomain]);
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        Some(self.apply(*world, action)).filter(|next| next != world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let single_owner = Property::always("single owner", |_, world: &World| {
            let [donor, recipient, third] = world.usable();
            donor & recipient == 0 && (donor | recipient) & third == 0
        });
        if *self != Self::Correct {
            return vec![single_owner];
        }
        vec![
            single_owner,
            Property::always("no machine is lost", |model: &Self, world: &World| {
                // Every other state leads to one of these by a write, a crash or a lost message.
                let is_calm = |shard: &Shard| shard.answer.is_none() && shard.memory == shard.disk;
                if world.late.is_some() || !world.shards.iter().all(is_calm) {
                    return true;
                }
                let settled = model.settle(*world);
                let returned = model.settle(model.apply(settled, Action::GiveBack(ALL)));
                settled.usable().iter().sum::<u8>() == ALL
                    && returned.shards.iter().all(|s| s.disk.record.is_none())
            }),
            Property::sometimes("each has one machine", |_, world: &World| world.usable() == [0b01, 0b10, 0]),
            Property::sometimes("a loan is recalled", |_, world: &World| {
                world.granted && world.shards[RECIPIENT].disk.record.is_some()
            }),
        ]
    }
}

#[test]
fn no_interleaving_gives_a_machine_two_owners_or_loses_one() {
    let checker = Variant::Correct.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    println!("{} states", checker.unique_state_count());
    checker.assert_properties();
}

#[test]
fn each_broken_variant_gives_a_machine_two_owners() {
    for variant in [Variant::DonorTimesOut, Variant::TrustsOldReports] {
        let checker = variant.checker().spawn_bfs().join();
        assert!(checker.discovery("single owner").is_some(), "{variant:?} passes");
    }
}
