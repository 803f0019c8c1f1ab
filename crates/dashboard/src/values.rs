//! Values as the API writes and reads them.

use std::collections::BTreeMap;

use bigfleet_inspect::cost::exact;
use bigfleet_proto::v1alpha1::{Facet, NeedRef, Resources};
use bigfleet_types::{CapacityType, MachineState};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;

use crate::problem::Problem;

const DEFAULT_ROWS: u32 = 100;
pub(crate) const MAX_ROWS: u32 = 2000;

/// Kubernetes quantities by resource name.
pub(crate) type Amounts = BTreeMap<String, String>;

pub(crate) fn amounts(resources: Option<&Resources>) -> Amounts {
    resources.map(|resources| resources.resources.clone()).unwrap_or_default()
}

/// RFC 3339 in UTC, to the millisecond.
pub(crate) fn format_time(time: Timestamp) -> String {
    format!("{time:.3}")
}

/// `None` for the wire's 0.
pub(crate) fn time(unix_nanos: i64) -> Option<String> {
    Timestamp::from_nanosecond(unix_nanos.into()).ok().filter(|_| unix_nanos != 0).map(format_time)
}

pub(crate) fn nanos(time: Timestamp) -> i64 {
    i64::try_from(time.as_nanosecond()).unwrap_or(if time.as_second() < 0 { i64::MIN } else { i64::MAX })
}

/// `None` for the wire's empty text.
pub(crate) fn text(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

pub(crate) fn state_name(number: i32) -> &'static str {
    MachineState::from_number(number).map_or("Unknown", MachineState::name)
}

pub(crate) fn capacity_type(number: i32) -> CapacityType {
    CapacityType::from_number(number).unwrap_or_default()
}

/// Dollars, or `unbounded` for a pinned workload.
#[derive(Debug, Clone, Copy, Serialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum Dollars {
    Finite(f64),
    Unbounded(&'static str),
}

impl From<f64> for Dollars {
    fn from(dollars: f64) -> Self {
        if dollars.is_finite() { Self::Finite(dollars) } else { Self::Unbounded("unbounded") }
    }
}

/// Names a Need within a shard.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(crate) struct NeedLink {
    pub(crate) cluster: String,
    /// The fingerprint, followed by a colon and the group if there is one.
    pub(crate) key: String,
}

pub(crate) fn need_key(fingerprint: &str, group: &str) -> String {
    if group.is_empty() { fingerprint.to_owned() } else { format!("{fingerprint}:{group}") }
}

impl From<&NeedRef> for NeedLink {
    fn from(need: &NeedRef) -> Self {
        Self { cluster: need.cluster_id.clone(), key: need_key(&need.profile_fingerprint, &need.group) }
    }
}

/// The rows that have one value of an attribute.
#[derive(Debug, Clone, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Count {
    /// Null for the values that are not listed singly.
    pub(crate) value: Option<String>,
    pub(crate) count: i64,
    /// For machines; 0 for other rows.
    pub(crate) dollars_per_hour: f64,
}

/// Counts by attribute, the largest first.
pub(crate) type Facets = BTreeMap<String, Vec<Count>>;

/// Adds up the facets of several shards. `word` translates a facet's value.
pub(crate) fn facets<'a>(all: impl IntoIterator<Item = &'a Facet>, word: fn(&str, &str) -> String) -> Facets {
    let mut sums: BTreeMap<(&str, Option<String>), (i64, f64)> = BTreeMap::new();
    for facet in all {
        let listed = facet.values.iter().map(|sum| (Some(word(&facet.name, &sum.value)), sum));
        for (value, sum) in listed.chain(facet.other.iter().map(|sum| (None, sum))) {
            let (count, dollars) = sums.entry((&facet.name, value)).or_default();
            *count += sum.count;
            *dollars += sum.dollars_per_hour;
        }
    }
    let mut facets = Facets::new();
    for ((name, value), (count, dollars)) in sums {
        facets.entry(name.to_owned()).or_default().push(Count {
            value,
            count,
            dollars_per_hour: exact(dollars),
        });
    }
    facets.values_mut().for_each(|counts| counts.sort_by_key(|count| std::cmp::Reverse(count.count)));
    facets
}

/// The parameter `limit`.
pub(crate) fn page_size(limit: Option<u32>) -> Result<i32, Problem> {
    match limit.unwrap_or(DEFAULT_ROWS) {
        rows @ 1..=MAX_ROWS => Ok(rows.cast_signed()),
        rows => Err(Problem::bad_request(format!("limit: {rows} is not between 1 and {MAX_ROWS}"))),
    }
}

/// The values of a comma-separated parameter, as wire numbers.
pub(crate) fn choices<T: Clone + PartialEq>(
    parameter: &str,
    list: &str,
    known: impl IntoIterator<Item = T>,
    name: impl Fn(T) -> String,
    number: impl Fn(T) -> i32,
) -> Result<Vec<i32>, Problem> {
    let chosen = bigfleet_inspect::names::choices(Some(list).filter(|list| !list.is_empty()), known, name);
    Ok(chosen
        .map_err(|problem| Problem::bad_request(format!("{parameter}: {problem}")))?
        .into_iter()
        .map(number)
        .collect())
}

/// The variants of a wire enum from `first` on.
pub(crate) fn variants<T: TryFrom<i32>>(first: i32) -> impl Iterator<Item = T> {
    (first..).map_while(|number| T::try_from(number).ok())
}

/// The smallest value that `percent` of the values do not exceed.
pub(crate) fn percentile(values: &mut [f64], percent: usize) -> Option<f64> {
    values.sort_unstable_by(f64::total_cmp);
    values.get((values.len() * percent).div_ceil(100).saturating_sub(1)).copied()
}

/// A `bigfleet ctl` command for a POSIX shell. Values are quoted, and joined to their flags so that none is read as a flag.
/// `None` if a value has control characters, which a terminal would act on when it is pasted.
pub(crate) fn ctl_command(subcommand: &str, flags: &[(&str, &str)]) -> Option<String> {
    let mut command = format!("bigfleet ctl {subcommand}");
    for (flag, value) in flags {
        let quoted = shlex::try_quote(value).ok().filter(|_| !value.contains(char::is_control))?;
        command += &format!(" --{flag}={quoted}");
    }
    Some(command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_in_a_command_stays_one_argument() {
        let name = "-a'; touch $(x) `y` #";
        let words = shlex::split(&ctl_command("explain", &[("cluster", name)]).unwrap()).unwrap();
        assert_eq!(words, ["bigfleet", "ctl", "explain", &format!("--cluster={name}")]);
        assert_eq!(ctl_command("explain", &[("cluster", "a\u{15}b")]), None);
    }
}
