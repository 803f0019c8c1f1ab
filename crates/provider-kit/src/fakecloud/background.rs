//! Background tasks of the fake cloud: quota loss and random machine failures. It also starts the market tasks.

use std::time::Duration;

use bigfleet_types::MachineState;
use bigfleet_types::chance::{Rng, Seeded};
use tokio_util::sync::CancellationToken;

use super::control::Control;
use super::market;
use super::options::{Options, Shed};

/// Starts the background tasks that `options` enables.
pub(super) fn start(options: &Options, control: &Control, stop: CancellationToken) {
    if let Some(Shed { at_seconds, keep }) = options.shed {
        let (control, stop) = (control.clone(), stop.clone());
        tokio::spawn(stop.run_until_cancelled_owned(async move {
            tokio::time::sleep(Duration::from_secs(at_seconds)).await;
            match control.shed_speculative(1.0 - keep).await {
                Ok(gone) => {
                    tracing::info!(removed = gone, "removed Speculative machines to simulate a loss of quota")
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot remove Speculative machines to simulate a loss of quota")
                }
            }
        }));
    }
    let seeded = |apart: u64| Seeded::new(options.random_seed.wrapping_add(apart));
    if let Some(stock) = options.stock_outs {
        let running = market::simulate_stock_outs(control.clone(), stock, seeded(1));
        tokio::spawn(stop.clone().run_until_cancelled_owned(running));
    }
    if let Some(prices) = options.market {
        let running = market::simulate_spot_market(control.clone(), prices, seeded(2));
        tokio::spawn(stop.clone().run_until_cancelled_owned(running));
    }
    if options.list_lag_ms > 0 {
        let running = market::record_history(control.clone(), Duration::from_millis(options.list_lag_ms));
        tokio::spawn(stop.clone().run_until_cancelled_owned(running));
    }
    if options.failures_per_second > 0.0 {
        let (control, rate) = (control.clone(), options.failures_per_second);
        let rng = Seeded::new(options.random_seed);
        tokio::spawn(stop.run_until_cancelled_owned(fail_at_random(control, rate, rng)));
    }
}

async fn fail_at_random(control: Control, rate: f64, mut rng: Seeded) {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let mut machines = control.ids_in(MachineState::Configured).await;
        let expected = rate * f64::from(u32::try_from(machines.len()).unwrap_or(u32::MAX));
        for _ in 0..poisson(expected, &mut rng) {
            let Ok(len @ 1..) = u64::try_from(machines.len()) else { break };
            let victim = machines.swap_remove(usize::try_from(rng.below(len)).unwrap_or(0));
            if let Err(error) = control.lose_host(victim.as_str(), "simulated random failure").await {
                tracing::warn!(%error, machine = %victim, "cannot store a simulated random failure");
            }
        }
    }
}

/// Samples a Poisson distribution with Knuth's method. The mean is split into parts so that `exp` does not
/// underflow.
fn poisson(mut expected: f64, rng: &mut impl Rng) -> u64 {
    const PIECE: f64 = 500.0;
    let mut count = 0;
    while expected > 0.0 {
        let limit = (-expected.min(PIECE)).exp();
        expected -= PIECE;
        let mut product = unit(rng);
        while product > limit {
            count += 1;
            product *= unit(rng);
        }
    }
    count
}

/// Returns a random number from 0 to 1 inclusive.
fn unit(rng: &mut impl Rng) -> f64 {
    f64::from(u32::try_from(rng.below(1 << 32)).unwrap_or(u32::MAX)) / f64::from(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn poisson_has_the_requested_mean() {
        let mut rng = Seeded::new(7);
        for expected in [0.0, 0.5, 3.0, 1200.0] {
            let total: u64 = (0..400).map(|_| poisson(expected, &mut rng)).sum();
            let mean = f64::from(u32::try_from(total).unwrap()) / 400.0;
            assert!((mean - expected).abs() <= 0.1 + expected * 0.05, "{expected}: {mean}");
        }
    }
}
