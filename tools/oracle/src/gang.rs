//! Domain selection for gangs, whose machines must all have the same value of the `Same` key.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bigfleet_engine::Candidate;
use bigfleet_types::MachineState;

use crate::amounts::Amounts;
use crate::pass::{Part, Pass};

/// The capacity that one domain offers a gang.
#[derive(Debug, Clone, Default)]
struct Domain {
    count: usize,
    total: Amounts,
    credit: Amounts,
    own: Amounts,
    near: Amounts,
    /// The part of `credit` not attributed to another current Need; the next field counts its machines.
    unspoken: Amounts,
    unspoken_count: usize,
}

/// The rank of a domain; greater is better. The first element is whether the domain can hold the gang.
/// It must be compared first, because the meaning of the others depends on it.
type Rank = (bool, [i128; 3], Reverse<i128>, usize);

impl Domain {
    /// Ranks the domain for a gang that lacks `deficit`. If the credit covers it, `unspoken` replaces `near` and
    /// `total`, and only its machines count: neither spare capacity nor the machines that siblings bind and
    /// release because of the gang may move it (ADR 7).
    fn rank(&self, deficit: &Amounts) -> Rank {
        let share = |amounts: &Amounts| amounts.coverage(deficit, true);
        let served = self.credit.covers(deficit);
        let count = if served { self.unspoken_count } else { self.count };
        if self.total.covers(deficit) {
            let (near, commitment) =
                if served { (&self.unspoken, &self.unspoken) } else { (&self.near, &self.total) };
            let shares = [share(&self.credit), share(&self.own), share(near)];
            (true, shares, Reverse(commitment.coverage(deficit, false)), count)
        } else {
            // A sibling may preempt a machine because of the gang, and that machine must not move it either.
            let count = if share(&self.credit) == 0 { self.count } else { self.unspoken_count };
            (false, [share(&self.total), share(&self.credit), share(&self.own)], Reverse(0), count)
        }
    }
}

impl Pass<'_> {
    /// Chooses the gang's domain, claims its credit there and acquires the rest, in one step.
    pub(crate) fn settle_gang(&mut self, row: usize) {
        self.progress[row].settled = true;
        let deficit = self.rows[row].aggregate.clone();
        let domains = self.domains(row, &deficit);
        self.progress[row].candidates = candidates(&domains, &deficit);
        // The smallest domain value wins ties. `max_by_key` returns the last maximum, so iterate in reverse.
        let best = domains.iter().rev().max_by_key(|(_, domain)| domain.rank(&deficit));
        let Some((value, domain)) = best else { return };
        let satisfiable = domain.total.covers(&deficit);
        self.progress[row].domain = Some(value.clone());
        self.progress[row].same_satisfiable = satisfiable;
        for unit in self.walk(row) {
            if self.is_in(row, unit, Some(value)) {
                self.credit(row, unit);
            }
        }
        self.acquire(row, Some(value), satisfiable);
    }

    /// Sums, by domain, the unclaimed machines that the gang could use.
    fn domains(&self, row: usize, deficit: &Amounts) -> BTreeMap<String, Domain> {
        let Some(key) = self.rows[row].same_key() else { return BTreeMap::new() };
        let gang = self.rows[row].key();
        let mut domains: BTreeMap<String, Domain> = BTreeMap::new();
        for unit in self.all_units().filter(|unit| !self.is_claimed(*unit)) {
            let of = &self.units[unit];
            let worth = self.contribution(row, unit);
            let (Some(value), true) = (of.domain(key), worth.lessens(deficit)) else { continue };
            let part = self.creditable(row, unit);
            let fits = self.is_suitable(row, unit);
            let acquirable = of.is_acquirable() && fits;
            let own_drain = fits && of.drains_for().is_some_and(|(need, _)| *need == gang);
            if part.is_none() && !acquirable && !own_drain {
                continue;
            }
            let domain = domains.entry(value.to_owned()).or_default();
            domain.count += 1;
            domain.total = domain.total.add(&worth);
            if let Some(part) = part {
                domain.credit = domain.credit.add(&worth);
                if part != Part::Sibling {
                    domain.unspoken_count += 1;
                    domain.unspoken = domain.unspoken.add(&worth);
                }
                if matches!(part, Part::OwnBound | Part::OwnCreating) {
                    domain.own = domain.own.add(&worth);
                }
            }
            if part.is_some() || (acquirable && of.state() == MachineState::Idle) {
                domain.near = domain.near.add(&worth);
            }
        }
        domains
    }
}

/// Returns at most 6 domains for the verdict, best coverage first. They do not affect the decision.
fn candidates(domains: &BTreeMap<String, Domain>, deficit: &Amounts) -> Vec<Candidate> {
    let candidate = |(value, domain): (&String, &Domain)| Candidate {
        domain: value.as_str().into(),
        per_mille: domain.total.per_mille(deficit),
        satisfiable: domain.total.covers(deficit),
    };
    let mut all: Vec<Candidate> = domains.iter().map(candidate).collect();
    all.sort_by_key(|candidate| (Reverse(candidate.per_mille), candidate.domain.clone()));
    all.truncate(6);
    all
}
