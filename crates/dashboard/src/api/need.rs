//! One Need: its machines, who else holds machines that would fit, and its last actions.

use bigfleet_proto::v1alpha1::{
    ActionFilter, ListActionsRequest, ListMachinesRequest, ListNeedsRequest, MachineFilter, NeedRef, NeedRow,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::actions::Action;
use super::machines::{Machine, MachineFacets};
use super::needs::Need;
use crate::ask::{Ask, Member};
use crate::problem::Problem;
use crate::values::{self, ctl_command, need_key};

const SHOWN: i32 = 20;

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NeedPath {
    shard: String,
    cluster: String,
    /// The `key` of a Need.
    key: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct NeedDetail {
    need: Need,
    /// What `ageCyclesUnmet` counts.
    cycle_interval_seconds: Option<f64>,
    /// For a Need that is not satisfied: the machines that meet its requirements and hold its largest pod.
    fitting: Option<MachineFacets>,
    /// The first 20 that it claims.
    machines: Vec<Machine>,
    /// The last 20 that were taken for it.
    actions: Vec<Action>,
    /// Recent preemptions of machines that served its priority in its cluster.
    preempted_by: Vec<Action>,
    /// Gives the same answer in a terminal.
    command: Option<String>,
}

async fn find(ask: &Ask, members: &[Member], need: &NeedRef) -> Result<Option<NeedRow>, Problem> {
    let request = ListNeedsRequest {
        cluster_id: need.cluster_id.clone(),
        fingerprint_prefix: need.profile_fingerprint.clone(),
        // The gangs of one profile differ only in their groups.
        text: need.group.clone(),
        page_size: values::MAX_ROWS.cast_signed(),
        ..ListNeedsRequest::default()
    };
    let answers = ask.each(members, request).await?;
    let is_it = |row: &&NeedRow| {
        let key =
            row.view.as_ref().and_then(|view| Some((&view.profile_fingerprint, &view.need.as_ref()?.group)));
        key == Some((&need.profile_fingerprint, &need.group))
    };
    Ok(answers.iter().flat_map(|(_, answer)| &answer.needs).find(is_it).cloned())
}

async fn actions(ask: &Ask, members: &[Member], filter: ActionFilter) -> Vec<Action> {
    let request =
        ListActionsRequest { page_size: SHOWN * 5, filter: Some(filter), ..ListActionsRequest::default() };
    let answers = ask.each(members, request).await.unwrap_or_default();
    answers.iter().flat_map(|(_, answer)| &answer.actions).map(Action::from).collect()
}

pub(super) async fn detail(
    ask: Ask,
    NeedPath { shard, cluster, key }: NeedPath,
) -> Result<NeedDetail, Problem> {
    let (fingerprint, group) = key.split_once(':').unwrap_or((&key, ""));
    let wanted = NeedRef {
        cluster_id: cluster.clone(),
        profile_fingerprint: fingerprint.to_owned(),
        group: group.to_owned(),
    };
    let members = ask.shards(&shard).await?;
    let gone = || {
        ask.absent(format!(
            "cluster {cluster} has no such Need now; a Need ends when its pods have their nodes, or are gone"
        ))
    };
    let need = Need::new(shard, find(&ask, &members, &wanted).await?.ok_or_else(gone)?);
    let list = async |filter: MachineFilter, facets_only| {
        let request =
            ListMachinesRequest { page_size: SHOWN, filter: Some(filter), facets_only, ..Default::default() };
        // The Need may have gone since it was listed.
        ask.each(&members, request).await.unwrap_or_default()
    };
    let serving = MachineFilter { serving: Some(wanted.clone()), ..MachineFilter::default() };
    let serving = if need.claimed_machine_count > 0 { list(serving, false).await } else { Vec::new() };
    let fitting = MachineFilter { fitting: Some(wanted.clone()), ..MachineFilter::default() };
    let fitting = if need.satisfied { None } else { Some(MachineFacets::new(&list(fitting, true).await)) };

    let of_cluster = ActionFilter { cluster_id: cluster.clone(), ..ActionFilter::default() };
    let mut own = actions(
        &ask,
        &members,
        ActionFilter { fingerprint_prefix: fingerprint.to_owned(), ..of_cluster.clone() },
    )
    .await;
    own.retain(|action| {
        action
            .need
            .as_ref()
            .is_some_and(|link| link.cluster == cluster && link.key == need_key(fingerprint, group))
    });
    let mut preempted_by =
        actions(&ask, &members, ActionFilter { kinds: vec!["Preempt".to_owned()], ..of_cluster }).await;
    preempted_by.retain(|action| {
        action.cluster.as_ref() == Some(&cluster) && action.victim_priority == Some(need.priority)
    });
    [&mut own, &mut preempted_by].into_iter().for_each(|list| list.truncate(SHOWN.unsigned_abs() as usize));

    let member = members.first();
    let flags = |member: &Member| {
        ctl_command(
            "explain",
            &[("shard", &member.shard.address), ("cluster", &cluster), ("need", fingerprint)],
        )
    };
    Ok(NeedDetail {
        need,
        cycle_interval_seconds: member
            .and_then(|member| Some(member.status.as_ref()?.0.cycle_interval_seconds)),
        fitting,
        machines: serving
            .iter()
            .flat_map(|(member, answer)| {
                answer.machines.iter().map(|row| Machine::new(member.id.clone(), row.clone()))
            })
            .collect(),
        actions: own,
        preempted_by,
        command: member.and_then(flags),
    })
}
