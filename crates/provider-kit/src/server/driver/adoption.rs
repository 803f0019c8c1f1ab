//! Gives machines to hosts that have no record, and tells this installation's hosts from those of another.
//!
//! A provider's name can be copied, and after a restart without a store the provider knows nothing else. So it adopts
//! every host with its name, and shards tell them apart by the cluster identity in their metadata. The kit itself ends
//! only a host that it can show to be its own.

use std::cmp::Reverse;
use std::time::Instant;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};

use super::Driver;
use super::hosts::host_notice;
use super::snapshot::{Snapshot, has_joined, is_ending};
use crate::backend::Error;
use crate::server::{DescribeError, NotStored, Provider};
use crate::single_use::{Host, HostState, tags};
use crate::table::{Record, Work, placeholder};

/// The cluster that a machine is bound to, as far as a provider can tell clusters apart.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct Owner {
    cluster: String,
    /// `None` if the shard or the operator sent none.
    identity: Option<String>,
}

impl Owner {
    pub(super) fn of(machine: &pb::Machine) -> Self {
        Self { cluster: machine.cluster.clone(), identity: tags::identity(machine).cloned() }
    }
}

impl Driver {
    /// Whether this store launched `host`, or this process has been asked to launch one for the same cluster.
    pub(super) fn is_own(&self, provider: &Provider, host: &Host) -> bool {
        if provider.shared.journal.read().has_issued(host.tag(tags::OPERATION)) {
            return true;
        }
        let owner = Owner::of(&tags::machine(&host.tags));
        // A host that another process launched while this one ran is not from a predecessor.
        let uptime = self.started.elapsed();
        let may_be_from_predecessor = tags::age(&host.tags).is_some_and(|age| age >= uptime);
        (owner.identity.is_some() || may_be_from_predecessor) && self.state.lock().served.contains(&owner)
    }

    /// Refuses a store whose hosts have another provider name in their tags. They would count as gone, and stay billed.
    pub(super) async fn check_name(&self, provider: &Provider) -> Result<(), DescribeError> {
        let under_other_name = |_: &MachineId, record: &Record| {
            let launch = record.launch().filter(|_| !record.has_vanished())?.to_owned();
            let name = record.machine().host.as_ref()?.provider.clone();
            (name != self.name).then_some((launch, name))
        };
        let mut stored = provider.scan(under_other_name).await;
        if !stored.is_empty() {
            // Their tags may have been changed too.
            let snapshot = Snapshot::new(Instant::now(), self.list(provider).await?.hosts);
            stored.retain(|(launch, _)| !snapshot.listed.contains_key(launch));
        }
        let Some((_, former)) = stored.first() else { return Ok(()) };
        Err(Error::new(format!(
            "the state store has {} hosts that were launched as provider {former:?}, and provider {:?} does not see \
             them; set --provider={former} until they have ended, or change their tag {}. If they are gone, use an empty --state",
            stored.len(),
            self.name,
            tags::PROVIDER
        ))
        .into())
    }

    /// Adopts `hosts`, and returns the new machines, each with its launch.
    pub(super) async fn adopt_all(
        &self,
        provider: &Provider,
        mut hosts: Vec<&Host>,
    ) -> Result<Vec<(MachineId, String)>, NotStored> {
        // Of several hosts with one machine id, the first keeps it. That should be the one whose Node has had it longest.
        hosts.sort_by_cached_key(|host| (is_ending(host), !has_joined(host), Reverse(tags::age(&host.tags))));
        let mut adopted = Vec::new();
        for host in hosts {
            if let Some(id) = self.adopt(provider, host).await? {
                adopted.push((id, host.tag(tags::OPERATION).to_owned()));
            }
        }
        Ok(adopted)
    }

    /// Gives a host without a record a machine. It is bound, because pods may run on the host.
    async fn adopt(&self, provider: &Provider, host: &Host) -> Result<Option<MachineId>, NotStored> {
        let (launch, mut machine) = (host.tag(tags::OPERATION), tags::machine(&host.tags));
        // No launch lasts longer than this, so an older host may have joined, even if the platform cannot read its Node.
        let limit = provider.shared.options.timeouts.of_launch(&machine, self.launch_timeout(&machine));
        let may_have_joined = host.has_node || tags::age(&host.tags).is_none_or(|age| age > limit);
        let mut state = match host.state {
            HostState::Terminated => return Ok(None),
            HostState::Terminating => MachineState::Draining,
            HostState::Ready | HostState::Leaving | HostState::Disowned => MachineState::Configured,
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
        if let Some(known) = provider.machine(&machine.id)
            && known.state() != pb::MachineState::Speculative
        {
            machine.id = format!("{}-{:08x}", machine.id, crc32fast::hash(launch.as_bytes()));
            // An own host was listed too late, and must not join as a second Node with that label. Another
            // installation uses the same ids for other hosts.
            let is_duplicate = known.cluster.is_empty() || Owner::of(&known) == Owner::of(&machine);
            if state == MachineState::Configuring && is_duplicate && self.is_own(provider, host) {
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
        machine.set_host_notice(host_notice(host));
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
}
