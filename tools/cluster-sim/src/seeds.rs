//! Runs a property on many seeds.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::ops::AddAssign;
use std::panic::{RefUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;

use anyhow::Result;

use crate::coverage::Coverage;

const PROGRESS_EVERY: u64 = 100;

/// Checks `count` seeds from `first` on all cores, and prints the failures, the coverage of each rule and the sums of
/// what `check` counts.
/// `name` is the subcommand of `cargo xtask sim`. Returns whether all passed. The coverage stays with the calling thread.
///
/// # Errors
/// The number of cores is unknown.
pub fn run_seeds<N: AddAssign + Default + Send + std::fmt::Debug, E: Display>(
    name: &str,
    first: u64,
    count: u64,
    check: impl Fn(u64) -> Result<BTreeMap<&'static str, N>, E> + Sync + RefUnwindSafe,
) -> Result<bool> {
    let (next, check, cores) = (&AtomicU64::new(0), &check, std::thread::available_parallelism()?.get());
    let (sender, results) = mpsc::channel();
    let (mut events, mut failures) = (BTreeMap::<_, N>::new(), Vec::new());
    let mut coverage = Coverage::default();
    std::thread::scope(|scope| {
        for sender in std::iter::repeat_n(sender, cores) {
            scope.spawn(move || {
                let offsets = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
                offsets.take_while(|offset| *offset < count).try_for_each(|offset| {
                    let seed = first.wrapping_add(offset);
                    let result = catch_unwind(|| check(seed).map_err(|violation| violation.to_string()));
                    let result = result.unwrap_or_else(|_| Err("the run panicked".to_owned()));
                    sender.send((seed, result, Coverage::take())).map_err(drop)
                })
            });
        }
        for (done, (seed, result, covered)) in (1..).zip(results) {
            coverage.add(covered);
            match result {
                Ok(counts) => counts.into_iter().for_each(|(kind, n)| *events.entry(kind).or_default() += n),
                Err(violation) => {
                    println!("seed {seed}: {violation}");
                    failures.push(seed);
                }
            }
            if done % PROGRESS_EVERY == 0 {
                eprintln!("{done} of {count} seeds run");
            }
        }
    });
    println!("{coverage}{} of {count} seeds passed, with {events:?}", count - failures.len() as u64);
    coverage.put_back();
    failures.sort_unstable();
    if let Some(seed) = failures.first() {
        println!("failing seeds: {failures:?}");
        println!("for a timeline, run: cargo xtask sim {name} --seed {seed}");
    }
    Ok(failures.is_empty())
}
