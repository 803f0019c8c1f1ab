//! The clusters that the provider serves, by id.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::Settings;
use crate::api::Api;
use crate::cluster::{Cluster, Signals};

pub(crate) struct Clusters {
    pub(crate) settings: Arc<Settings>,
    pub(crate) signals: Arc<Signals>,
    all: Mutex<BTreeMap<String, Arc<Cluster>>>,
}

impl Clusters {
    pub(crate) fn new(settings: Settings) -> Self {
        Self { settings: Arc::new(settings), signals: Arc::default(), all: Mutex::default() }
    }

    /// Adds a cluster, or changes how it is reached. Returns it, and the number for [`Cluster::lose_api`].
    pub(crate) fn set(&self, id: &str, api: Api) -> (Arc<Cluster>, u64) {
        let mut all = self.all.lock();
        let is_new = !all.contains_key(id);
        let cluster = all
            .entry(id.to_owned())
            .or_insert_with(|| Arc::new(Cluster::new(id, Arc::clone(&self.settings))));
        let number = cluster.set_api(api);
        if is_new {
            tokio::spawn(Arc::clone(cluster).follow(Arc::clone(&self.signals)));
        }
        (Arc::clone(cluster), number)
    }

    pub(crate) fn list(&self) -> Vec<Arc<Cluster>> {
        self.all.lock().values().cloned().collect()
    }

    pub(crate) fn get(&self, id: &str) -> Result<Arc<Cluster>, String> {
        self.all
            .lock()
            .get(id)
            .cloned()
            .ok_or_else(|| format!("the provider does not serve the cluster {id}"))
    }
}
