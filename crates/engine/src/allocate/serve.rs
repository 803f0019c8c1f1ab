//! Serving.

use super::acquire::{self, Within};
use super::gang::Choice;
use super::outcome::Outcome;
use super::{spread, unowned};
use crate::base::index::Slot;
use crate::demand::Row;
use crate::model::resource_vector::ResourceVector;
use crate::pass::{Pass, Queues};
use crate::state::AcquisitionRequest;

/// Acquires for a bid, and adds its row to those of the pass.
pub(super) fn serve(
    pass: &mut Pass<'_>,
    queues: &mut Queues,
    AcquisitionRequest { handle, ix, mut credited, shortage }: AcquisitionRequest,
    choice: Option<Box<Choice>>,
) -> Option<Outcome> {
    let (row, local) = (pass.demand.row(ix)?, credited.len());
    pass.rows.push(row);
    pass.serve(ix);
    pass.matching.update(row.profile, &pass.fleet.classes);
    let missing = unowned::count_on(pass, queues, row, choice.as_deref(), &shortage, &mut credited);
    let mut residual = missing.clone();
    let acquired = acquire(pass, queues, row, &credited, choice.as_deref(), &mut residual);
    Some(Outcome {
        handle,
        ix,
        shortage,
        is_packed: false,
        local,
        missing,
        residual,
        credited,
        acquired,
        choice,
        preemption: None,
    })
}

/// Claims free machines for what a row lacks, and takes them off that.
fn acquire(
    pass: &mut Pass<'_>,
    queues: &mut Queues,
    row: &Row,
    credited: &[Slot],
    choice: Option<&Choice>,
    missing: &mut ResourceVector,
) -> Vec<Slot> {
    match choice {
        _ if missing.is_zero() => Vec::new(),
        Some(Choice { domain: None, .. }) => Vec::new(),
        // No money for a gang that cannot start.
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

/// What a row would acquire now. Claims nothing for good.
pub(crate) fn acquire_instead(pass: &mut Pass<'_>, row: &Row, outcome: &Outcome) -> Vec<Slot> {
    // A queue drops exhausted pools, so the queues of the pass cannot be used for a trial.
    let taken = acquire(
        pass,
        &mut Queues::default(),
        row,
        &outcome.credited,
        outcome.choice.as_deref(),
        &mut outcome.missing.clone(),
    );
    taken.iter().for_each(|slot| pass.unclaim(*slot));

    taken
}
