//! The kinds that only placement watches: how each is identified and converted.

use std::fmt::Debug;
use std::hash::Hash;

use bigfleet_operator::objects::Uid;
use bigfleet_operator::placement::Observation;
use k8s_openapi::api::apps::v1::{DaemonSet, ReplicaSet, StatefulSet};
use k8s_openapi::api::core::v1::{Namespace, PersistentVolume, PersistentVolumeClaim, Pod};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::storage::v1::StorageClass;
use kube::api::ObjectMeta;
use kube::runtime::watcher::Config;
use kube::{Api, Client};
use serde::de::DeserializeOwned;

use super::lean_pod;
use crate::observe::{self, namespaced_name};
use crate::pods::direct::PodDemand;
use crate::watch::Watch;

/// A kind that placement watches in all namespaces.
pub(super) trait Watched:
    k8s_openapi::Resource
    + kube::Resource<DynamicType = ()>
    + Clone
    + Debug
    + DeserializeOwned
    + Send
    + Sync
    + 'static
{
    /// Identifies an object to placement. It is all that the shell keeps of the object.
    type Key: Hash + Eq + Send + Sync;

    fn key(meta: &ObjectMeta) -> Option<Self::Key>;

    fn watch(client: Client) -> Watch<Self> {
        Watch::new(Self::KIND, Api::all(client), Config::default())
    }

    fn observe(&self) -> Option<Observation>;

    /// An observation that follows that of [`Self::observe`].
    fn follow_up(&self) -> Option<Observation> {
        None
    }

    /// Adds the object's demand to its observation, if it has any.
    fn attach_demand(&self, _: &PodDemand, _: &mut Observation) {}

    fn gone(key: Self::Key) -> Option<Observation>;
}

macro_rules! watched {
    ($kind:ty, $key:ty, $key_of:path, $observe:path, $gone:expr $(, $follow_up:path)?) => {
        impl Watched for $kind {
            type Key = $key;

            fn key(meta: &ObjectMeta) -> Option<Self::Key> {
                $key_of(meta)
            }

            fn observe(&self) -> Option<Observation> {
                $observe(self)
            }

            $(fn follow_up(&self) -> Option<Observation> {
                $follow_up(self)
            })?

            fn gone(key: Self::Key) -> Option<Observation> {
                Some($gone(key))
            }
        }
    };
}

type NamespacedName = (String, String);

impl Watched for Pod {
    type Key = Uid;

    fn key(meta: &ObjectMeta) -> Option<Uid> {
        uid(meta)
    }

    fn observe(&self) -> Option<Observation> {
        observe::pod(self)
    }

    fn follow_up(&self) -> Option<Observation> {
        observe::scheduling_failure(self)
    }

    fn watch(client: Client) -> Watch<Self> {
        Watch::new("Pod", Api::all(client), Config::default()).decoding::<lean_pod::LeanPod>()
    }

    fn attach_demand(&self, demand: &PodDemand, observation: &mut Observation) {
        demand.attach(self, observation);
    }

    fn gone(key: Uid) -> Option<Observation> {
        Some(Observation::PodGone(key))
    }
}

watched!(DaemonSet, Uid, uid, observe::daemon_set, |key| Observation::DaemonSet(key, None));
watched!(
    ReplicaSet,
    Uid,
    uid,
    observe::replica_set,
    |key| Observation::Controller(key, None),
    observe::replica_set_scale
);
watched!(
    StatefulSet,
    Uid,
    uid,
    observe::stateful_set,
    |key| Observation::Controller(key, None),
    observe::stateful_set_scale
);
watched!(PodDisruptionBudget, NamespacedName, namespaced_name, observe::budget, |key| Observation::Budget(
    key, None
));
watched!(PersistentVolumeClaim, NamespacedName, namespaced_name, observe::claim, |key| Observation::Claim(
    key, None
));
watched!(PersistentVolume, String, name, observe::volume, |key| Observation::Volume(key, None));
watched!(StorageClass, String, name, observe::storage_class, |key| Observation::StorageClass(key, None));
watched!(Namespace, String, name, observe::namespace, |key| Observation::Namespace(key, None));

fn uid(meta: &ObjectMeta) -> Option<Uid> {
    meta.uid.as_deref().map(Uid::from)
}

fn name(meta: &ObjectMeta) -> Option<String> {
    meta.name.clone()
}
