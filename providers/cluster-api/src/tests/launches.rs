//! Where a Machine is launched, with which taints, and how long it may take.

use super::*;

#[tokio::test]
async fn a_node_class_sets_its_own_timeout_and_that_of_the_launch_follows() {
    let rig = Rig::new();
    rig.launch("op-0").await.unwrap();
    assert_eq!(rig.platform.launch_timeout("ns.web").as_secs(), 15 * 60);
    rig.annotate("bigfleet.lucy.sh/provisioning-timeout", "45m");
    rig.launch("op-1").await.unwrap();
    assert_eq!(rig.platform.launch_timeout("ns.web").as_secs(), 55 * 60);
    for (minutes, expected) in [(40, HostState::Starting), (50, HostState::Refused)] {
        let created = (jiff::Timestamp::now() - Duration::from_secs(minutes * 60)).to_string();
        for machine in ["machines/bigfleet-op-0", MACHINE] {
            rig.set(machine, "metadata creationTimestamp", created.as_str());
        }
        let hosts = rig.platform.hosts().await.unwrap();
        assert_eq!([hosts[0].state, hosts[1].state], [HostState::Refused, expected]);
    }
}

#[tokio::test]
async fn an_overdue_machine_stays_if_its_infrastructure_has_a_provider_id() {
    let rig = Rig::new();
    for operation in ["op-1", "op-2"] {
        rig.launch(operation).await.unwrap();
        rig.set(&format!("machines/bigfleet-{operation}"), "metadata creationTimestamp", LONG_AGO);
    }
    rig.set("vms/bigfleet-op-1", "spec providerID", "lab://1");
    let hosts = rig.platform.hosts().await.unwrap();
    assert_eq!([hosts[0].state, hosts[1].state], [HostState::Starting, HostState::Refused]);
}
