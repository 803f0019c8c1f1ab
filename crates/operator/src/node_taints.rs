//! The taints with which new nodes register.

use std::collections::BTreeMap;
use std::str::FromStr;

use bigfleet_proto::v1alpha1::Taint;
use bigfleet_types::keys;

use crate::node_labels;

pub(crate) const EFFECTS: [&str; 3] = ["NoSchedule", "PreferNoSchedule", "NoExecute"];

/// The key, the value and the effect of a taint.
type Parts = (String, String, String);

/// Taints for all machines, or for those with a label. Parsed from a comma-separated list of
/// `KEY[=VALUE]:EFFECT[@LABEL=VALUE]`; the error names the entry that is wrong.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeTaints(Vec<(Taint, Option<(String, String)>)>);

impl NodeTaints {
    /// Each taint, with the label that a machine must have to get it.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (Parts, Option<&(String, String)>)> {
        self.0
            .iter()
            .map(|(one, label)| ((one.key.clone(), one.value.clone(), one.effect.clone()), label.as_ref()))
    }

    /// The taints of a machine with these labels.
    pub(crate) fn of<'a>(&'a self, labels: &'a BTreeMap<String, String>) -> impl Iterator<Item = &'a Taint> {
        let has = |(key, value): &(String, String)| labels.get(key) == Some(value);
        self.0.iter().filter(move |(_, label)| label.as_ref().is_none_or(has)).map(|(taint, _)| taint)
    }
}

pub(crate) fn is_valid(taint: &Taint) -> bool {
    node_labels::is_valid(&taint.key, &taint.value) && EFFECTS.contains(&taint.effect.as_str())
}

/// Reads one taint written as `KEY[=VALUE]:EFFECT`; `None` if Kubernetes would refuse it.
pub(crate) fn parse_taint(text: &str) -> Option<Parts> {
    let (pair, effect) = text.split_once(':')?;
    let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
    (node_labels::is_valid(key, value) && EFFECTS.contains(&effect))
        .then(|| (key.to_owned(), value.to_owned(), effect.to_owned()))
}

/// The valid taints that the provider declares for a machine with these labels.
pub(crate) fn declared(labels: &BTreeMap<String, String>) -> impl Iterator<Item = Taint> {
    let listed = labels.get(keys::TAINTS).into_iter().flat_map(|list| list.split(','));
    listed.filter_map(|text| parse_taint(text.trim())).map(|(key, value, effect)| Taint {
        key,
        value,
        effect,
    })
}

fn entry(text: &str) -> Option<(Taint, Option<(String, String)>)> {
    let (taint, label) = match text.split_once('@') {
        Some((taint, label)) => {
            (taint, Some(label.split_once('=').filter(|(k, v)| node_labels::is_valid(k, v))?))
        }
        None => (text, None),
    };
    let (key, value, effect) = parse_taint(taint)?;
    Some((Taint { key, value, effect }, label.map(|(key, value)| (key.to_owned(), value.to_owned()))))
}

impl FromStr for NodeTaints {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let entries = text.split(',').map(str::trim).filter(|text| !text.is_empty());
        let refuse = |text| {
            format!(
                "{text:?} is no taint; write KEY=VALUE:EFFECT with an effect of {}, and optionally @LABEL=VALUE to \
                 choose machines",
                EFFECTS.join(", ")
            )
        };
        entries.map(|text| entry(text).ok_or_else(|| refuse(text))).collect::<Result<_, _>>().map(Self)
    }
}
