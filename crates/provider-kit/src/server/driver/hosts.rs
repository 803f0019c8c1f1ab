//! Lists the platform's hosts for all machines at once, and updates the machines from the list and from pushed events.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_net::backoff::exponential;
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};
use tokio::sync::Notify;

use super::Driver;
use crate::backend::Error;
use crate::scrub::scrub;
use crate::server::{DescribeError, NotStored, Provider};
use crate::single_use::{Event, Events, Host, HostState, tags};
use crate::table::{Change, HOST_GONE, Table, Work, placeholder};

/// The interruption probability by which shards recognise an announcement.
const ANNOUNCED: f64 = 0.99;
/// How long a pushed event waits for its host to be listed.
const NOTICE_KEPT: Duration = Duration::from_secs(600);

/// The provider's hosts by launch.
pub(super) struct Listing {
    pub(super) began: Instant,
    /// A launch has several hosts only if the platform ignored its idempotency key. Terminated ones come last.
    pub(super) hosts: HashMap<String, Vec<Host>>,
    /// The machine of each host that has one, by host id.
    machines: HashMap<String, MachineId>,
}

impl Listing {
    pub(super) fn new(began: Instant) -> Self {
        Self { began, hosts: HashMap::new(), machines: HashMap::new() }
    }
}

pub(super) fn describe(host: &Host, what: &str) -> String {
    let separator = if host.reason.is_empty() { "" } else { ": " };
    scrub(&format!("host {} {what}{separator}{}", host.id, host.reason), None)
}

fn not_stored(error: &NotStored) -> DescribeError {
    Error::new(format!("cannot store them: {error}")).into()
}

impl Driver {
    /// Reads the platform for the first time, and starts to follow it.
    pub(in crate::server) async fn start(self: &Arc<Self>, provider: &Provider) -> Result<(), DescribeError> {
        self.shared.get_or_init(|| Arc::downgrade(&provider.shared));
        if provider.scan(|_, record| (!record.machine().single_use).then_some(())).await.pop().is_some() {
            return Err(Error::new(
                "the state store has machines that are not single-use; use another --state",
            )
            .into());
        }
        self.reconcile(provider).await?;
        let (tasks, stop) = (&provider.shared.tasks, &provider.shared.stop);
        let (sender, mut events) = tokio::sync::mpsc::unbounded_channel();
        let platform = Arc::clone(&self.platform);
        tasks.spawn(
            stop.clone().run_until_cancelled_owned(async move { platform.watch(Events(sender)).await }),
        );
        let (driver, provider) = (Arc::clone(self), provider.clone());
        tasks.spawn(stop.clone().run_until_cancelled_owned(async move {
            let changed = Notify::new();
            let receive = async {
                while let Some(event) = events.recv().await {
                    match event {
                        Event::Notice(host, lost) => driver.notice(&provider, host, lost).await,
                        Event::Changed => changed.notify_one(),
                    }
                }
            };
            let reconcile = async {
                loop {
                    changed.notified().await;
                    // `reconcile` logs its error.
                    let _ = provider.reconcile().await;
                    tokio::time::sleep(driver.platform.poll_interval()).await;
                }
            };
            tokio::join!(receive, reconcile, driver.poll_when_wanted(&provider))
        }));
        Ok(())
    }

    /// Reads the catalogue and the hosts, and returns the number of changed machines. If one of the two fails, the
    /// other is still applied.
    pub(in crate::server) async fn reconcile(&self, provider: &Provider) -> Result<usize, DescribeError> {
        let read = provider.query(self.platform.catalogue()).await;
        let read = read.map(|catalogue| self.set_catalogue(provider, catalogue));
        let polled = self.poll(provider).await;
        read?;
        Ok(self.reconcile_slots(provider).await.map_err(|error| not_stored(&error))? + polled?)
    }

    async fn poll_when_wanted(&self, provider: &Provider) {
        loop {
            self.wanted.notified().await;
            if let Err(error) = self.poll(provider).await {
                tracing::warn!(%error, "cannot list the hosts; trying again");
            }
            let (interval, failures) = (self.platform.poll_interval(), self.state.lock().failures.0);
            tokio::time::sleep(exponential(interval, interval * 8, failures)).await;
        }
    }

    async fn poll(&self, provider: &Provider) -> Result<usize, DescribeError> {
        let _in_order = self.polling.lock().await;
        let result = async {
            let mut listing = Listing::new(Instant::now());
            let mut hosts = provider.query(self.platform.hosts()).await?;
            hosts.retain(|host| host.tag(tags::PROVIDER) == self.name);
            hosts.sort_by_cached_key(|host| (host.state == HostState::Terminated, host.id.clone()));
            for mut host in hosts {
                if host.state == HostState::Ready && host.reference.is_empty() {
                    host.reference.clone_from(&host.id);
                }
                listing.hosts.entry(host.tag(tags::OPERATION).to_owned()).or_default().push(host);
            }
            let changed = self.apply(provider, &mut listing).await.map_err(|error| not_stored(&error))?;
            // Published last, so that a machine has its real host before it becomes Configured.
            self.listing.send_replace(Arc::new(listing));
            Ok::<_, DescribeError>(changed)
        }
        .await;
        let failures = &mut self.state.lock().failures;
        match &result {
            Ok(_) => failures.0 = 0,
            Err(error) => {
                *failures = (failures.0.saturating_add(1), scrub(&error.to_string(), None));
                self.wanted.notify_one();
            }
        }
        result
    }

    /// The hosts of `launch`. Returns `None` if none is listed, but one may still appear.
    pub(super) fn hosts_of<'a>(&self, listing: &'a Listing, launch: &str) -> Option<&'a [Host]> {
        listing.hosts.get(launch).map(Vec::as_slice).or_else(|| {
            let launched = self.state.lock().launches.get(launch).map_or(self.started, |launch| launch.at);
            (listing.began >= launched + self.platform.listing_lag()).then_some(&[])
        })
    }

    async fn apply(&self, provider: &Provider, listing: &mut Listing) -> Result<usize, NotStored> {
        let mut bound = provider.scan(|id, record| Some((id.clone(), record.launch()?.to_owned()))).await;
        let mut known: HashSet<_> = bound.iter().map(|(_, launch)| launch.clone()).collect();
        {
            let (mut state, lag) = (self.state.lock(), self.platform.listing_lag());
            state.launches.retain(|id, launch| known.contains(id) || launch.at >= listing.began);
            state.notices.retain(|_, (at, _)| at.elapsed() < NOTICE_KEPT);
            state.ended.retain(|_, at| listing.began < *at + lag);
            known.extend(state.ended.keys().cloned());
        }
        self.terminating.send_modify(|launches| launches.retain(|launch| known.contains(launch)));
        let before = bound.len();
        for (launch, hosts) in listing.hosts.iter().filter(|(launch, _)| !known.contains(*launch)) {
            bound.extend(self.adopt(provider, &hosts[0]).await?.map(|id| (id, launch.clone())));
        }
        for (id, launch) in &bound {
            let hosts = listing.hosts.get(launch).into_iter().flatten();
            listing.machines.extend(hosts.map(|host| (host.id.clone(), id.clone())));
        }
        let ids = Vec::from_iter(bound.into_iter().map(|(id, _)| id));
        let changed = provider.change_all(&ids, |table, at| self.plan_host(table, &ids[at], listing)).await?;
        Ok(changed + ids.len() - before)
    }

    /// Plans what `listing` and the pushed events mean for a bound machine.
    fn plan_host(&self, table: &mut Table, id: &MachineId, listing: &Listing) -> Option<Change> {
        let record = table.record(id.as_str())?;
        let (serves, joins) =
            (record.state() == MachineState::Configured, record.state() == MachineState::Configuring);
        let Some(host) = self.hosts_of(listing, record.launch()?)?.first() else {
            return serves.then(|| table.plan_failure(id.as_str(), HOST_GONE))?;
        };
        let state = self.state.lock();
        let notice = state.notices.get(&host.id).map(|(_, lost)| lost);
        let failure = match (notice, host.state) {
            (Some(Some(reason)), _) if serves || joins => Some(scrub(&format!("host gone: {reason}"), None)),
            (_, HostState::Terminated) if serves => {
                Some(format!("host gone: {}", describe(host, "was terminated")))
            }
            (_, HostState::Failed) if serves => Some(describe(host, "has failed")),
            _ => None,
        };
        if let Some(reason) = failure {
            return table.plan_failure(id.as_str(), &reason);
        }
        table.plan_edit(id, |machine| {
            if !host.reference.is_empty() {
                machine.host =
                    Some(pb::HostRef { provider: self.name.clone(), r#ref: host.reference.clone() });
            }
            if host.interrupted || notice.is_some() || (serves && host.state == HostState::Terminating) {
                machine.interruption_probability = ANNOUNCED;
            }
            if let Some(class) = state.classes.get(&machine.node_class)
                && !class.revision.is_empty()
                && !host.tag(tags::REVISION).is_empty()
            {
                machine.outdated = class.revision != host.tag(tags::REVISION);
            }
        })
    }

    /// Gives a host without a record a machine. It is bound, because pods may run on the host.
    async fn adopt(&self, provider: &Provider, host: &Host) -> Result<Option<MachineId>, NotStored> {
        let (launch, mut machine) = (host.tag(tags::OPERATION), tags::machine(&host.tags));
        // No launch lasts longer than this, so an older host may have joined, even if the platform cannot read its Node.
        let limit = provider.shared.options.timeouts.of_launch(&machine);
        let may_have_joined = host.has_node || tags::age(&host.tags).is_none_or(|age| age > limit);
        let mut state = match host.state {
            HostState::Terminated => return Ok(None),
            HostState::Terminating => MachineState::Draining,
            HostState::Ready => MachineState::Configured,
            HostState::Starting if may_have_joined => MachineState::Configured,
            _ => MachineState::Configuring,
        };
        if launch.is_empty() || machine.cluster.is_empty() || MachineId::parse(&machine.id).is_err() {
            tracing::warn!(
                host = host.id,
                "ignoring a host without its machine, cluster or operation tag; restore them, or terminate it"
            );
            return Ok(None);
        }
        let _reserving = self.reserving.lock().await;
        // The host's Node may have the machine id as a label, so the id is kept unless its slot is in use.
        if provider.machine(&machine.id).is_some_and(|known| known.state() != pb::MachineState::Speculative) {
            machine.id = format!("{}-{:08x}", machine.id, crc32fast::hash(launch.as_bytes()));
            // The host was listed too late. It must not join as a second Node with that label.
            if state == MachineState::Configuring {
                state = MachineState::Draining;
            }
        }
        let (id, class) = (MachineId::trusted(machine.id.as_str()), machine.node_class.clone());
        let r#ref = match host.reference.as_str() {
            "" if state == MachineState::Configured => host.id.clone(),
            "" => placeholder(&machine.id),
            reference => reference.to_owned(),
        };
        machine.host = Some(pb::HostRef { provider: self.name.clone(), r#ref });
        self.note_launch(launch, String::new());
        if !provider.change_one(id.as_str(), |table| table.plan_adoption(machine, state, launch)).await? {
            return Ok(None);
        }
        tracing::info!(machine = %id, host = host.id, %state, "adopted a host by its tags");
        self.state.lock().in_use.insert(id.clone(), class);
        let work = provider.shared.journal.read().record(id.as_str()).and_then(|it| Work::under_way(&id, it));
        provider.resume_all(Vec::from_iter(work.filter(|_| state.is_transitional())), &[]);
        Ok(Some(id))
    }

    /// Applies a pushed event without waiting for the platform, which may be slow just then.
    async fn notice(&self, provider: &Provider, host: String, lost: Option<String>) {
        let listing = Arc::clone(&self.listing.borrow());
        let id = listing.machines.get(&host);
        self.state.lock().notices.insert(host, (Instant::now(), lost));
        if let Some(id) = id
            && provider.change_one(id.as_str(), |table| self.plan_host(table, id, &listing)).await.is_err()
        {
            self.wanted.notify_one();
        }
    }
}
