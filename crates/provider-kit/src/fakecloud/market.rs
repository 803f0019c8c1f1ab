//! Periodic simulations: spot prices, spot interruptions (more likely at higher prices), stock-outs and List lag.
//! Random choices follow from the seed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::chance::{Rng, Seeded};
use bigfleet_types::{CapacityType, MachineState};

use super::class_key::ClassKey;
use super::control::Control;
use super::options::{Market, StockOuts};
use crate::table::wire_state;

/// Returns a random number that is at least 0 and below 1.
fn unit(rng: &mut impl Rng) -> f64 {
    f64::from(u32::try_from(rng.below(1 << 32)).unwrap_or(u32::MAX)) / (f64::from(u32::MAX) + 1.0)
}

/// Returns the next price offset of a random walk. Steps are at most `swing / 5`, and the result is within
/// ±`swing`.
fn step(now: f64, swing: f64, rng: &mut impl Rng) -> f64 {
    let by = (unit(rng) * 2.0 - 1.0) * swing / 5.0;
    (now + by).clamp(-swing, swing)
}

/// Moves the spot price of every class, and interrupts spot hosts.
pub(super) async fn simulate_spot_market(control: Control, market: Market, mut rng: Seeded) {
    let every = Duration::from_millis(market.every_ms);
    // Each machine's initial price and interruption probability, and each class's relative offset from them.
    let mut base: BTreeMap<String, (f64, f64)> = BTreeMap::new();
    let mut offsets: BTreeMap<ClassKey, f64> = BTreeMap::new();
    loop {
        tokio::time::sleep(every).await;
        let spot = i32::from(CapacityType::Spot as u8);
        let machines: Vec<_> = control.machines().into_iter().filter(|m| m.capacity_type == spot).collect();
        let classes: BTreeSet<ClassKey> = machines.iter().map(|m| ClassKey::of(m)).collect();
        for class in classes {
            let offset = offsets.entry(class).or_default();
            *offset = step(*offset, market.swing, &mut rng);
        }
        for machine in machines {
            let offset = offsets.get(&ClassKey::of(&machine)).copied().unwrap_or(0.0);
            let (price, risk) = *base
                .entry(machine.id.clone())
                .or_insert((machine.price_per_hour, machine.interruption_probability));
            let risk = (risk * (1.0 + offset)).clamp(f64::MIN_POSITIVE, 1.0);
            let moved = control
                .edit(&machine.id, |instance| {
                    instance.price_per_hour = price * (1.0 + offset);
                    instance.interruption_probability = risk;
                })
                .await;
            let taken = has_host(&machine) && unit(&mut rng) < risk * hours(every) * market.speed;
            let told = match moved {
                Ok(_) if taken => {
                    let reason = format!(
                        "simulated spot interruption at {:.4} dollars an hour",
                        price * (1.0 + offset)
                    );
                    control.lose_host(&machine.id, &reason).await
                }
                other => other,
            };
            if let Err(error) = told {
                tracing::warn!(%error, machine = machine.id, "cannot store a simulated spot price or interruption");
            }
        }
    }
}

fn hours(duration: Duration) -> f64 {
    duration.as_secs_f64() / 3600.0
}

fn has_host(machine: &pb::Machine) -> bool {
    let gone = [MachineState::Failed, MachineState::Deleting].map(wire_state);
    machine.host.is_some() && !gone.contains(&machine.state)
}

/// Chooses at random, once per period, which classes are out of stock.
pub(super) async fn simulate_stock_outs(control: Control, stock: StockOuts, mut rng: Seeded) {
    let mut out = BTreeSet::new();
    loop {
        let classes: BTreeSet<ClassKey> = control.machines().iter().map(|m| ClassKey::of(m)).collect();
        for class in classes {
            let gone = unit(&mut rng) < stock.chance;
            if gone != out.contains(&class) {
                control.stock_out(class.clone(), gone);
                if gone {
                    out.insert(class)
                } else {
                    out.remove(&class)
                };
            }
        }
        tokio::time::sleep(Duration::from_millis(stock.period_ms)).await;
    }
}

/// Records snapshots of the machines periodically, for a lagging List.
pub(super) async fn record_history(control: Control, lag: Duration) {
    loop {
        control.note_past(Instant::now(), lag);
        tokio::time::sleep((lag / 8).max(Duration::from_millis(5))).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prices_stay_within_their_swing_and_follow_from_the_seed() {
        let walk = |seed| {
            let mut rng = Seeded::new(seed);
            let mut now = 0.0;
            (0..1000)
                .map(|_| {
                    now = step(now, 0.5, &mut rng);
                    now
                })
                .collect::<Vec<f64>>()
        };
        let first = walk(7);
        assert!(first.iter().all(|price| (-0.5..=0.5).contains(price)));
        assert!(first.iter().any(|p| *p > 0.2) && first.iter().any(|p| *p < -0.2), "it moves");
        assert_eq!(first, walk(7));
        assert_ne!(first, walk(8));
    }
}
