//! A cluster with machines of several providers.

use std::time::Duration;

use bigfleet_operator::io::{Input, Render as _, Write};
use bigfleet_operator::objects::Node;
use bigfleet_operator::template::Template;
use bigfleet_operator::template::bootstrap::{Bootstrap, Statics};
use bigfleet_proto::v1alpha1::shard_message::Payload as Down;
use bigfleet_proto::v1alpha1::{BootstrapRequest, MachineState, NodeStateUpdate};
use bigfleet_types::{ClusterId, keys};

use crate::core_kit::{Rig, node_input, state_update, strings};
use crate::placement_kit::spec;

/// Every provider calls its machine `m-1`, its host `host-1` and its type `big`.
fn configured(provider: &str) -> NodeStateUpdate {
    let labels = strings(&[
        (keys::PROVIDER, provider),
        (keys::PROVIDER_TYPE, &format!("{provider}_big")),
        (keys::INSTANCE_TYPE, "big"),
    ]);
    NodeStateUpdate {
        labels,
        provider_id: "host-1".into(),
        ..state_update(&format!("{provider}.m-1"), MachineState::Configured)
    }
}

#[test]
fn a_node_is_matched_by_a_bare_id_or_a_host_only_if_that_is_unambiguous() {
    let named = |name: &str| Node { name: name.into(), ..Node::default() };
    let labelled = Node { labels: strings(&[(keys::MACHINE_ID, "m-1")]), ..named("n") };
    for node in [named("m-1"), Node { provider_id: "cloud://host-1".into(), ..named("n") }, labelled] {
        for (providers, label, expected) in [
            (&["a"][..], None, Some("a.m-1")),
            (&["a", "b"], None, None),
            (&["a", "b"], Some("b"), Some("b.m-1")),
        ] {
            let (mut rig, mut node) = (Rig::running(), node.clone());
            providers.iter().for_each(|provider| rig.frame(Down::NodeStateUpdate(configured(provider))));
            node.labels.extend(label.map(|name| (keys::PROVIDER.to_owned(), name.to_owned())));
            rig.input(node_input(node.clone()));
            rig.seconds(5);
            let written = rig.take_writes().into_iter().find_map(|write| match write {
                Write::LabelNode { mut labels, .. } => labels.remove(keys::MACHINE_ID),
                _ => None,
            });
            assert_eq!(written.as_deref(), expected, "{providers:?} {node:?}");
        }
    }
}

#[test]
fn a_partial_replay_leaves_the_other_machines_alone() {
    let mut rig = Rig::placing();
    rig.add_machine(1);
    rig.seconds(20);
    rig.input(Input::Disconnected);
    rig.connect_placing_without_resync();
    rig.ack("resync_partial");
    rig.take_writes();
    rig.seconds(20);
    assert_eq!((rig.phases(), rig.uses()), (vec![], vec![]));
    rig.state("m-1", MachineState::Configured);
    rig.ack("resync");
    rig.seconds(20);
    assert_eq!(rig.uses().len(), 1);
}

#[test]
fn a_taint_excludes_a_type_only_at_the_provider_whose_node_has_it() {
    let mut rig = Rig::placing();
    rig.frame(Down::NodeStateUpdate(NodeStateUpdate {
        state: MachineState::Configuring.into(),
        ..configured("a")
    }));
    rig.seconds(1);
    rig.frame(Down::NodeStateUpdate(configured("a")));
    rig.put_node(1, |node| {
        node.labels.insert(keys::MACHINE_ID.into(), "a.m-1".into());
        node.taints = vec![("cloud".into(), String::new(), "NoSchedule".into())];
    });
    rig.seconds(90);
    rig.add_pod("p", &spec("web", "1"), None);
    rig.seconds(15);
    let requirements = &rig.rows_with_units()[0].requirements;
    let of_types = requirements.iter().filter(|one| one.values.iter().any(|value| value.ends_with("big")));
    assert_eq!(
        Vec::from_iter(of_types.map(|one| (&*one.key, &*one.values[0]))),
        [(keys::PROVIDER_TYPE, "a_big")]
    );
    assert_eq!(rig.report().types[0].instance_type, "a_big");
}

#[test]
fn a_template_gets_the_provider_and_is_tried_for_each() {
    let source = r#"{{ .Provider }} {{ .MachineID }} {{ .ProviderMachineID }}{{ if eq .Provider "b" }}{{ .Token }}{{ end }}"#;
    let bootstrap = Bootstrap::new(
        ClusterId::trusted("c"),
        Template::parse(source).ok(),
        Statics::default(),
        Duration::from_secs(60),
    );
    for (labels, expected) in [(configured("a").labels, "a a.m-1 m-1"), (strings(&[]), "default a.m-1 a.m-1")]
    {
        let request = BootstrapRequest { machine_id: "a.m-1".into(), labels, ..BootstrapRequest::default() };
        assert_eq!(bootstrap.render(&request).unwrap().user_data, expected);
    }
    assert_eq!(
        ["a", "b"].map(|name| bootstrap.clone().with_providers(&[name.into()]).try_out(false).is_ok()),
        [true, false]
    );
}
