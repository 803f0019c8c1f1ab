//! Lists the platform's hosts for all machines at once, and updates the machines from the list and from pushed events.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_net::backoff::exponential;
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};
use tokio::sync::Notify;

use super::Driver;
use super::slots::key;
use super::snapshot::{Snapshot, has_joined};
use crate::backend::Error;
use crate::scrub::scrub;
use crate::server::{DescribeError, NotStored, Provider};
use crate::single_use::{Event, Events, Host, HostState, Listing, Unlisted, tags};
use crate::table::{Change, HOST_GONE, Table};

/// The interruption probability by which shards recognise an announcement.
const ANNOUNCED: f64 = 0.99;
/// How long a pushed event waits for its host to be listed.
const NOTICE_KEPT: Duration = Duration::from_secs(600);

pub(super) fn describe(host: &Host, what: &str) -> String {
    let separator = if host.reason.is_empty() { "" } else { ": " };
    scrub(&format!("host {} {what}{separator}{}", host.id, host.reason), None)
}

pub(super) fn host_notice(host: &Host) -> pb::HostNotice {
    match (host.state, host.deadline) {
        (HostState::Disowned, _) => pb::HostNotice::Disowned,
        (HostState::Leaving, _) => pb::HostNotice::Leaving,
        (_, Some(deadline)) if tags::is_expiring(&host.tags, deadline) => pb::HostNotice::Expiring,
        _ => pb::HostNotice::Unspecified,
    }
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
        self.check_name(provider).await?;
        let vanished =
            provider.scan(|_, it| it.launch().filter(|_| it.has_vanished()).map(str::to_owned)).await;
        self.state.lock().lost.extend(vanished);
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
                        Event::HostsChanged => driver.wanted.notify_one(),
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

    /// The hosts that have this provider's name.
    pub(super) async fn list(&self, provider: &Provider) -> Result<Listing, DescribeError> {
        let mut listing = provider.query(self.platform.listing()).await?;
        listing.hosts.retain(|host| host.tag(tags::PROVIDER) == self.name);
        for part in &mut listing.unlisted {
            part.reason = scrub(&part.reason, None);
        }
        Ok(listing)
    }

    /// Lists the hosts, and returns the number of changed machines.
    pub(in crate::server) async fn poll(&self, provider: &Provider) -> Result<usize, DescribeError> {
        let _in_order = self.polling.lock().await;
        let result = async {
            let began = Instant::now();
            let Listing { hosts, unlisted } = self.list(provider).await?;
            let mut snapshot = Snapshot::new(began, hosts);
            let applied = self.apply(provider, &mut snapshot, &unlisted).await;
            let changed = applied.map_err(|error| not_stored(&error))?;
            // Published last, so that a machine has its real host before it becomes Configured, and no slot is offered
            // again before its host is adopted.
            self.snapshot.send_replace(Arc::new(snapshot));
            self.set_unlisted(unlisted);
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

    fn set_unlisted(&self, unlisted: Vec<Unlisted>) {
        let mut state = self.state.lock();
        for part in unlisted.iter().filter(|part| !state.unlisted.contains(part)) {
            let Unlisted { reason, cluster, node_class, zone } = part;
            tracing::warn!(
                cluster,
                node_class,
                zone,
                reason,
                "cannot list some hosts; withholding their slots"
            );
        }
        state.unlisted = unlisted;
    }

    /// The hosts of `launch`. Returns `None` if none is listed, but one may still appear.
    pub(super) fn hosts_of<'a>(&self, snapshot: &'a Snapshot, launch: &str) -> Option<&'a [Host]> {
        if let Some(hosts) = snapshot.listed.get(launch) {
            return Some(hosts);
        }
        let launched = self.state.lock().launches.get(launch).map_or(self.started, |launch| launch.at);
        let (lag, is_terminating) = (self.platform.listing_lag(), self.terminating.borrow().contains(launch));
        let is_gone =
            snapshot.began >= launched + lag && snapshot.confirms_absence(launch, is_terminating, lag);
        is_gone.then_some(&[])
    }

    /// Whether every host of `launch` is known to be gone.
    pub(super) fn has_ended(&self, snapshot: &Snapshot, launch: &str) -> bool {
        let hosts = self.hosts_of(snapshot, launch);
        hosts.is_some_and(|hosts| hosts.iter().all(|host| host.state == HostState::Terminated))
    }

    async fn apply(
        &self,
        provider: &Provider,
        snapshot: &mut Snapshot,
        unlisted: &[Unlisted],
    ) -> Result<usize, NotStored> {
        let mut bound = provider.scan(|id, record| Some((id.clone(), record.launch()?.to_owned()))).await;
        let mut known: HashSet<_> = bound.iter().map(|(_, launch)| launch.clone()).collect();
        // A cluster may be able to write the tags of its hosts, and could guess the launch of another's machine.
        for (id, launch) in &bound {
            let is_of_other =
                |host: &Host| !host.tag(tags::MACHINE).is_empty() && host.tag(tags::MACHINE) != id.as_str();
            if let Some(hosts) = snapshot.listed.get_mut(launch) {
                hosts.retain(|host| !is_of_other(host));
            }
        }
        snapshot.listed.retain(|_, hosts| !hosts.is_empty());
        {
            let (mut state, lag) = (self.state.lock(), self.platform.listing_lag());
            state.launches.retain(|id, launch| known.contains(id) || launch.at >= snapshot.began);
            state.lost.retain(|launch| known.contains(launch));
            state.unreleased.retain(|launch, _| known.contains(launch));
            state.notices.retain(|_, (at, _)| at.elapsed() < NOTICE_KEPT);
            state.ended.retain(|_, at| snapshot.began < *at + lag);
            known.extend(state.ended.keys().cloned());
        }
        self.terminating.send_modify(|launches| launches.retain(|launch| known.contains(launch)));
        let before = bound.len();
        let unknown = snapshot.listed.iter().filter(|(launch, _)| !known.contains(*launch));
        bound.extend(self.adopt_all(provider, unknown.map(|(_, hosts)| &hosts[0]).collect()).await?);
        let previous = self.latest();
        for (id, launch) in &bound {
            if !snapshot.listed.contains_key(launch)
                && let Some(machine) = provider.machine(id.as_str())
            {
                let part = unlisted.iter().find(|part| part.covers(&machine));
                snapshot.note_absence(launch, part.map(|part| part.reason.as_str()), &previous);
            }
            let hosts = Vec::from_iter(snapshot.last_known(launch).iter().map(|host| host.id.clone()));
            snapshot.machines.extend(hosts.into_iter().map(|host| (host, id.clone())));
        }
        let ids = Vec::from_iter(bound.into_iter().map(|(id, _)| id));
        let patience = provider.shared.options.timeouts.drain;
        let plan = |table: &mut Table, at: usize| match table.record(ids[at].as_str())?.state() {
            MachineState::Failed => self.plan_failed(table, &ids[at], snapshot, patience),
            _ => self.plan_host(table, &ids[at], snapshot),
        };
        Ok(provider.change_all(&ids, plan).await? + ids.len() - before)
    }

    /// Plans what `snapshot` means for a Failed machine. One that listings have failed is taken back if its host works.
    ///
    /// No shard releases a machine of another installation, which would then count against its node class's maximum
    /// for ever. So an adopted machine is released `patience` after its host has ended.
    fn plan_failed(
        &self,
        table: &mut Table,
        id: &MachineId,
        snapshot: &Snapshot,
        patience: Duration,
    ) -> Option<Change> {
        let launch = table.record(id.as_str())?.launch()?.to_owned();
        if self.has_ended(snapshot, &launch) && !table.has_issued(&launch) {
            let since = *self.state.lock().unreleased.entry(launch).or_insert(snapshot.began);
            return (snapshot.began > since + patience).then(|| table.plan_release(id, None))?;
        }
        let mut state = self.state.lock();
        state.unreleased.remove(&launch);
        let host = snapshot.listed.get(&launch)?.first()?;
        let reference = if host.reference.is_empty() { &host.id } else { &host.reference };
        let reference = pb::HostRef { provider: self.name.clone(), r#ref: reference.clone() };
        if state.lost.contains(&launch) && has_joined(host) && !state.notices.contains_key(&host.id) {
            tracing::info!(machine = %id, host = host.id, "taking back a Failed machine, whose host works");
            return table.plan_return(id, reference);
        }
        drop(state);
        self.plan_host(table, id, snapshot)
    }

    /// Plans what `snapshot` and the pushed events mean for a bound machine.
    fn plan_host(&self, table: &mut Table, id: &MachineId, snapshot: &Snapshot) -> Option<Change> {
        let record = table.record(id.as_str())?;
        let (serves, joins) =
            (record.state() == MachineState::Configured, record.state() == MachineState::Configuring);
        let launch = record.launch()?.to_owned();
        if record.is_disowned() && self.has_ended(snapshot, &launch) {
            return table.plan_release(id, None);
        }
        match self.hosts_of(snapshot, &launch) {
            Some([]) if serves => {
                self.state.lock().lost.insert(launch);
                return table.plan_failure(id.as_str(), HOST_GONE);
            }
            // Further listings confirm the loss sooner than the next reconciliation would.
            None if serves && snapshot.unlisted(&launch).is_none() => self.wanted.notify_one(),
            _ => {}
        }
        let host = snapshot.last_known(&launch).first()?;
        let reference = Some(host.reference.clone()).filter(|reference| !reference.is_empty());
        let reference = reference.map(|r#ref| pb::HostRef { provider: self.name.clone(), r#ref });
        if host.state == HostState::Disowned {
            return table.plan_disowning(id, reference);
        }
        let mut state = self.state.lock();
        let notice = state.notices.get(&host.id).map(|(_, lost)| lost.clone());
        if let Some(Some(reason)) = &notice
            && (serves || joins)
        {
            return table.plan_failure(id.as_str(), &scrub(&format!("host gone: {reason}"), None));
        }
        if serves {
            let failure = match host.state {
                HostState::Terminated => Some(format!("host gone: {}", describe(host, "was terminated"))),
                HostState::Failed => Some(describe(host, "has failed")),
                _ => None,
            };
            if let Some(reason) = failure {
                state.lost.insert(launch);
                return table.plan_failure(id.as_str(), &reason);
            }
            state.lost.remove(&launch);
        }
        table.plan_edit(id, |machine| {
            machine.host = reference.or(machine.host.take());
            // A damaged record has no node class.
            let is_other = |launched: &pb::Machine| {
                launched.node_class == machine.node_class && key(launched) != key(machine)
            };
            if let Some(launched) = joins.then(|| tags::machine(&host.tags)).filter(is_other) {
                tags::take_offering(machine, launched);
            }
            machine.set_host_notice(host_notice(host));
            if host.interrupted || notice.is_some() || (serves && host.state == HostState::Terminating) {
                machine.interruption_probability = ANNOUNCED;
            }
            if let Some(is_outdated) = host.outdated {
                machine.outdated = is_outdated;
            } else if let Some(class) = state.classes.get(&machine.node_class)
                && !class.revision.is_empty()
                && !host.tag(tags::REVISION).is_empty()
            {
                machine.outdated = class.revision != host.tag(tags::REVISION);
            }
        })
    }

    /// Applies a pushed event without waiting for the platform, which may be slow just then.
    async fn notice(&self, provider: &Provider, host: String, lost: Option<String>) {
        let snapshot = self.latest();
        let id = snapshot.machines.get(&host);
        self.state.lock().notices.insert(host, (Instant::now(), lost));
        if let Some(id) = id
            && provider.change_one(id.as_str(), |table| self.plan_host(table, id, &snapshot)).await.is_err()
        {
            self.wanted.notify_one();
        }
    }
}
