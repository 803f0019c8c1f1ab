//! An unvalidated provider record that borrows its strings from the response.

use bigfleet_types::Labels;

use crate::v1alpha1 as wire;
use crate::validate::amounts::Supply;
use crate::validate::{Error, Texts, amounts};

/// The fields of `Machine`. Resource vectors and labels are already parsed, so that a reader of many records
/// can parse each of the few distinct values only once.
#[derive(Debug, Default)]
pub(super) struct View<'a> {
    pub(super) id: &'a str,
    pub(super) state: i32,
    /// Provider and reference.
    pub(super) host: Option<(&'a str, &'a str)>,
    pub(super) instance_type: &'a str,
    pub(super) zone: &'a str,
    pub(super) capacity_type: i32,
    pub(super) price_per_hour: f64,
    pub(super) interruption_probability: f64,
    pub(super) resources: Option<Result<Supply, Error>>,
    pub(super) labels: Labels,
    pub(super) last_error: &'a str,
    pub(super) allocatable: Option<Result<Supply, Error>>,
    pub(super) cluster: &'a str,
    /// Sorted by key, without duplicates.
    pub(super) shard_metadata: Vec<(&'a str, &'a str)>,
    pub(super) single_use: bool,
    pub(super) refused: bool,
    pub(super) only_cluster: &'a str,
    pub(super) node_class: &'a str,
    pub(super) taints: Vec<wire::MachineTaint>,
    pub(super) outdated: bool,
    pub(super) host_notice: i32,
    pub(super) last_cluster: &'a str,
}

impl<'a> View<'a> {
    /// Creates a view of a decoded record.
    pub(super) fn of(machine: &'a wire::Machine, texts: &mut Texts) -> Self {
        // Destructured exhaustively, so that a new field fails to compile here. It must also be added to
        // `walk`.
        let wire::Machine {
            id,
            state,
            host,
            instance_type,
            zone,
            capacity_type,
            price_per_hour,
            interruption_probability,
            resources,
            labels,
            last_error,
            allocatable,
            cluster,
            shard_metadata,
            single_use,
            refused,
            only_cluster,
            node_class,
            taints,
            outdated,
            host_notice,
            last_cluster,
        } = machine;
        let mut vector = |vector: &Option<wire::Resources>| {
            let entries = vector.as_ref()?.resources.iter();
            Some(amounts::supply(entries.map(|(name, text)| (name.as_str(), text.as_str())), texts))
        };
        let (resources, allocatable) = (vector(resources), vector(allocatable));
        Self {
            id,
            state: *state,
            host: host.as_ref().map(|host| (host.provider.as_str(), host.r#ref.as_str())),
            instance_type,
            zone,
            capacity_type: *capacity_type,
            price_per_hour: *price_per_hour,
            interruption_probability: *interruption_probability,
            resources,
            labels: labels.iter().map(|(key, value)| (texts.text(key), texts.text(value))).collect(),
            last_error,
            allocatable,
            cluster,
            shard_metadata: shard_metadata
                .iter()
                .map(|(key, value)| (key.as_str(), value.as_str()))
                .collect(),
            single_use: *single_use,
            refused: *refused,
            only_cluster,
            node_class,
            taints: taints.clone(),
            outdated: *outdated,
            host_notice: *host_notice,
            last_cluster,
        }
    }
}
