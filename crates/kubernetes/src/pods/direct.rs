//! The operator's `--pod-demand`: the demand that the pod controller would write for a pod, without the write.

use std::path::Path;
use std::sync::Arc;

use bigfleet_operator::objects;
use bigfleet_operator::placement::{Config, Observation};
use k8s_openapi::api::core::v1::Pod;

use super::core::{self, Rules};
use super::defaults_file::{DefaultsFile, RELOAD_EVERY};
use super::facts::Facts;
use super::{requirements, selector};
use crate::crd::{CapacityRequestSpec, convert};

/// An invalid setting. The message names its flag.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

/// The pod controller's settings, for an operator that takes demand from pods.
#[derive(Debug, Clone, Default)]
pub struct PodDemand {
    rules: Rules,
    unmanaged_nodes: Option<objects::LabelSelector>,
    defaults_file: Option<DefaultsFile>,
}

impl PodDemand {
    /// The arguments are those of [`super::service::Options`].
    ///
    /// # Errors
    /// The selector is malformed, or the file cannot be read or is invalid.
    pub fn new(
        mut rules: Rules,
        unmanaged_node_selector: &str,
        defaults_file: Option<&Path>,
    ) -> Result<Self, Error> {
        let unmanaged_nodes = selector::parse(unmanaged_node_selector)
            .map_err(|problem| Error(format!("--unmanaged-node-selector: {problem}")))?;
        let mut file = None;
        if let Some(path) = defaults_file {
            let (opened, defaults) = DefaultsFile::open(path)
                .map_err(|error| Error(format!("--priority-class-defaults {}: {error}", path.display())))?;
            (file, rules.defaults) = (Some(opened), defaults);
        }
        Ok(Self { rules, unmanaged_nodes, defaults_file: file })
    }

    /// Makes placement take demand from pods. Every observation of a pod must then pass through [`Self::attach`].
    pub fn configure(&self, config: &mut Config) {
        config.pod_demand = true;
        config.unmanaged_nodes.clone_from(&self.unmanaged_nodes);
        config.terminating_grace = self.rules.terminating_grace;
        config.excluded_namespaces.clone_from(&self.rules.excluded_namespaces);
    }

    /// Adds a pod's demand to the observation that was made of it.
    pub fn attach(&self, object: &Pod, observation: &mut Observation) {
        if let Observation::Pod(pod) = observation {
            Arc::make_mut(&mut pod.spec).demand = self.request(object).map(Arc::new);
        }
    }

    fn request(&self, object: &Pod) -> Option<objects::CapacityRequest> {
        let facts = Facts::of(object)?;
        if facts.exempt.is_some() || self.rules.excluded_namespaces.contains(&facts.namespace) {
            return None;
        }
        // Placement reads the pod itself, and tells its owner what is wrong with it.
        let demand = facts.demand.clone().unwrap_or_else(|_| {
            let requirements = requirements::needs_placement().all;
            Arc::new(CapacityRequestSpec { requirements, ..CapacityRequestSpec::default() })
        });
        let (spec, _) = core::complete(&demand, &facts, &self.rules);
        Some(convert::request_spec(facts.namespace, &spec))
    }

    /// Waits until the file of penalty defaults has changed, and applies it. Without a file it never returns.
    pub(crate) async fn reloaded(&mut self) {
        let Some(file) = &mut self.defaults_file else { return std::future::pending().await };
        loop {
            tokio::time::sleep(RELOAD_EVERY).await;
            if let Some(defaults) = file.reload().await {
                self.rules.defaults = defaults;
                return;
            }
        }
    }
}
