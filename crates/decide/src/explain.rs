//! Explains a decision as one page of text per question.
//!
//! The page names Needs as a roll-up does, groups machines by class for each Need, and describes every rule
//! in plain words. The output is deterministic.

mod action;
mod need;
mod page;
mod units;

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_engine::{Decisions, Explanation, Question};
use bigfleet_types::ClusterId;

use self::page::Page;
use crate::model::{Input, Placement};
use crate::report::Report;
use crate::run;

/// The maximum number of known names that an error lists.
const NAMES: usize = 10;

/// The error for a question about a cluster or Need that is not in the file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotThere {
    /// No such cluster.
    #[error("no cluster {asked:?} in the file; {known}")]
    Cluster {
        /// The requested cluster name.
        asked: String,
        /// A phrase that lists up to ten of the file's clusters.
        known: String,
    },
    /// The cluster has no such Need.
    #[error("no Need of cluster {cluster:?} has a fingerprint that begins with {asked:?}; {known}")]
    Need {
        /// The cluster.
        cluster: ClusterId,
        /// The requested fingerprint prefix.
        asked: String,
        /// A phrase that lists up to ten of the cluster's fingerprints.
        known: String,
    },
}

/// Runs the engine on `input` and explains the decision for the cluster or Needs named by `about`.
///
/// `about` is `CLUSTER` or `CLUSTER/FINGERPRINT`, where the fingerprint may be a prefix. A folded gang is
/// also found by its own fingerprint.
///
/// # Errors
/// The file has no such cluster or Need.
pub fn explain(input: &Input, about: &str) -> Result<String, NotThere> {
    explain_with(input, &Placement::default(), about)
}

pub(crate) fn explain_with(input: &Input, placement: &Placement, about: &str) -> Result<String, NotThere> {
    let question = question(input, about)?;
    let mut engine = run::engine(input, placement);
    let (decisions, explanation) = engine.decide_explained(input.now, &question);
    let Some(cluster) = &question.cluster else { return Ok(String::new()) };
    if let (Some(asked), true) = (&question.fingerprint, explanation.needs.is_empty()) {
        let of_cluster = decisions.verdicts.iter().flat_map(|verdict| {
            let gangs = verdict.gangs.iter().map(|gang| gang.key);
            gangs.chain([verdict.key.clone()]).filter(|key| key.cluster == *cluster)
        });
        let known: BTreeSet<String> = of_cluster.map(|key| key.fingerprint.to_string()).collect();
        let (cluster, asked) = (cluster.clone(), asked.clone());
        return Err(NotThere::Need { cluster, asked, known: listed(&known, "it wants nothing") });
    }
    Ok(page(input, placement, &question, cluster, &decisions, &explanation))
}

/// Parses `about`. A cluster name may contain a slash, so the whole text is tried as a name first.
fn question(input: &Input, about: &str) -> Result<Question, NotThere> {
    let wanting = input.demand.iter().map(|(cluster, _)| cluster);
    let holding = input.fleet.iter().filter_map(|(machine, _)| machine.cluster.as_ref());
    let clusters: BTreeSet<&ClusterId> = wanting.chain(holding).chain(&input.ready).collect();
    let find = |name: &str| clusters.iter().find(|cluster| cluster.as_str() == name).copied();
    if let Some(cluster) = find(about) {
        return Ok(Question { cluster: Some(cluster.clone()), fingerprint: None });
    }
    let (name, digits) = about.rsplit_once('/').unwrap_or((about, ""));
    match find(name) {
        Some(cluster) => {
            Ok(Question { cluster: Some(cluster.clone()), fingerprint: Some(digits.to_ascii_lowercase()) })
        }
        None => {
            let known: BTreeSet<String> = clusters.iter().map(ToString::to_string).collect();
            let known = listed(&known, "it has no cluster at all");
            Err(NotThere::Cluster { asked: name.to_owned(), known })
        }
    }
}

fn listed(names: &BTreeSet<String>, nothing: &str) -> String {
    if names.is_empty() {
        return nothing.to_owned();
    }
    let first: Vec<&str> = names.iter().take(NAMES).map(String::as_str).collect();
    let more = names.len() - first.len();
    let more = if more == 0 { String::new() } else { format!(" and {more} more") };
    format!("there are {}{more}", first.join(", "))
}

fn page(
    input: &Input,
    placement: &Placement,
    question: &Question,
    cluster: &ClusterId,
    decisions: &Decisions,
    explanation: &Explanation,
) -> String {
    let deferred: BTreeSet<u64> =
        Report::new(input, decisions.clone(), Vec::new()).deferred.iter().map(|action| action.seq).collect();
    let mut of_needs: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    let mut of_cluster = Vec::new();
    let positions: BTreeMap<_, _> =
        explanation.needs.iter().map(|need| (&decisions.verdicts[need.verdict].key, need.verdict)).collect();
    for (at, explained) in explanation.actions.iter().enumerate() {
        let action = &decisions.actions[explained.action];
        match action.need_key.as_ref().and_then(|key| positions.get(key)) {
            Some(verdict) => of_needs.entry(*verdict).or_default().push(at),
            None => of_cluster.push(at),
        }
    }
    let mut page = Page::default();
    let write = |page: &mut Page, at: usize, for_other: bool| {
        let explained = &explanation.actions[at];
        let action = &decisions.actions[explained.action];
        let is_deferred = u64::try_from(explained.action).is_ok_and(|seq| deferred.contains(&seq));
        let is_packed = action.need_key.as_ref().is_some_and(|key| placement.units.contains_key(key));
        let report = action.cluster.as_ref().and_then(|cluster| placement.reports.get(cluster));
        let node_use =
            report.and_then(|report| report.nodes.get(&action.machine)).map(|usage| usage.node_use);
        action::write(
            page,
            action,
            explained,
            input.now,
            action::Notes { is_deferred, for_other, is_packed, node_use },
        );
    };
    if explanation.needs.is_empty() {
        page.line(0, format_args!("{cluster} wants nothing"));
    }
    for explained in &explanation.needs {
        page.gap();
        let (key, packings) = (&decisions.verdicts[explained.verdict].key, &decisions.packings);
        let packing = packings.binary_search_by(|packing| packing.key.cmp(key)).ok().map(|at| &packings[at]);
        let units = placement.units.get(key).map(|demand| (&**demand, packing));
        need::write(&mut page, explained, decisions, units, input.fleet.len());
        if let Some(restraint) = decisions.restraints.get(key) {
            page.gap();
            page.line(1, format_args!("held back: {restraint}"));
        }
        let actions = of_needs.remove(&explained.verdict).unwrap_or_default();
        if !actions.is_empty() {
            page.gap();
            page.line(1, format_args!("actions, each with its next best alternatives"));
        }
        actions.into_iter().for_each(|at| write(&mut page, at, false));
    }
    if question.fingerprint.is_none() {
        page.gap();
        if of_cluster.is_empty() {
            page.line(0, format_args!("no machine is taken from {cluster}"));
        } else {
            page.line(0, format_args!("machines taken from {cluster}"));
        }
        of_cluster.into_iter().for_each(|at| write(&mut page, at, true));
    }
    page.into_text()
}
