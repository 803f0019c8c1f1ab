//! `cargo xtask mutants`: checks that the tests detect mutations of the engine's phases.
//!
//! cargo-mutants lists the mutants. One build per mutant would take hours, so a single build contains all of them and an
//! environment variable selects one. Only the few mutants outside functions need their own build.

mod known;
mod list;
mod trial;
mod weave;
mod workshop;

use std::collections::BTreeMap;
use std::process::Command;

use anyhow::{Context, Result, bail};

use self::known::Known;
use self::list::Mutant;
use self::trial::{Outcome, Trials};
use self::workshop::Workshop;
use crate::workspace::cargo;

/// The command that installs cargo-mutants.
const INSTALL: &str = "cargo install --locked cargo-mutants";

/// The files to mutate: folding, cost, the three phases, and their caches.
const FILES: [&str; 17] = [
    "crates/engine/src/allocate/*.rs",
    "crates/engine/src/preempt/*.rs",
    "crates/engine/src/reclaim/*.rs",
    "crates/engine/src/pass/change_log.rs",
    "crates/engine/src/pass/domain_capacity.rs",
    "crates/engine/src/pass/offer.rs",
    "crates/engine/src/pass/order.rs",
    "crates/engine/src/pass/queue.rs",
    "crates/engine/src/pass/supply_cache.rs",
    "crates/engine/src/state/bounds.rs",
    "crates/engine/src/state/change_set.rs",
    "crates/engine/src/state/preemption_set.rs",
    "crates/engine/src/state/request.rs",
    "crates/engine/src/demand/fold.rs",
    "crates/engine/src/demand/gang_set.rs",
    "crates/engine/src/model/cost.rs",
    "crates/engine/src/model/decision/shared_candidates.rs",
];

fn mutants() -> Command {
    let mut command = cargo(["mutants", "--package", "bigfleet-engine"]);
    for file in FILES {
        command.args(["--file", file]);
    }
    // Removing an assertion changes no result.
    command.args(["--exclude", "checks.rs"]);
    command
}

/// Tests `sample` mutants, chosen by `seed`, and all that are listed as equivalent.
///
/// Fails if cargo-mutants is missing, if a mutant survives that `mutants/equivalent.txt` does not list, if one that it
/// lists is killed or does not exist, or if no mutant was tested.
pub(crate) fn run(sample: usize, seed: u64) -> Result<()> {
    let list = mutants().args(["--list", "--json"]).output().context("cannot start cargo")?;
    if !list.status.success() {
        let said = String::from_utf8_lossy(&list.stderr);
        bail!("cargo-mutants cannot list the mutants; install it with `{INSTALL}`: {}", said.trim());
    }
    let all = list::read(&String::from_utf8_lossy(&list.stdout))?;
    let known = Known::read()?;
    let mut chosen = choose(&all, sample, seed);
    chosen.retain(|mutant| !known.explains(&mutant.name));
    chosen.extend(known.find_in(&all)?);
    println!("{} of {} mutants, seed {seed}", chosen.len(), all.len());
    let (woven, alone): (Vec<&Mutant>, Vec<&Mutant>) =
        chosen.into_iter().partition(|mutant| mutant.function.is_some());
    let numbered: BTreeMap<usize, &Mutant> = woven.into_iter().enumerate().map(|(n, m)| (n + 1, m)).collect();
    let workshop = Workshop::open()?;
    let unviable = workshop.weave(&numbered)?;
    let trials = Trials::of(workshop.tests()?)?;
    let mut report = Report { unviable: unviable.len(), ..Report::default() };
    for (number, mutant) in numbered.iter().filter(|(number, _)| !unviable.contains(number)) {
        report.add(mutant, &trials.run(*number)?, &known);
    }
    // Mutants outside functions cannot be selected at run time. They go last, because each replaces the woven file.
    for mutant in alone {
        if workshop.alter(mutant)? {
            report.add(mutant, &trials.run(0)?, &known);
        } else {
            report.unviable += 1;
        }
        workshop.restore(mutant)?;
    }
    report.finish()
}

#[derive(Default)]
struct Report {
    unviable: usize,
    killed: usize,
    timed_out: usize,
    explained: usize,
    survived: Vec<String>,
    misjudged: Vec<String>,
}

impl Report {
    fn add(&mut self, mutant: &Mutant, outcome: &Outcome, known: &Known) {
        let equivalent = known.explains(&mutant.name);
        match outcome {
            Outcome::Survived if equivalent => self.explained += 1,
            Outcome::Survived => {
                println!("SURVIVED {}", mutant.listed);
                self.survived.push(mutant.listed.clone());
            }
            Outcome::Killed(by) => {
                self.killed += 1;
                println!("killed   {} ({by})", mutant.listed);
                if equivalent {
                    self.misjudged.push(format!("{} ({by})", mutant.name));
                }
            }
            // An equivalent mutant may be slower, so its timeout is not a failure.
            Outcome::TimedOut if equivalent => self.explained += 1,
            Outcome::TimedOut => {
                self.timed_out += 1;
                println!("time out {}", mutant.listed);
            }
        }
    }

    fn finish(self) -> Result<()> {
        println!(
            "{} killed, {} timed out, {} do not compile, {} make no difference, {} survived",
            self.killed,
            self.timed_out,
            self.unviable,
            self.explained,
            self.survived.len()
        );
        if !self.misjudged.is_empty() {
            bail!(
                "a test killed these mutants; remove them from equivalent.txt: {}",
                self.misjudged.join("; ")
            );
        }
        if !self.survived.is_empty() {
            bail!(
                "{} mutants survived (listed above as SURVIVED); add tests that kill them",
                self.survived.len()
            );
        }
        if self.killed + self.timed_out == 0 {
            bail!("no mutant that changes a result was tested; raise --sample");
        }
        Ok(())
    }
}

/// `sample` of the mutants: those whose hashes with `seed` are lowest.
fn choose(all: &[Mutant], sample: usize, seed: u64) -> Vec<&Mutant> {
    let mut keyed: Vec<(u64, &Mutant)> =
        all.iter().map(|mutant| (hash(seed, &mutant.name), mutant)).collect();
    keyed.sort_unstable_by_key(|(hash, mutant)| (*hash, &mutant.name));
    keyed.into_iter().take(sample).map(|(_, mutant)| mutant).collect()
}

/// Seeded FNV-1a. Names contain no line numbers, so unrelated edits do not change the sample.
fn hash(seed: u64, text: &str) -> u64 {
    let start = 0xcbf2_9ce4_8422_2325 ^ seed.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    text.bytes().fold(start, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_follows_from_its_seed() {
        let of = |n: usize| Mutant { name: format!("file.rs: replace {n} with -"), ..Mutant::default() };
        let all: Vec<Mutant> = (0..300).map(of).collect();
        let names = |sample, seed| choose(&all, sample, seed).into_iter().map(|m| m.name.clone()).collect();
        let (first, again, other): (Vec<_>, Vec<_>, Vec<_>) = (names(200, 1), names(200, 1), names(200, 2));
        assert_eq!((first.len(), &first), (200, &again));
        assert_ne!(first, other);
        assert_eq!(choose(&all, 1000, 1).len(), 300);
    }

    #[test]
    fn a_run_fails_if_it_kills_nothing_or_a_listed_mutant() {
        let known = Known::parse("# why\nlisted").unwrap();
        let finish = |name: &str, outcome| {
            let mut report = Report::default();
            report.add(&Mutant { name: name.into(), ..Mutant::default() }, &outcome, &known);
            report.finish().map_err(|error| error.to_string())
        };
        finish("other", Outcome::Killed("test".into())).unwrap();
        assert!(finish("listed", Outcome::Killed("test".into())).unwrap_err().contains("remove them"));
        assert!(finish("listed", Outcome::Survived).unwrap_err().contains("--sample"));
    }
}
