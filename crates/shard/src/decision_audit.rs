//! Decision audits: compares an incremental decision with a full pass over a copy of the engine's state.
//!
//! The decision thread makes the copy in slices, and the comparison runs on another thread. A difference is
//! always a bug in BigFleet. It is counted, logged and saved to files, and the engine's incremental state is
//! invalidated.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bigfleet_engine::{Action, Decisions, Mark, Marks, Shortfall, Snapshot, Verdict};
use bigfleet_types::{ClusterId, MachineId, NeedKey, UnixNanos};

use itertools::Itertools as _;

use crate::cause::reason_label;
use crate::published::Published;

mod files;

pub use files::KeepError;

/// The most differing rows that are logged.
const MAX_LOGGED_ROWS: usize = 10;

/// The input of one audit.
#[derive(Debug)]
pub struct DecisionAudit {
    /// The cycle whose decision is audited.
    pub cycle: u64,
    /// The time of the decision.
    pub now: UnixNanos,
    /// The engine's state.
    pub content: Snapshot,
    /// The clusters of the machines in transition, which the engine does not always keep.
    pub homes: BTreeMap<MachineId, ClusterId>,
    /// The claims and excess timers after the decision.
    pub marks: Marks,
    /// The audited decision.
    pub answer: Arc<Published>,
}

/// The differences that an audit found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Divergence {
    /// The number of actions, claims, excess timers, verdicts and shortfalls that differ.
    pub rows: usize,
    /// Human-readable descriptions of the first differences.
    pub first: Vec<String>,
    /// Where the state and both decisions were saved, or why that failed. `None` if saving was not requested.
    pub kept: Option<Result<PathBuf, String>>,
}

/// A full pass over the content.
struct Full {
    decisions: Decisions,
    marks: Vec<Mark>,
}

impl DecisionAudit {
    /// Runs a full pass and compares the results. Takes as long as a cold start.
    #[must_use]
    pub fn check(&self) -> Option<Divergence> {
        self.compare().map(|(_, divergence)| divergence)
    }

    /// Like [`Self::check`], and saves the state and both decisions under `data_dir` if they differ.
    #[must_use]
    pub fn check_and_keep(&self, data_dir: &Path) -> Option<Divergence> {
        let (full, divergence) = self.compare()?;
        let kept = files::keep(self, &full, data_dir).map_err(|error| error.to_string());
        Some(Divergence { kept: Some(kept), ..divergence })
    }

    fn compare(&self) -> Option<(Full, Divergence)> {
        let (decisions, marks) = self.content.decide(self.now);
        let full = Full { decisions, marks };
        let (live, live_marks) = (&self.answer.decisions, self.content.marked(&self.marks));
        let is_same = live.actions == full.decisions.actions
            && live.verdicts == full.decisions.verdicts
            && live.shortfalls == full.decisions.shortfalls;
        if is_same && live_marks == full.marks {
            return None;
        }
        let mut rows = Rows::default();
        let by_machine = |marks: &[Mark]| -> BTreeMap<MachineId, Mark> {
            marks.iter().map(|mark| (mark.machine.clone(), mark.clone())).collect()
        };
        rows.compare(
            "machine",
            &by_machine(&live_marks),
            &by_machine(&full.marks),
            ToString::to_string,
            mark,
        );
        let actions = |decisions: &'_ Decisions| -> BTreeMap<MachineId, Action> {
            decisions.actions.iter().map(|action| (action.machine.clone(), action.clone())).collect()
        };
        rows.compare("action on", &actions(live), &actions(&full.decisions), ToString::to_string, action);
        let verdicts = |decisions: &Decisions| -> BTreeMap<_, Arc<Verdict>> {
            decisions.verdicts.iter().map(|verdict| (verdict.identity(), verdict.clone())).collect()
        };
        rows.compare(
            "verdict of",
            &verdicts(live),
            &verdicts(&full.decisions),
            |(of, _)| key(of),
            |v| verdict(v),
        );
        let shortfalls = |decisions: &Decisions| -> BTreeMap<NeedKey, Shortfall> {
            decisions.shortfalls.iter().map(|shortfall| (shortfall.key.clone(), shortfall.clone())).collect()
        };
        rows.compare("shortfall of", &shortfalls(live), &shortfalls(&full.decisions), key, shortfall);
        if rows.number == 0 {
            rows.add(|| "the order of actions, verdicts or shortfalls".to_owned());
        }
        Some((full, Divergence { rows: rows.number, first: rows.first, kept: None }))
    }
}

/// The rows that differ.
#[derive(Default)]
struct Rows {
    number: usize,
    first: Vec<String>,
}

impl Rows {
    fn add(&mut self, describe: impl FnOnce() -> String) {
        self.number += 1;
        if self.first.len() < MAX_LOGGED_ROWS {
            self.first.push(describe());
        }
    }

    fn compare<K: Ord, V: PartialEq>(
        &mut self,
        what: &str,
        live: &BTreeMap<K, V>,
        full: &BTreeMap<K, V>,
        name: impl Fn(&K) -> String,
        describe: impl Fn(&V) -> String,
    ) {
        let of = |value: Option<&V>| value.map_or_else(|| "nothing".to_owned(), &describe);
        for (key, value) in live {
            let other = full.get(key);
            if other != Some(value) {
                self.add(|| format!("{what} {}: {}, full pass {}", name(key), describe(value), of(other)));
            }
        }
        for (key, value) in full.iter().filter(|(key, _)| !live.contains_key(*key)) {
            self.add(|| format!("{what} {}: nothing, full pass {}", name(key), describe(value)));
        }
    }
}

fn key(key: &NeedKey) -> String {
    format!("{} {} {:?}", key.cluster, key.fingerprint, key.group.as_str())
}

fn mark(mark: &Mark) -> String {
    let claimed = if mark.claimed { "claimed" } else { "not claimed" };
    let since = mark.excess_since.map(|since| format!(", excess since {}", since.0)).unwrap_or_default();
    format!("{claimed}{since}")
}

fn action(action: &Action) -> String {
    let cluster = action.cluster.as_ref().map(|cluster| format!(" {cluster}")).unwrap_or_default();
    let need = action.need_key.as_ref().map(|need| format!(" for {}", key(need))).unwrap_or_default();
    format!("{}{cluster}{need} with {} s of grace", action.kind, action.grace.as_secs())
}

fn verdict(verdict: &Verdict) -> String {
    let Verdict { satisfied, residual, claimed, bootstraps, provisions, reason, supply, same, .. } = verdict;

    let gangs = verdict.gangs.iter().filter(|gang| gang.satisfied).count();
    let victims = verdict.preemption.as_ref().map_or(0, |preemption| preemption.victims);
    let reason = reason_label(*reason);
    let supply = supply.as_ref().map_or_else(
        || "not counted".to_owned(),
        |supply| {
            format!(
                "{} Idle, {} Configured, {} Speculative",
                supply.idle, supply.configured, supply.speculative
            )
        },
    );
    let domain = same.as_ref().and_then(|same| same.domain.as_deref()).unwrap_or("none");
    let candidates = same.iter().flat_map(|same| &same.candidates);
    let candidates =
        candidates.map(|candidate| format!("{} {}/1000", candidate.domain, candidate.per_mille)).join(", ");
    format!(
        "satisfied {satisfied}, residual {{{residual}}}, claimed {claimed}, bootstraps {bootstraps}, \
         provisions {provisions}, reason {reason}, supply {supply}, domain {domain} of [{candidates}], \
         gangs {gangs} of {}, victims {victims}",
        verdict.gangs.len()
    )
}

fn shortfall(shortfall: &Shortfall) -> String {
    format!("{{{}}}, preempted {}", shortfall.deficit, shortfall.preempted)
}
