//! The operator's `--disruption-file`: which nodes are replaced, and how many at once.

use std::time::Duration;

use bigfleet_input::{Limits, Node, Object, ParseError, Refused, shown};
use bigfleet_types::{NanoDollars, UnixNanos, duration};

use super::reason::Reason;
use super::window::Window;

const FORMAT: &str = "bigfleet.disruption/v1";
const MAX_ENTRIES: usize = 50;
const DEFAULT_EVICTION_COST: i64 = 70_000_000;
/// A pool with `Balanced` counts an eviction this many times as high as the cluster does.
const BALANCED_FACTOR: f64 = 3.0;
const DEFAULT_DEREGISTRATION_DELAY: Duration = Duration::from_secs(30);
const DEFAULT_PERCENT: usize = 10;

/// The contents of a disruption file. The default is what applies without one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DisruptionPolicy {
    pub(crate) drift: bool,
    pub(crate) expire_after: Option<Duration>,
    pub(crate) unhealthy: Vec<Symptom>,
    pub(crate) interruption: bool,
    pub(crate) eviction_cost: NanoDollars,
    pub(crate) ignore_preferences: bool,
    pub(crate) remove_first: bool,
    pub(crate) deregistration_delay: Duration,
    pub(crate) consolidation: Consolidation,
    /// How long protections may keep a due node.
    pub(crate) termination_grace: Option<Duration>,
    budgets: Vec<NodeBudget>,
}

/// When a node may go for its cost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Consolidation {
    pub(crate) only_empty: bool,
    /// How long its pods must be unchanged, in place of the shard's `--reclaim-after`. `Never` is the maximum.
    pub(crate) after: Option<Duration>,
}

/// A Node condition that makes a node unhealthy once it has lasted for `after`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Symptom {
    pub(crate) condition: String,
    pub(crate) status: String,
    pub(crate) after: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct NodeBudget {
    nodes: Amount,
    reasons: Vec<Reason>,
    window: Option<Window>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Amount {
    Nodes(usize),
    Percent(usize),
}

/// How many nodes may be emptied at once for these reasons together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Limit {
    pub(crate) nodes: usize,
    pub(crate) reasons: Vec<Reason>,
    /// Whether it applies because no budget covers these reasons.
    pub(crate) is_default: bool,
}

impl Default for DisruptionPolicy {
    fn default() -> Self {
        Self {
            drift: false,
            expire_after: None,
            unhealthy: Vec::new(),
            interruption: true,
            eviction_cost: NanoDollars::from_nano(DEFAULT_EVICTION_COST),
            ignore_preferences: false,
            remove_first: false,
            deregistration_delay: DEFAULT_DEREGISTRATION_DELAY,
            consolidation: Consolidation::default(),
            termination_grace: None,
            budgets: Vec::new(),
        }
    }
}

impl DisruptionPolicy {
    /// Parses a file in YAML or JSON.
    ///
    /// # Errors
    /// The file is empty or invalid. The error names the field and its line.
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        bigfleet_input::parse(text, Limits::SETTINGS, |root| {
            // A file that is being rewritten must not lift the budgets.
            if root.is_null() {
                return Err(Refused::here("is empty; write {} for the defaults"));
            }
            let (mut object, mut policy) = (members(root)?, Self::default());
            object.take("format", |node| match node.text()? {
                text if text == FORMAT => Ok(()),
                text => Err(Refused::here(format_args!("{} is unknown; write {FORMAT}", shown(&text)))),
            });
            policy.expire_after = object.take("expireAfter", expiry).flatten();
            policy.read(&mut object, &Reason::ALL);
            object.finish().map(|()| policy)
        })
    }

    /// Replaces the settings that both a file and a pool may have.
    fn read(&mut self, object: &mut Object<'_>, all_reasons: &[Reason]) {
        fn set<T>(setting: &mut T, value: Option<T>) {
            value.into_iter().for_each(|value| *setting = value);
        }
        set(&mut self.drift, object.take("drift", Node::boolean));
        set(&mut self.unhealthy, object.take("unhealthy", |node| list(node, symptom)));
        set(&mut self.interruption, object.take("interruption", Node::boolean));
        set(&mut self.eviction_cost, object.take("evictionCost", dollars));
        set(&mut self.ignore_preferences, object.take("ignorePreferences", Node::boolean));
        set(&mut self.remove_first, object.take("removeReservedFirst", Node::boolean));
        set(&mut self.deregistration_delay, object.take("deregistrationDelay", any_duration));
        set(&mut self.budgets, object.take("budgets", |node| list(node, |node| budget(node, all_reasons))));
    }

    /// What a pool starts from. The file's budgets count the whole cluster, so they are not repeated for it.
    pub(super) fn for_pool(&self) -> Self {
        Self { budgets: Vec::new(), ..self.clone() }
    }

    /// The settings of nodes whose pool is gone. What it allowed is unknown, so they stay while they have pods.
    pub(super) fn for_orphans(&self) -> Self {
        let consolidation = Consolidation { only_empty: true, after: None };
        Self { drift: false, expire_after: None, consolidation, ..self.for_pool() }
    }

    /// The settings of nodes whose pool has no known valid spec. It may have a minimum, so they stay even when empty.
    pub(super) fn for_unknown_pool(&self) -> Self {
        let consolidation = Consolidation { only_empty: true, after: Some(Duration::MAX) };
        Self { consolidation, ..self.for_orphans() }
    }

    /// Reads a pool's `disruption`.
    pub(super) fn read_pool(&mut self, node: Node<'_>) -> Result<(), Refused> {
        let mut object = members(node)?;
        let only_empty = object.take("consolidationPolicy", |node| match &*node.text()? {
            "WhenEmpty" => Ok(true),
            "WhenEmptyOrUnderutilized" => Ok(false),
            "Balanced" => {
                self.eviction_cost = self.eviction_cost.scaled(BALANCED_FACTOR);
                Ok(false)
            }
            text => Err(Refused::here(format_args!(
                "{} is unknown; write WhenEmpty, WhenEmptyOrUnderutilized or Balanced",
                shown(text)
            ))),
        });
        // Karpenter's budgets do not delay expiry and repair.
        self.read(&mut object, &[Reason::Drifted, Reason::Cheaper, Reason::Underused, Reason::Empty]);
        let after = object.take("consolidateAfter", |node| match &*node.text()? {
            "Never" => Ok(Duration::MAX),
            _ => any_duration(node),
        });
        self.consolidation = Consolidation { only_empty: only_empty.unwrap_or(false), after };
        object.finish()
    }

    /// The limits in force in a cluster of `nodes`.
    pub(crate) fn limits(&self, now: UnixNanos, nodes: usize) -> Vec<Limit> {
        let count = |amount| match amount {
            Amount::Nodes(count) => count,
            Amount::Percent(percent) => (percent * nodes.max(1)).div_ceil(100),
        };
        // A budget with a window does not replace the default, or nothing would apply outside of it.
        let has_default = |reason: &Reason| {
            let mut permanent = self.budgets.iter().filter(|budget| budget.window.is_none());
            reason.is_replacement() && !permanent.any(|budget| budget.reasons.contains(reason))
        };
        let default = Limit {
            nodes: count(Amount::Percent(DEFAULT_PERCENT)),
            reasons: Reason::ALL.into_iter().filter(has_default).collect(),
            is_default: true,
        };
        let active = self.budgets.iter().filter(|one| one.window.as_ref().is_none_or(|one| one.is_open(now)));
        let limits = active.map(|budget| Limit {
            nodes: count(budget.nodes),
            reasons: budget.reasons.clone(),
            is_default: false,
        });
        limits.chain([default]).collect()
    }

    /// Whether a budget without a window allows no node for this reason.
    pub(crate) fn never_allows(&self, reason: Reason) -> bool {
        let permanent =
            self.budgets.iter().filter(|one| one.window.is_none() && one.reasons.contains(&reason));
        permanent.into_iter().any(|one| matches!(one.nodes, Amount::Nodes(0) | Amount::Percent(0)))
    }
}

/// Refuses a key without a value, which would otherwise remove its rule without notice.
fn members(node: Node<'_>) -> Result<Object<'_>, Refused> {
    let is_list = |key: &str| ["budgets", "unhealthy"].contains(&key);
    match node.entries()?.iter().find(|(key, value)| value.is_null() && !is_list(key)) {
        Some((key, _)) => Err(Refused::at(key, "has no value; give it one, or remove it")),
        None => node.object(),
    }
}

fn list<T>(node: Node<'_>, read: impl Fn(Node<'_>) -> Result<T, Refused>) -> Result<Vec<T>, Refused> {
    node.each(|at, node| match at {
        MAX_ENTRIES.. => Err(Refused::here(format_args!("is one too many; list at most {MAX_ENTRIES}"))),
        _ => read(node),
    })
}

fn any_duration(node: Node<'_>) -> Result<Duration, Refused> {
    let text = node.text()?;
    duration::parse(&text).map_err(|error| Refused::here(format_args!("{} {error}", shown(&text))))
}

pub(super) fn positive_duration(node: Node<'_>) -> Result<Duration, Refused> {
    let time = Some(any_duration(node)?).filter(|time| !time.is_zero());
    time.ok_or_else(|| Refused::here("must be longer than 0, such as 8h"))
}

pub(super) fn expiry(node: Node<'_>) -> Result<Option<Duration>, Refused> {
    if node.text()?.eq_ignore_ascii_case("never") { Ok(None) } else { positive_duration(node).map(Some) }
}

fn dollars(node: Node<'_>) -> Result<NanoDollars, Refused> {
    let amount = NanoDollars::from_dollars(node.double()?);
    amount.ok_or_else(|| Refused::here("is not an amount of dollars; write a number such as 0.02"))
}

fn symptom(node: Node<'_>) -> Result<Symptom, Refused> {
    let mut object = members(node)?;
    let condition = object.take("condition", |node| match node.text()? {
        text if text == "Ready" => Err(Refused::here("cannot be Ready; --node-failure-timeout covers that")),
        text => Ok(text),
    });
    let status = object.take("status", |node| {
        let text = node.text()?;
        let known = ["True", "False", "Unknown"].into_iter().find(|one| one.eq_ignore_ascii_case(&text));
        known.ok_or_else(|| Refused::here(format_args!("{} is not True, False or Unknown", shown(&text))))
    });
    let after = object.take("after", any_duration);
    object.finish()?;
    Ok(Symptom {
        condition: condition.ok_or_else(|| missing("condition", "a type such as KernelDeadlock"))?,
        status: status.unwrap_or("True").to_owned(),
        after: after.ok_or_else(|| missing("after", "a duration such as 5m"))?,
    })
}

/// `all` are the reasons of a budget that names none.
fn budget(node: Node<'_>, all: &[Reason]) -> Result<NodeBudget, Refused> {
    let mut object = members(node)?;
    let nodes = object.take("nodes", amount);
    let reasons = object.take("reasons", reasons);
    let schedule = object.take("schedule", Node::text);
    let length = object.take("duration", positive_duration);
    let zone = object.take("timeZone", Node::text);
    object.finish()?;
    let window = match (schedule, length) {
        (Some(schedule), Some(length)) => Some(Window::new(&schedule, length, zone.as_deref())?),
        (None, None) if zone.is_none() => None,
        (None, _) => return Err(missing("schedule", "when the window opens, such as \"0 9 * * 1-5\"")),
        (Some(_), None) => return Err(missing("duration", "how long the window stays open, such as 8h")),
    };
    Ok(NodeBudget {
        // As in the CRD, a pool's budget has a default.
        nodes: nodes
            .or((all != Reason::ALL).then_some(Amount::Percent(10)))
            .ok_or_else(|| missing("nodes", "a number or a percentage"))?,
        reasons: reasons.unwrap_or_else(|| all.to_vec()),
        window,
    })
}

fn amount(node: Node<'_>) -> Result<Amount, Refused> {
    let text = node.text().unwrap_or_else(|_| node.source().to_owned());
    let amount = match text.strip_suffix('%') {
        Some(percent) => percent.parse().ok().filter(|percent| *percent <= 100).map(Amount::Percent),
        None => text.parse().ok().map(Amount::Nodes),
    };
    let expected = "is neither a whole number of nodes nor a whole percentage up to 100%";
    amount.ok_or_else(|| Refused::here(format_args!("{} {expected}", shown(&text))))
}

fn reasons(node: Node<'_>) -> Result<Vec<Reason>, Refused> {
    let known = Reason::ALL.map(Reason::name).join(", ");
    let reasons = node.each(|_, node| {
        let text = node.text()?;
        if text.eq_ignore_ascii_case("Underutilized") {
            return Ok(vec![Reason::Cheaper, Reason::Underused]);
        }
        let reason = Reason::ALL.into_iter().find(|one| one.name().eq_ignore_ascii_case(&text));
        reason
            .map(|reason| vec![reason])
            .ok_or_else(|| Refused::here(format_args!("{} is unknown; use one of: {known}", shown(&text))))
    })?;
    if reasons.is_empty() {
        return Err(Refused::here(format_args!(
            "is empty; remove it for all reasons, or list some of: {known}"
        )));
    }
    Ok(reasons.concat())
}

pub(super) fn missing(key: &str, expected: &str) -> Refused {
    Refused::at(key, format_args!("is missing; write {expected}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node_annotations::parse_time;

    fn allowed(text: &str, time: &str, nodes: usize, reason: Reason) -> Option<usize> {
        let limits = DisruptionPolicy::parse(text).unwrap().limits(parse_time(time).unwrap(), nodes);
        limits.iter().filter(|limit| limit.reasons.contains(&reason)).map(|limit| limit.nodes).min()
    }

    #[test]
    fn the_default_budget_is_a_tenth_rounded_up_and_leaves_waste_unlimited() {
        let of = |nodes, reason| allowed("{}", "2026-01-01T00:00:00Z", nodes, reason);
        assert_eq!([0, 10, 11].map(|nodes| of(nodes, Reason::Drifted)), [Some(1), Some(1), Some(2)]);
        assert_eq!([Reason::Empty, Reason::Underused].map(|reason| of(50, reason)), [None, None]);
    }

    #[test]
    fn a_window_follows_its_time_zone_and_the_default_applies_outside_of_it() {
        let text = "budgets: [{nodes: 0, reasons: [Drifted], schedule: '0 9 * * 1-5', duration: 8h, timeZone: Europe/Paris}]";
        let at = |time| allowed(text, time, 30, Reason::Drifted).unwrap();
        let winter =
            ["2026-01-05T07:59:59Z", "2026-01-05T08:00:00Z", "2026-01-05T15:59:59Z", "2026-01-05T16:00:00Z"];
        assert_eq!(winter.map(at), [3, 0, 0, 3]);
        let summer_then_sunday = ["2026-07-06T07:00:00Z", "2026-07-06T15:00:00Z", "2026-07-05T10:00:00Z"];
        assert_eq!(summer_then_sunday.map(at), [0, 3, 3]);
    }

    #[test]
    fn a_permanent_budget_replaces_the_default_and_the_strictest_applies() {
        let text = "budgets: [{nodes: 50%}, {nodes: '3', reasons: [expired]}, {nodes: 1, schedule: '@daily', duration: 1h}]";
        let at = |time, reason| allowed(text, time, 30, reason).unwrap();
        assert_eq!([Reason::Drifted, Reason::Expired].map(|one| at("2026-01-01T01:00:00Z", one)), [15, 3]);
        assert_eq!(at("2026-01-01T00:30:00Z", Reason::Empty), 1);
    }

    #[test]
    fn schedules_and_reasons_are_read_as_karpenter_reads_them() {
        let is_closed = |schedule: &str, time: &str| {
            let text = format!(
                "budgets: [{{nodes: 0, reasons: [Underutilized], schedule: '{schedule}', duration: 1h}}]"
            );
            allowed(&text, time, 30, Reason::Underused) == Some(0)
        };
        assert!(is_closed("0 9 ? * MON-FRI", "2026-01-05T09:30:00Z"));
        // An even Monday, an odd Tuesday, and an even Wednesday.
        let days = ["2026-01-12T00:30:00Z", "2026-01-13T00:30:00Z", "2026-01-14T00:30:00Z"];
        assert_eq!(days.map(|day| is_closed("0 0 */2 * 1", day)), [true, true, false]);
    }

    #[test]
    fn an_invalid_file_names_the_field() {
        let cases = [
            ("", "is empty"),
            ("drfit: true", "$.drfit"),
            ("drift:", "$.drift"),
            ("expireAfter: 0s", "$.expireAfter"),
            ("expireAfter: 30", "$.expireAfter"),
            ("evictionCost: -1", "$.evictionCost"),
            ("unhealthy: [{condition: Ready, after: 1m}]", "$.unhealthy[0].condition"),
            ("unhealthy: [{condition: A}]", "$.unhealthy[0].after"),
            ("budgets: [{nodes: -1}]", "$.budgets[0].nodes"),
            ("budgets: [{nodes: 101%}]", "$.budgets[0].nodes"),
            ("budgets: [{reasons: [empty]}]", "$.budgets[0].nodes"),
            ("budgets: [{nodes: 1, reasons: [old]}]", "$.budgets[0].reasons[0]"),
            ("budgets: [{nodes: 1, schedule: '@daily'}]", "$.budgets[0].duration"),
            ("budgets: [{nodes: 1, timeZone: UTC}]", "$.budgets[0].schedule"),
            ("budgets: [{nodes: 1, schedule: '0 25 * * *', duration: 1h}]", "$.budgets[0].schedule"),
            ("budgets: [{nodes: 1, schedule: '0 0 30 2 *', duration: 1h}]", "$.budgets[0].schedule"),
            (
                "budgets: [{nodes: 1, schedule: '@daily', duration: 1h, timeZone: Mars}]",
                "$.budgets[0].timeZone",
            ),
        ];
        for (text, expected) in cases {
            let error = DisruptionPolicy::parse(text).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
