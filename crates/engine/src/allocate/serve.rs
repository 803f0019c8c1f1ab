//! Serves one request for shared machines: unowned machines first, then free ones.

use super::acquire::{self, Within};
use super::gang::Choice;
use super::outcome::Outcome;
use super::{limited_gang, spread, unowned};
use crate::base::index::Slot;
use crate::demand::Row;
use crate::model::resource_vector::ResourceVector;
use crate::pass::{Allowance, Pass, Queues};
use crate::state::AcquisitionRequest;

/// Acquires machines for a request, and appends its row to those of the pass.
pub(super) fn serve(
    pass: &mut Pass<'_>,
    queues: &mut Queues,
    mut request: AcquisitionRequest,
    choice: Option<Box<Choice>>,
) -> Option<Outcome> {
    let AcquisitionRequest { ix, credited, shortage, .. } = &mut request;
    let (row, local) = (pass.demand.row(*ix)?, credited.len());
    pass.rows.push(row);
    pass.serve(*ix);
    pass.matching.update(row.profile, &pass.fleet.classes);
    let mut allowance = pass.allowance(row);
    let domain = choice.as_ref().and_then(|choice| choice.domain);
    let is_refused = domain
        .is_some_and(|domain| !limited_gang::fits(pass, row, domain, &shortage.amounts, &mut allowance));
    // Unowned machines are already paid for, so they are used before anything is acquired.
    let missing = match is_refused {
        true => shortage.amounts.clone(),
        false => {
            unowned::count_on(pass, queues, row, choice.as_deref(), shortage, (credited, &mut allowance))
        }
    };
    let mut residual = missing.clone();
    let acquired = match is_refused {
        true => Vec::new(),
        false => acquire(pass, queues, row, credited, choice.as_deref(), (&mut residual, &mut allowance)),
    };
    pass.commit(allowance, (!residual.is_zero()).then_some(*ix));
    Some(Outcome { request, is_packed: false, local, missing, residual, acquired, choice, preemption: None })
}

/// Claims free machines for a row and subtracts them from `missing`.
fn acquire(
    pass: &mut Pass<'_>,
    queues: &mut Queues,
    row: &Row,
    credited: &[Slot],
    choice: Option<&Choice>,
    missing: (&mut ResourceVector, &mut Allowance),
) -> Vec<Slot> {
    match choice {
        _ if missing.0.is_zero() => Vec::new(),
        Some(Choice { domain: None, .. }) => Vec::new(),
        // Buy nothing for a gang that cannot be completed.
        Some(choice) => acquire::acquire(
            pass,
            queues,
            row,
            missing,
            Within { domain: choice.domain, buys: choice.satisfiable },
        ),
        None if pass.matching.spread(row.profile).is_empty() => {
            acquire::acquire(pass, queues, row, missing, Within::ANYWHERE)
        }
        None => spread::acquire(pass, queues, row, credited, missing),
    }
}

/// The machines that a row would acquire now. All claims are released again.
pub(crate) fn acquire_instead(pass: &mut Pass<'_>, row: &Row, outcome: &Outcome) -> Vec<Slot> {
    // A queue drops exhausted pools, so the queues of the pass cannot be used for a trial.
    let mut allowance = pass.allowance(row);
    let taken = acquire(
        pass,
        &mut Queues::default(),
        row,
        &outcome.request.credited,
        outcome.choice.as_deref(),
        (&mut outcome.missing.clone(), &mut allowance),
    );
    taken.iter().for_each(|slot| pass.unclaim(*slot));
    taken
}
