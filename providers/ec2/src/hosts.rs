//! Lists the provider's instances as hosts.

use aws_sdk_ec2::types::{Instance, InstanceStateName, Tag};
use bigfleet_provider_kit::single_use::{Host, HostState, Tags, tags};

use crate::aws::{Aws, filter};
use crate::failure::{Failure, call};
use crate::nodes::Readiness;

pub(crate) fn tags(list: &[Tag]) -> Tags {
    list.iter().filter_map(|it| Some((it.key.clone()?, it.value.clone().unwrap_or_default()))).collect()
}

/// A host and its zone.
pub(crate) struct Located {
    pub(crate) zone: String,
    pub(crate) host: Host,
}

/// Lists the provider's instances among `ids`, or all of them. A running one is `Starting` until [`add_node`] has seen
/// its Node.
pub(crate) async fn list(
    aws: &Aws,
    provider: &str,
    ids: Option<Vec<String>>,
) -> Result<Vec<Located>, Failure> {
    let own = filter(&format!("tag:{}", tags::PROVIDER), &[provider.to_owned()]);
    // EC2 refuses a page size together with ids.
    let request = aws.ec2.describe_instances().filters(own).set_max_results(ids.is_none().then_some(1000));
    let mut pages = request.set_instance_ids(ids).into_paginator().items().send();
    let mut hosts = Vec::new();
    while let Some(reservation) = call("ec2:DescribeInstances", pages.try_next()).await? {
        hosts.extend(reservation.instances().iter().filter_map(located));
    }
    hosts.retain(|it| it.host.tag(tags::PROVIDER) == provider);
    Ok(hosts)
}

fn located(instance: &Instance) -> Option<Located> {
    let zone = instance.placement().and_then(|it| it.availability_zone()).unwrap_or_default();
    Some(Located { zone: zone.to_owned(), host: host(instance)? })
}

fn host(instance: &Instance) -> Option<Host> {
    let name = instance.state().and_then(|it| it.name());
    let state = match name {
        Some(InstanceStateName::ShuttingDown) => HostState::Terminating,
        Some(InstanceStateName::Terminated) => HostState::Terminated,
        Some(InstanceStateName::Stopping | InstanceStateName::Stopped) => HostState::Failed,
        _ => HostState::Starting,
    };
    let mut host = Host::new(instance.instance_id()?, state, tags(instance.tags()));
    let reason = instance.state_reason().and_then(|it| it.message());
    reason.or(name.map(InstanceStateName::as_str)).unwrap_or_default().clone_into(&mut host.reason);
    Some(host)
}

/// `nodes` are those of the host's cluster, or the reason why they are unknown.
pub(crate) fn add_node(host: &mut Host, nodes: Result<&Readiness, &str>) {
    if host.state != HostState::Starting {
        return;
    }
    let is_ready = nodes.map(|nodes| nodes.get(&host.id).copied());
    host.has_node = matches!(is_ready, Ok(Some(_)));
    let reason = match is_ready {
        Ok(Some(true)) => {
            host.state = HostState::Ready;
            ""
        }
        Ok(Some(false)) => "its Node is not Ready; check the cluster's network plugin",
        Ok(None) => {
            "it has no Node; check the access entry of the nodes' role, the security groups and the bootstrap template"
        }
        Err(reason) => reason,
    };
    reason.clone_into(&mut host.reason);
}

#[cfg(test)]
mod tests {
    use aws_sdk_ec2::types::InstanceState;

    use super::*;

    #[test]
    fn a_host_is_ready_only_while_it_runs_with_a_ready_node() {
        let nodes = Readiness::from([("ready".to_owned(), true), ("unready".to_owned(), false)]);
        for (id, state, nodes, expected, has_node) in [
            ("ready", "running", Ok(&nodes), HostState::Ready, true),
            ("unready", "running", Ok(&nodes), HostState::Starting, true),
            ("new", "pending", Ok(&nodes), HostState::Starting, false),
            ("ready", "running", Err("unreachable"), HostState::Starting, false),
            ("ready", "stopped", Ok(&nodes), HostState::Failed, false),
            ("ready", "shutting-down", Ok(&nodes), HostState::Terminating, false),
            ("ready", "terminated", Ok(&nodes), HostState::Terminated, false),
        ] {
            let instance = Instance::builder()
                .instance_id(id)
                .state(InstanceState::builder().name(state.into()).build());
            let mut host = host(&instance.build()).unwrap();
            add_node(&mut host, nodes);
            assert_eq!((host.state, host.has_node), (expected, has_node), "{id} {state}");
            assert_eq!(host.reason.is_empty(), expected == HostState::Ready);
        }
    }
}
