//! The defaults that the API server gives a new pod, and the quotas that may refuse it.

use k8s_openapi::api::core::v1::{self, Taint, Toleration};

use super::Cluster;
use super::matching::toleration_for;
use super::nodes::{NOT_READY, UNREACHABLE};
use super::objects::{self, Phase, Pod};
use super::pods::tolerate;

impl Cluster {
    /// A pod with the defaults that the API server and its admission plug-ins set.
    pub(super) fn with_defaults(&self, mut object: v1::Pod) -> Pod {
        let namespace = objects::namespace(&object.metadata);
        let ranges = self.limit_ranges.values().filter(|one| objects::namespace(&one.metadata) == namespace);
        let limits = ranges.filter_map(|range| range.spec.as_ref()).flat_map(|spec| &spec.limits);
        let defaults: Vec<_> = limits.flat_map(|limit| limit.default_request.iter().flatten()).collect();
        let spec = object.spec.get_or_insert_default();
        spec.termination_grace_period_seconds.get_or_insert(30);
        let class = spec.priority_class_name.as_ref().and_then(|name| self.priorities.get(name));
        spec.priority = Some(class.copied().unwrap_or(0));
        for resources in spec.containers.iter_mut().map(|one| one.resources.get_or_insert_default()) {
            for (name, amount) in resources.limits.iter().flatten().chain(defaults.iter().copied()) {
                let requests = resources.requests.get_or_insert_default();
                requests.entry(name.clone()).or_insert_with(|| amount.clone());
            }
        }
        for key in [NOT_READY, UNREACHABLE] {
            let taint = Taint { key: key.to_owned(), effect: "NoExecute".to_owned(), ..Taint::default() };
            if toleration_for(spec, &taint).is_none() {
                let toleration = Toleration { toleration_seconds: Some(300), ..tolerate(key, "NoExecute") };
                spec.tolerations.get_or_insert_default().push(toleration);
            }
        }
        let mut pod = Pod::new(object, self.now, self.serial);
        pod.set_phase(Phase::Pending);
        pod
    }

    /// Whether a quota refuses a pod: it limits the number of pods, or a request that the pod does not make.
    /// The sums of requests are not checked.
    pub(super) fn exceeds_quota(&self, pod: &Pod) -> bool {
        let quotas = self.quotas.values().filter(|one| objects::namespace(&one.metadata) == pod.namespace());
        let requests = |name: &str| {
            let mut all = pod.spec().containers.iter().map(|one| one.resources.as_ref()?.requests.as_ref());
            all.all(|requests| requests.is_some_and(|requests| requests.contains_key(name)))
        };
        let is_counted =
            |other: &&Pod| other.namespace() == pod.namespace() && other.phase != Phase::Succeeded;
        quotas.filter_map(|quota| quota.spec.as_ref()?.hard.as_ref()).flatten().any(|(name, most)| match name
            .strip_prefix("requests.")
        {
            Some(resource) => !requests(resource),
            None => name == "pods" && most.0.parse() == Ok(self.pods.values().filter(is_counted).count()),
        })
    }
}
