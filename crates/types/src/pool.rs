//! How a row names its CapacityPool.
//!
//! The pool is a prefix of the row's group: `pool:IDENTITY;GROUP`. The group is part of a machine's attribution, so the
//! pool is stored with the machine and known after a restart. An *identity* is the pool's name, followed by `,KEY=VALUE`
//! for each label whose value was chosen for the row. Only rows with the same identity share a machine.

use std::sync::Arc;

use crate::Group;

/// The name of the limit on a pool's machines.
pub const NODES: &str = "nodes";
/// The name of the limit on a pool's price. Its amounts are billionths of a dollar an hour.
pub const DOLLARS: &str = "dollarsPerHour";

/// The group of a row in a pool. `labels` must be valid Kubernetes labels.
pub fn group<'a>(name: &str, labels: impl IntoIterator<Item = (&'a str, &'a str)>, group: &str) -> Group {
    let labels: String = labels.into_iter().map(|(key, value)| [",", key, "=", value].concat()).collect();
    Group::new(&format!("pool:{name}{labels};{group}"))
}

/// The pool's identity, if the group has one, and the rest of the group.
#[must_use]
pub fn split(group: &str) -> (Option<&str>, &str) {
    match group.strip_prefix("pool:").and_then(|rest| rest.split_once(';')) {
        Some((identity, rest)) => (Some(identity), rest),
        None => (None, group),
    }
}

/// The name of a group's pool.
#[must_use]
pub fn name(group: &str) -> Option<&str> {
    split(group).0?.split(',').next()
}

/// The labels that were chosen for a group's machines.
pub fn labels(group: &str) -> impl Iterator<Item = (&str, &str)> {
    split(group)
        .0
        .into_iter()
        .flat_map(|identity| identity.split(','))
        .filter_map(|pair| pair.split_once('='))
}

/// One limit of a pool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limit {
    /// [`NODES`], [`DOLLARS`], or a resource in the units of [`crate::Resources`].
    pub name: Arc<str>,
    /// No acquisition takes the pool above this.
    pub limit: i64,
    /// The sum over the pool's machines that are in the node report. The engine adds those that are coming.
    pub used: i64,
}

impl Limit {
    /// See the fields.
    #[must_use]
    pub fn new(name: &str, limit: i64, used: i64) -> Self {
        Self { name: name.into(), limit, used }
    }

    /// An amount of this limit as a manifest has it.
    #[must_use]
    pub fn print(&self, amount: i64) -> String {
        match &*self.name {
            NODES => amount.to_string(),
            DOLLARS => crate::NanoDollars::from_nano(amount).dollars().to_string(),
            name => crate::Resources::quantity(name, amount).to_string(),
        }
    }
}

impl std::fmt::Display for Limit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}/{}", self.name, self.print(self.used), self.print(self.limit))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_keeps_its_pool_and_the_chosen_labels() {
        let group = group("data", [("example.com/team", "a")], "pods/x;y");
        assert_eq!(split(group.as_str()), (Some("data,example.com/team=a"), "pods/x;y"));
        assert_eq!(name(group.as_str()), Some("data"));
        assert_eq!(Vec::from_iter(labels(group.as_str())), [("example.com/team", "a")]);
        assert_eq!((split("pods"), name("pool:no-separator")), ((None, "pods"), None));
    }
}
