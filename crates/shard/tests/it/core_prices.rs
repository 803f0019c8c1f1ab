//! Which clusters get a price list, and which get its changes.

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_types::{MachineState, NanoDollars};

use crate::core_reporter::{Reporter, listed, machine, world};
use crate::core_world::{World, config};

const TYPES: usize = 20;

fn fleet() -> World {
    let slot = |n| {
        let mut slot = machine(&format!("s{n:03}"), MachineState::Speculative);
        slot.instance_type = format!("type-{}", n % TYPES).into();
        slot
    };
    world(config(), (0..5 * TYPES).map(slot))
}

fn asking(world: &mut World, name: &str, accepts_changes: bool) -> Reporter {
    let mut operator = Reporter::connect(world, name);
    (operator.node_report().want_prices, operator.node_report().accepts_price_changes) =
        (true, accepts_changes);
    operator.send(world);
    operator
}

/// The kind of each frame with prices, and the number of its offerings.
fn received(operator: &Reporter, world: &World) -> Vec<(&'static str, usize)> {
    let prices = |frame: &Payload| match frame {
        Payload::PriceList(list) => Some(("list", list.offerings.len())),
        Payload::PriceChanges(changes) => Some(("changes", changes.offerings.len())),
        _ => None,
    };
    operator.frames(world).filter_map(prices).collect()
}

#[test]
fn a_new_price_is_sent_as_a_change_and_older_operators_get_the_whole_list() {
    let mut world = fleet();
    let (new, old) = (asking(&mut world, "new", true), asking(&mut world, "old", false));
    for slot in world.model.machines.values_mut().filter(|slot| &*slot.instance_type == "type-3") {
        slot.price = NanoDollars::from_dollars(0.5).unwrap();
    }
    world.seconds(700);
    assert_eq!(received(&new, &world), [("list", TYPES), ("changes", 1)]);
    assert_eq!(received(&old, &world), [("list", TYPES), ("list", TYPES)]);

    let reconnected = asking(&mut world, "new", true);
    assert_eq!(received(&reconnected, &world), [("list", TYPES), ("changes", 1)]);
}

#[test]
fn purchases_go_on_while_all_prices_change_every_minute() {
    let mut world = fleet();
    let mut operator = asking(&mut world, "a", true);
    for minute in 1..=12 {
        for (n, slot) in (0..).zip(world.model.machines.values_mut()) {
            slot.price = NanoDollars::from_dollars(1.0 + f64::from((n % 20 + minute) % 13) / 10.0).unwrap();
        }
        operator.rollup.needs = vec![listed(0, &[(minute.into(), 8)])];
        for _ in 0..6 {
            operator.send(&mut world);
            world.seconds(10);
        }
        assert_eq!(world.count(MachineState::Configured), usize::try_from(minute).unwrap());
    }
    let lists = received(&operator, &world);
    assert!((2..=4).contains(&lists.len()), "{lists:?}");
}
