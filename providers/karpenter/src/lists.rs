//! The instance types that are known without a cluster: the built-in list of EC2, and the user's own.

use std::collections::BTreeMap;

use bigfleet_catalogue::karpenter::AWS_PREFIX;
use bigfleet_catalogue::{Catalogue, Entry};
use bigfleet_types::{CapacityType, Resources, attributes};

use crate::sizing::with;

pub(crate) struct Lists {
    ec2: Catalogue,
    /// Empty without `--prices`.
    pub(crate) own: Catalogue,
    /// The types of both. Only the user states what is allocatable, because that depends on the node class.
    on_aws: BTreeMap<String, Entry>,
}

impl Lists {
    /// # Errors
    /// Never, unless the built-in list is damaged.
    pub(crate) fn new(own: Catalogue) -> Result<Self, String> {
        let mut this = Self { ec2: Catalogue::ec2()?, own, on_aws: BTreeMap::new() };
        let built_in = this.ec2.types().map(|entry| Entry { allocatable: Resources::EMPTY, ..entry.clone() });
        this.on_aws = built_in.map(|entry| (entry.instance_type.clone(), entry)).collect();
        for listed in this.own.types() {
            let known = this.on_aws.remove(&listed.instance_type);
            let known =
                known.or_else(|| this.guess(&listed.instance_type, &listed.resources)).unwrap_or_default();
            let resources = listed
                .resources
                .iter()
                .fold(known.resources, |all, (name, amount)| with(&all, name.as_str(), amount));
            let labels = known.labels.into_iter().chain(listed.labels.clone()).collect();
            this.on_aws.insert(listed.instance_type.clone(), Entry { resources, labels, ..listed.clone() });
        }
        Ok(this)
    }

    pub(crate) fn types(&self, is_aws: bool) -> Vec<&Entry> {
        if is_aws { self.on_aws.values().collect() } else { self.own.types().collect() }
    }

    pub(crate) fn get(&self, is_aws: bool, name: &str) -> Option<&Entry> {
        if is_aws { self.on_aws.get(name) } else { self.own.get(name) }
    }

    /// The row of the built-in list, which has the prices of us-east-1.
    pub(crate) fn built_in(&self, name: &str, capacity_type: CapacityType) -> Option<&Entry> {
        self.ec2.find(name, Some(capacity_type), "")
    }

    /// An EC2 type of this size that the built-in list lacks, from the newest one of the same kind. `None` for a kind with
    /// accelerators, whose number no name shows.
    pub(crate) fn guess(&self, name: &str, size: &Resources) -> Option<Entry> {
        let mut entry = Entry { instance_type: name.to_owned(), resources: size.clone(), ..Entry::default() };
        let of_aws = |entry: &Entry, name: &str| {
            entry.label(&[AWS_PREFIX, name].concat()).unwrap_or_default().into_owned()
        };
        // Such as `gd` of `r9gd`.
        let features = |entry: &Entry| {
            of_aws(entry, "family").rsplit(|c: char| c.is_ascii_digit()).next().map(str::to_owned)
        };
        let kind = |entry: &Entry| ["category", "size"].map(|name| of_aws(entry, name));
        let own = kind(&entry);
        let similar =
            self.ec2.types().filter(|other| other.instance_type.ends_with(&own[1]) && kind(other) == own);
        let similar = similar.max_by_key(|other| {
            (features(other) == features(&entry), of_aws(other, "generation").parse::<u32>().ok())
        })?;
        let is_ordinary = similar.label(attributes::ACCELERATOR).as_deref() == Some("false");
        if !is_ordinary || size.get("cpu") == 0 || size.get("memory") == 0 {
            return None;
        }
        if features(similar) == features(&entry) {
            let key = [AWS_PREFIX, "local-nvme"].concat();
            entry.labels.extend(similar.labels.get(&key).map(|value| (key.clone(), value.clone())));
        }
        entry.resources = with(size, "pods", similar.resources.get("pods"));
        Some(entry)
    }
}
