//! A simulated platform with single-use hosts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bigfleet_input::Limits;
use bigfleet_types::MachineId;
use parking_lot::Mutex;

use super::boot::BootCommand;
use super::options::{Latencies, Options};
use super::{ClassKey, NodeHook as _, notices};
use crate::backend::{Error, Operation};
use crate::blob::Blob;
use crate::kind::Kind;
use crate::single_use::{Catalogue, Events, Host, HostState, NodeClass, Offering, Platform, Tags, tags};
use crate::unavailable::Unavailable;

/// A simulated platform with single-use hosts.
#[derive(Debug)]
pub struct FakePlatform {
    /// A YAML file with a [`Catalogue`] of additional node classes. It is read at each reconciliation.
    pub node_classes: Option<PathBuf>,
    /// The instance types whose launch is refused.
    pub sold_out: Vec<String>,
    /// See [`super::FakeCloud::spot_notices`].
    pub spot_notices: Option<PathBuf>,
    seeded: Vec<NodeClass>,
    hosts: Arc<Hosts>,
}

#[derive(Debug)]
struct Hosts {
    by_id: Mutex<BTreeMap<String, Host>>,
    file: Option<PathBuf>,
    latency: Latencies,
    boot: Option<BootCommand>,
}

fn file_error(path: &Path, error: impl std::fmt::Display) -> Error {
    Error::new(format!("{}: {error}", path.display()))
}

impl FakePlatform {
    /// Offers the unbound machines of `options`, as one node class for each id prefix. Of the other options it uses the
    /// boot command and the shortest Configure and Drain latencies. With `file`, hosts outlive the process.
    ///
    /// # Errors
    /// The options are invalid, or `file` exists and cannot be read.
    pub fn new(options: &Options, file: Option<PathBuf>) -> Result<Self, Error> {
        options.validate().map_err(|error| Error::new(error.to_string()))?;
        let mut classes = BTreeMap::new();
        for it in options.unbound() {
            let name = it.id.rsplit_once('-').map_or(&*it.id, |(prefix, _)| prefix);
            let class = classes.entry(name.to_owned()).or_insert_with(|| NodeClass::new(name, 0));
            class.max_machines += 1;
            let key = (&it.instance_type, &it.zone, it.capacity_type);
            if !class
                .offerings
                .iter()
                .any(|known| (&known.instance_type, &known.zone, known.capacity_type) == key)
            {
                class.offerings.push(Offering {
                    instance_type: it.instance_type,
                    zone: it.zone,
                    capacity_type: it.capacity_type,
                    price_per_hour: it.price_per_hour,
                    interruption_probability: it.interruption_probability,
                    resources: it.resources,
                    allocatable: it.allocatable,
                    labels: it.labels,
                    free_slots: None,
                });
            }
            class.free_slots = Some(class.max_machines.div_ceil(class.offerings.len()));
        }
        let mut by_id = BTreeMap::<String, Host>::new();
        if let Some(path) = file.as_deref().filter(|path| path.exists()) {
            let bytes = std::fs::read(path).map_err(|error| file_error(path, error))?;
            by_id = serde_json::from_slice(&bytes).map_err(|error| file_error(path, error))?;
        }
        // These have finished while the provider was away.
        by_id.retain(|_, host| host.state != HostState::Terminating);
        by_id
            .values_mut()
            .filter(|host| host.state == HostState::Starting)
            .for_each(|host| host.state = HostState::Ready);
        let hosts =
            Hosts { by_id: Mutex::new(by_id), file, latency: options.latency, boot: options.boot.clone() };
        let seeded = classes.into_values().collect();
        Ok(Self {
            node_classes: None,
            sold_out: Vec::new(),
            spot_notices: None,
            seeded,
            hosts: Arc::new(hosts),
        })
    }
}

impl Hosts {
    fn edit<T>(&self, edit: impl FnOnce(&mut BTreeMap<String, Host>) -> T) {
        let mut hosts = self.by_id.lock();
        edit(&mut hosts);
        let Some(path) = &self.file else { return };
        let save = || {
            std::fs::write(path.with_extension("new"), serde_json::to_vec(&*hosts)?)?;
            std::fs::rename(path.with_extension("new"), path)
        };
        if let Err(error) = save() {
            tracing::warn!(%error, file = %path.display(), "cannot save the simulated hosts");
        }
    }

    /// Boots `host` with `blob` in the background, or shuts it down if there is none.
    fn begin(self: &Arc<Self>, host: Host, blob: Option<Blob>, grace: Duration) {
        self.edit(|hosts| hosts.insert(host.id.clone(), host.clone()));
        let this = Arc::clone(self);
        tokio::spawn(async move {
            let kind = if blob.is_some() { Kind::Configure } else { Kind::Drain };
            tokio::time::sleep(this.latency.of(kind).at(0)).await;
            let operation = Operation {
                id: &MachineId::trusted(host.tag(tags::MACHINE)),
                machine: &tags::machine(&host.tags),
                operation_id: host.tag(tags::OPERATION),
                grace_seconds: grace.as_secs().try_into().unwrap_or(i64::MAX),
            };
            let result = match (&this.boot, &blob) {
                (Some(boot), Some(blob)) => boot.configure(operation, blob).await,
                (Some(boot), None) => boot.drain(operation).await,
                (None, _) => Ok(()),
            };
            this.edit(|hosts| {
                if kind == Kind::Drain {
                    hosts.remove(&host.id);
                } else if let Some(host) =
                    hosts.get_mut(&host.id).filter(|it| it.state == HostState::Starting)
                {
                    host.state = if result.is_ok() { HostState::Ready } else { HostState::Failed };
                    host.reason = result
                        .err()
                        .map(|it| crate::scrub::scrub(&it.to_string(), blob.as_ref()))
                        .unwrap_or_default();
                }
            });
        });
    }
}

#[async_trait]
impl Platform for FakePlatform {
    async fn catalogue(&self) -> Result<Catalogue, Error> {
        let mut catalogue = Catalogue::default();
        if let Some(path) = &self.node_classes {
            let text =
                bigfleet_input::read_text(path, Limits::SETTINGS).map_err(|error| file_error(path, error))?;
            let parsed: Option<Catalogue> =
                bigfleet_input::parse(&text, Limits::SETTINGS, |root| root.deserialize())
                    .map_err(|error| file_error(path, error))?;
            catalogue = parsed.ok_or_else(|| file_error(path, "the file is empty; list the node_classes"))?;
        }
        catalogue.node_classes.extend_from_slice(&self.seeded);
        Ok(catalogue)
    }

    async fn hosts(&self) -> Result<Vec<Host>, Error> {
        Ok(self.hosts.by_id.lock().values().cloned().collect())
    }

    async fn launch(&self, operation: Operation<'_>, tags: &Tags, blob: &Blob) -> Result<(), Error> {
        if self.sold_out.contains(&operation.machine.instance_type) {
            let reason = format!("insufficient capacity: no {} left", ClassKey::of(operation.machine));
            return Err(Error::refused(Unavailable::offering(operation.machine, reason)));
        }
        let host = Host::new(format!("host-{}", operation.operation_id), HostState::Starting, tags.clone());
        self.hosts.begin(host, Some(blob.clone()), Duration::ZERO);
        Ok(())
    }

    async fn terminate(&self, host: &Host, grace: Duration) -> Result<(), Error> {
        self.hosts.begin(Host { state: HostState::Terminating, ..host.clone() }, None, grace);
        Ok(())
    }

    async fn watch(&self, events: Events) {
        let Some(file) = &self.spot_notices else { return };
        loop {
            tokio::time::sleep(notices::POLL).await;
            for machine in notices::take(file).await.split_whitespace() {
                let hosts = self.hosts.by_id.lock();
                hosts
                    .values()
                    .filter(|it| it.tag(tags::MACHINE) == machine)
                    .for_each(|it| events.interrupted(&it.id));
            }
        }
    }

    fn listing_lag(&self) -> Duration {
        Duration::ZERO
    }

    fn poll_interval(&self) -> Duration {
        (self.hosts.latency.configure.at(0) / 4).clamp(Duration::from_millis(10), Duration::from_secs(1))
    }
}
