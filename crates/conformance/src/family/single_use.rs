//! S101 to S105: single-use machines.

use bigfleet_proto::v1alpha1 as pb;
use pb::MachineState as S;
use tonic::Code;

use crate::behaviour::{Behaviour, behaviours};
use crate::check::{Check, Stop, answers, ensure, equal, ok, refused};
use crate::context::{CLUSTER, Context, FOREIGN, covers, metadata};
use crate::record;

pub(crate) const TABLE: &[Behaviour] = behaviours![Extension, Core:
    "S101" [Cloud] => create_reserves;
        "Create of a single-use machine is acknowledged as IDLE, with a host reference that starts with reserved:."
        "Set single_use on every slot, and launch nothing before Configure."
    "S102" [Cloud] => each_configure_has_a_new_host;
        "Each Configure ends with a new real host, and each Drain with the placeholder."
        "Store the host as soon as it is known, and end Drain only when it is terminated."
    "S103" [Cloud] => other_clusters_are_refused;
        "Configure for a cluster other than only_cluster is refused, and the machine stays IDLE."
        "Compare the two before anything is launched, and return ABORTED."
    "S104" [Cloud] => unavailable_is_complete;
        "Each unavailable entry has a reason, and a delta has the same entries as a full List."
        "Send the whole list in every response."
    "S105" [Cloud] => unavailable_slots_are_exhausted;
        "Create of a slot that an unavailable entry covers returns RESOURCE_EXHAUSTED."
        "Check the entries at Create, because older shards do not read them."
];

fn reference(machine: &pb::Machine) -> &str {
    machine.host.as_ref().map_or("", |host| &host.r#ref)
}

fn reserved(machine: &pb::Machine) -> Check {
    ensure(
        machine.single_use && machine.state() == S::Idle && reference(machine).starts_with("reserved:"),
        || format!("expected a single-use IDLE machine with a placeholder: {}", record::machine(machine)),
    )
}

async fn create_reserves(c: &Context) -> Check {
    let id = c.speculative().await?;
    reserved(&ok("Create", c.create(&id).await)?.machine.unwrap_or_default())
}

async fn each_configure_has_a_new_host(c: &Context) -> Check {
    let (id, mut previous) = (c.idle().await?, String::new());
    for _ in 0..2 {
        let bound = c.bind(&id, CLUSTER, &metadata()).await?;
        let host = reference(&bound);
        ensure(host != previous && !host.starts_with("reserved:"), || {
            format!("expected a new real host: {}", record::machine(&bound))
        })?;
        previous = host.to_owned();
        reserved(&c.free(&id).await?)?;
    }
    Ok(())
}

async fn other_clusters_are_refused(c: &Context) -> Check {
    let id = c.idle().await?;
    if c.machine(&id).await?.only_cluster.is_empty() {
        return Err(Stop::NotApplicable("the machine can join any cluster".to_owned()));
    }
    refused("Configure for another cluster", &c.configure(&id, FOREIGN, &metadata()).await)?;
    c.stays(&id, S::Idle).await
}

async fn unavailable_is_complete(c: &Context) -> Check {
    let full = c.since(&[], 0).await?;
    let delta = c.since(&full.revision, 0).await?;
    let [full, delta] = [full, delta].map(|list| {
        list.unavailable.into_iter().map(|entry| entry.reason).collect::<std::collections::BTreeSet<_>>()
    });
    ensure(!full.contains(""), || "an unavailable entry has no reason".to_owned())?;
    equal("the unavailable entries of a delta", &delta, &full)
}

async fn unavailable_slots_are_exhausted(c: &Context) -> Check {
    let list = c.since(&[], 0).await?;
    let mut slots = list.machines.iter().filter(|machine| machine.state() == S::Speculative);
    let Some(slot) = slots.find(|slot| list.unavailable.iter().any(|entry| covers(entry, slot))) else {
        return Err(Stop::NotApplicable("no slot is unavailable".to_owned()));
    };
    answers("Create of an unavailable slot", &c.create(&slot.id).await, &[Code::ResourceExhausted])
}
