//! The watches of the features that placement can do without. A missing API turns off only its feature. So does a missing
//! permission, unless the feature's objects keep nodes or limit purchases: placement then waits.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_operator::placement::Observation;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use kube::api::ObjectMeta;
use serde::Deserialize;
use serde_json::Value;

use super::kinds::Watched;
use super::progress::{Progress, RETRY, Stage};
use super::{follow, new_cluster, rights};
use crate::default_pool::DefaultPool;
use crate::observe;
use crate::shell::Inner;
use crate::shell::sink::{Closed, Sink};

/// How long the first roll-up waits for an API that neither answers nor refuses, unless placement needs it.
const LONGEST_WAIT: Duration = Duration::from_secs(120);

/// Declares kinds whose objects are converted as they are read.
macro_rules! kinds {
    ($($kind:ident: $api:literal = $group:literal $version:literal $plural:literal,)*) => {$(
        #[derive(Debug, Clone, Deserialize)]
        #[serde(try_from = "Value")]
        pub(super) struct $kind(ObjectMeta, Option<Observation>);

        impl TryFrom<Value> for $kind {
            type Error = serde_json::Error;

            fn try_from(object: Value) -> Result<Self, Self::Error> {
                let meta = ObjectMeta::deserialize(&object["metadata"])?;
                Ok(Self(meta, observe::optional(stringify!($kind), &object)?))
            }
        }

        impl k8s_openapi::Resource for $kind {
            const API_VERSION: &str = $api;
            const GROUP: &str = $group;
            const KIND: &str = stringify!($kind);
            const VERSION: &str = $version;
            const URL_PATH_SEGMENT: &str = $plural;
            // Lists of all objects have the same path in either scope.
            type Scope = k8s_openapi::NamespaceResourceScope;
        }

        impl k8s_openapi::Metadata for $kind {
            type Ty = ObjectMeta;

            fn metadata(&self) -> &ObjectMeta {
                &self.0
            }

            fn metadata_mut(&mut self) -> &mut ObjectMeta {
                &mut self.0
            }
        }

        impl Watched for $kind {
            /// Namespace and name, and the uid of a reservation.
            type Key = [Option<String>; 3];

            fn key(meta: &ObjectMeta) -> Option<Self::Key> {
                let uid = meta.uid.clone().filter(|_| $group == "autoscaling.x-k8s.io");
                Some([meta.namespace.clone(), meta.name.clone(), uid])
            }

            fn observe(&self) -> Option<Observation> {
                self.1.clone()
            }

            fn gone([namespace, name, uid]: Self::Key) -> Option<Observation> {
                observe::optional_gone(stringify!($kind), &ObjectMeta { namespace, name, uid, ..ObjectMeta::default() })
            }
        }
    )*};
}

kinds! {
    CSINode: "storage.k8s.io/v1" = "storage.k8s.io" "v1" "csinodes",
    DeviceClass: "resource.k8s.io/v1" = "resource.k8s.io" "v1" "deviceclasses",
    ResourceSlice: "resource.k8s.io/v1" = "resource.k8s.io" "v1" "resourceslices",
    ResourceClaim: "resource.k8s.io/v1" = "resource.k8s.io" "v1" "resourceclaims",
    ResourceClaimTemplate: "resource.k8s.io/v1" = "resource.k8s.io" "v1" "resourceclaimtemplates",
    DeviceTaintRule: "resource.k8s.io/v1" = "resource.k8s.io" "v1" "devicetaintrules",
    CapacityPool: "bigfleet.lucy.sh/v1alpha1" = "bigfleet.lucy.sh" "v1alpha1" "capacitypools",
    NodePool: "karpenter.sh/v1" = "karpenter.sh" "v1" "nodepools",
    LimitRange: "v1" = "" "v1" "limitranges",
    ResourceQuota: "v1" = "" "v1" "resourcequotas",
    PodGroup: "scheduling.k8s.io/v1beta1" = "scheduling.k8s.io" "v1beta1" "podgroups",
    Service: "v1" = "" "v1" "services",
    ProvisioningRequest: "autoscaling.x-k8s.io/v1" = "autoscaling.x-k8s.io" "v1" "provisioningrequests",
    CapacityBuffer: "autoscaling.x-k8s.io/v1beta1" = "autoscaling.x-k8s.io" "v1beta1" "capacitybuffers",
    PriorityClass: "scheduling.k8s.io/v1" = "scheduling.k8s.io" "v1" "priorityclasses",
    PodTemplate: "v1" = "" "v1" "podtemplates",
    Deployment: "apps/v1" = "apps" "v1" "deployments",
    StatefulSet: "apps/v1" = "apps" "v1" "statefulsets",
    ReplicaSet: "apps/v1" = "apps" "v1" "replicasets",
    Job: "batch/v1" = "batch" "v1" "jobs",
}

type Task = BoxFuture<'static, ()>;
type Follow = fn(&Arc<Inner>, &Progress, &Sink) -> Task;

struct Feature {
    name: &'static str,
    kinds: &'static [Follow],
    /// Tells placement whether the watches are current. Without it, the last objects stay in force.
    is_watched: Option<fn(bool) -> Observation>,
    remedy: &'static str,
}

const ATTACH_LIMITS: Feature = Feature {
    name: "volume attach limits",
    kinds: &[follow::<CSINode>],
    is_watched: Some(Observation::AttachLimitsWatched),
    remedy: "apply deploy/rbac/operator.yaml",
};
const DEVICES: Feature = Feature {
    name: "DRA devices",
    kinds: &[
        follow::<DeviceClass>,
        follow::<ResourceSlice>,
        follow::<ResourceClaim>,
        follow::<ResourceClaimTemplate>,
    ],
    is_watched: Some(Observation::DevicesWatched),
    remedy: "they need Kubernetes 1.34 or newer and deploy/rbac/operator.yaml",
};
const DEVICE_TAINTS: Feature = Feature {
    name: "DeviceTaintRules",
    kinds: &[follow::<DeviceTaintRule>],
    is_watched: None,
    remedy: "they need Kubernetes 1.37 or newer and deploy/rbac/operator.yaml",
};
const LOAD_BALANCERS: Feature = Feature {
    name: "checks for load balancers",
    kinds: &[follow::<Service>],
    is_watched: Some(Observation::ServicesWatched),
    remedy: "every node that is removed waits for the deregistration delay until you apply deploy/rbac/operator.yaml",
};
const POOLS: Feature = Feature {
    name: "CapacityPools",
    kinds: &[follow::<CapacityPool>],
    is_watched: None,
    remedy: "run `bigfleet crds install`, and apply deploy/rbac/operator.yaml or upgrade the chart",
};
/// Most clusters do not run Karpenter, so its absence is no warning.
const KARPENTER: Feature = Feature {
    name: "checks of Karpenter's NodePools",
    kinds: &[follow::<NodePool>],
    is_watched: None,
    remedy: "if Karpenter runs here, both may buy for a pod until you apply deploy/rbac/operator.yaml",
};
/// The API is off by default, so its absence is no warning either.
const GANGS: Feature = Feature {
    name: "PodGroups",
    kinds: &[follow::<PodGroup>],
    is_watched: None,
    remedy: "if the cluster has them, their pods get machines one by one until you apply deploy/rbac/operator.yaml",
};
const LIMIT_RANGES: Feature = Feature {
    name: "the defaults of LimitRanges",
    kinds: &[follow::<LimitRange>],
    is_watched: None,
    remedy: "pod templates are read as written until you apply deploy/rbac/operator.yaml",
};
const QUOTAS: Feature = Feature {
    name: "ResourceQuotas for CapacityBuffers",
    kinds: &[follow::<ResourceQuota>],
    is_watched: None,
    remedy: "apply deploy/rbac/operator-reservations.yaml",
};
const REQUESTS: Feature = Feature {
    name: "ProvisioningRequests",
    kinds: &[follow::<ProvisioningRequest>, follow::<PodTemplate>, follow::<PriorityClass>],
    is_watched: None,
    remedy: "they need their CustomResourceDefinition and deploy/rbac/operator-reservations.yaml",
};
const BUFFERS: Feature = Feature {
    name: "CapacityBuffers",
    kinds: &[
        follow::<CapacityBuffer>,
        follow::<PodTemplate>,
        follow::<Deployment>,
        follow::<StatefulSet>,
        follow::<ReplicaSet>,
        follow::<Job>,
    ],
    is_watched: None,
    remedy: REQUESTS.remedy,
};

/// `required` does not become synced until each feature is listed or off, so that a restart releases no reserved room.
pub(super) fn watches(
    inner: &Arc<Inner>,
    required: &Progress,
    sink: &Sink,
    mut default_pool: Option<DefaultPool>,
) -> Vec<Task> {
    let features =
        [ATTACH_LIMITS, DEVICES, DEVICE_TAINTS, LOAD_BALANCERS, POOLS, KARPENTER, GANGS, LIMIT_RANGES]
            .into_iter()
            .chain(inner.options.provisioning_requests.then_some(REQUESTS))
            .chain([BUFFERS, QUOTAS].into_iter().filter(|_| inner.options.capacity_buffers));
    let mut tasks = Vec::new();
    for feature in features {
        let is_pools = feature.name == POOLS.name;
        // Planning without these objects would release the nodes that they keep, or buy past their limits.
        let is_needed = (is_pools && !inner.options.ignores_pools)
            || [BUFFERS.name, REQUESTS.name].contains(&feature.name);
        let own = Progress::optional(if is_needed { RETRY } else { rights::OPTIONAL_RETRY });
        required.await_feature(feature.name, Stage::Listing);
        for follow in feature.kinds {
            let watch = follow(inner, &own, sink);
            tasks.push(match default_pool.take_if(|_| is_pools) {
                // The first list must have the default pool.
                Some(pool) => {
                    new_cluster::bound(Arc::clone(inner), required.clone(), pool).then(|()| watch).boxed()
                }
                None => watch,
            });
        }
        tasks.push(feature.report(is_needed, own, required.clone(), sink.clone()).map(drop).boxed());
    }
    let when_granted = |task: Task| {
        let required = required.clone();
        async move { required.all_granted().then(|()| task).await }.boxed()
    };
    tasks.into_iter().map(when_granted).collect()
}

impl Feature {
    async fn report(
        self,
        is_needed: bool,
        own: Progress,
        required: Progress,
        sink: Sink,
    ) -> Result<Infallible, Closed> {
        let wait = if is_needed { Duration::MAX } else { LONGEST_WAIT };
        let first = tokio::time::timeout(wait, own.missing(None)).await;
        let mut missing = first.unwrap_or_else(|_| vec!["get an answer for their objects".to_owned()]);
        loop {
            let is_on = missing.is_empty();
            let why = format!("the operator cannot {}; {}", missing.join(", "), self.remedy);
            // Without their definition there are no such objects, whereas refused ones may exist.
            let is_blocked = is_needed && !is_on && !own.is_absent();
            if is_on {
                tracing::info!("{} are on", self.name);
            } else if [KARPENTER.name, GANGS.name].contains(&self.name) {
                tracing::info!("{} are off, because {why}", self.name);
            } else if !is_blocked {
                tracing::warn!("{} are off, because {why}", self.name);
            }
            if let Some(is_watched) = self.is_watched {
                sink.send(is_watched(is_on)).await?;
            }
            let stage =
                if is_blocked { Stage::Blocked(format!("for {}, {why}", self.name)) } else { Stage::Listed };
            required.await_feature(self.name, stage);
            missing = own.missing(Some(&missing)).await;
        }
    }
}
