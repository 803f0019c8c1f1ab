//! Whether a pod could use a pool, judged from the two specs alone.

use bigfleet_catalogue::karpenter::{AKS_DOMAIN, EBS_ZONE, GPU_PRESENT};
use bigfleet_types::attributes::{self, Hardware};
use bigfleet_types::{Resources, keys};

use super::{Pool, canonical, choose_value, describe, implied_value, is_machine_key};
use crate::objects::NodeCondition;
use crate::placement::model::matching::{self, holds};
use crate::placement::model::objects::PodSpec;

/// Whether every node of a pool has this label, if the machine has a value for it.
fn is_provided(key: &str) -> bool {
    let of_provider = [keys::HOSTNAME, keys::REGION, keys::NODE_CLASS];
    attributes::is_key(key)
        || keys::OF_FIELDS.contains(&key)
        || of_provider.contains(&key)
        || implied_value(key).is_some()
}

/// Whether one of Karpenter's providers may know a label's value for a machine.
fn is_of_cloud(key: &str) -> bool {
    is_machine_key(key) || [GPU_PRESENT, EBS_ZONE].contains(&key) || key.starts_with(AKS_DOMAIN)
}

impl Pool {
    /// # Errors
    /// A taint of the pool keeps the pod off.
    pub(crate) fn check_taints(&self, spec: &PodSpec) -> Result<(), String> {
        match self.taints.iter().find(|taint| !matching::admits(taint, &spec.tolerations)) {
            Some(taint) => Err(format!("its taint {} is not tolerated", matching::print_taint(taint))),
            None => Ok(()),
        }
    }

    /// With `is_karpenters`, the pool's machines have all of a cloud's labels.
    ///
    /// # Errors
    /// Why no node of the pool could take the pod.
    pub(crate) fn admits(&self, spec: &PodSpec, is_karpenters: bool) -> Result<(), String> {
        self.check_taints(spec)?;
        let mut problem = "the pod names specific nodes".to_owned();
        for term in matching::label_terms(spec) {
            match self.admits_term(&Vec::from_iter(term.iter().map(canonical)), is_karpenters) {
                Ok(()) => return Ok(()),
                Err(why) => problem = why,
            }
        }
        Err(problem)
    }

    fn admits_term(&self, term: &[NodeCondition], is_karpenters: bool) -> Result<(), String> {
        for one in term {
            let own = Vec::from_iter(self.requirements.iter().filter(|own| own.key == one.key));
            let is_met = match self.labels.get(&one.key) {
                Some(value) => holds(one, Some(value)),
                None if own.is_empty()
                    && !is_provided(&one.key)
                    && !(is_karpenters && is_of_cloud(&one.key)) =>
                {
                    holds(one, None)
                }
                None => {
                    let all = own.into_iter().chain(term.iter().filter(|other| other.key == one.key));
                    choose_value(&Vec::from_iter(all)).is_some()
                }
            };
            if !is_met {
                return Err(format!("its nodes do not have {}", describe(one)));
            }
        }
        let allows = |name: &String| {
            let value = |key| Hardware::new(name, &Resources::EMPTY).get(key, |_| None);
            let mut by_name = self.requirements.iter().filter(|own| own.key != attributes::ACCELERATOR);
            by_name.all(|own| value(&own.key).is_none_or(|value| holds(own, Some(&value))))
        };
        let mut types = term.iter().filter(|one| one.key == keys::INSTANCE_TYPE && one.operator == "In");
        match types.find(|one| !one.values.iter().any(allows)) {
            Some(one) => Err(format!("its requirements exclude {}", one.values.join(", "))),
            None => Ok(()),
        }
    }
}
