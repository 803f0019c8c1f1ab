//! Where a Machine is launched, with which taints, and how long it may take.

use super::*;
use crate::api::text;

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

#[tokio::test]
async fn a_template_with_node_reuse_launches_nothing() {
    let rig = Rig::new();
    rig.set("vmtemplates/t", "spec nodeReuse", true);
    assert!(rig.problem().await.contains("template t has nodeReuse"));
    assert!(rig.launch("op-1").await.unwrap_err().is_untouched());
}

const DOMAINS: &str = "bigfleet.lucy.sh/failure-domains";

impl Rig {
    /// The Cluster has these failure domains, and the MachineDeployment has none.
    fn with_domains(domains: [&str; 2]) -> Self {
        let rig = Self::new();
        rig.set("clusters/prod", "status failureDomains", domains.map(|name| json!({"name": name})));
        rig.set(DEPLOYMENT, "spec template spec failureDomain", Value::Null);
        rig
    }

    async fn zones(&self) -> Vec<String> {
        self.class().await.offerings.into_iter().map(|it| it.zone).collect()
    }

    async fn launched_domain(&self) -> Value {
        self.launch("op-1").await.unwrap();
        self.server.lock().objects[MACHINE]["spec"]["failureDomain"].clone()
    }
}

#[tokio::test]
async fn a_node_class_without_a_failure_domain_offers_each_of_the_clusters() {
    let rig = Rig::with_domains(["a", "b"]);
    assert_eq!(rig.zones().await, ["a", "b"]);
    assert_eq!(rig.launched_domain().await, "b");
    let revision = rig.class().await.revision;
    rig.annotate(DOMAINS, "");
    assert_eq!(rig.zones().await, [""]);
    assert_eq!(rig.class().await.revision, revision);
}

#[tokio::test]
async fn a_node_class_that_is_tied_to_a_place_is_not_spread() {
    for (key, path, value, zone) in [
        (DEPLOYMENT, "spec template spec failureDomain", json!("a"), "a"),
        ("vmtemplates/t", "spec template spec subnet", json!({"id": "subnet-1"}), ""),
    ] {
        let rig = Rig::with_domains(["a", "b"]);
        rig.set(key, path, value);
        assert_eq!(rig.zones().await, [zone]);
        assert_eq!(text(&rig.launched_domain().await), zone);
    }
}

#[tokio::test]
async fn numbered_failure_domains_are_offered_once_their_zones_are_named() {
    let rig = Rig::with_domains(["1", "2"]);
    let catalogue = rig.platform.catalogue().await.unwrap();
    let [slot] = &catalogue.node_classes[0].slots().unwrap()[..] else { panic!("expected one offering") };
    assert!(catalogue.unavailable[0].reason.contains(DOMAINS) && !catalogue.unavailable[0].covers(slot));
    rig.annotate(DOMAINS, "1=eastus-1, 2=eastus-2");
    assert_eq!(rig.zones().await, ["eastus-1", "eastus-2"]);
    assert_eq!(rig.launched_domain().await, "2");
    rig.set(DEPLOYMENT, "spec template spec failureDomain", "1");
    assert!(rig.problem().await.ends_with("remove one"));
    rig.annotate(DOMAINS, "3=eastus-3");
    assert!(rig.problem().await.ends_with("the Cluster's failure domains are [1, 2]"));
}

/// As `bootstrap.tmpl` renders them.
const TAINTS: &str = r#"# Cluster API makes the bootstrap data. The provider adds these taints to it.
{"key": "team", "value": "web", "effect": "NoSchedule"}
{"key": "starting", "value": "", "effect": "NoExecute"}
"#;

/// The `nodeRegistration` of a launch whose template has `own`.
async fn registration(own: &Value, blob: &'static str) -> Value {
    let rig = Rig::new();
    rig.use_kubeadm();
    rig.set("kubeadmconfigtemplates/t", "spec template spec joinConfiguration nodeRegistration", own.clone());
    rig.launch_with("op-1", blob).await.unwrap();
    rig.server.lock().objects["kubeadmconfigs/bigfleet-op-1"]["spec"]["joinConfiguration"]["nodeRegistration"]
        .clone()
}

#[tokio::test]
async fn a_node_registers_with_the_taints_of_both_its_template_and_its_pool() {
    let taint = |key, value, effect| json!({"key": key, "value": value, "effect": effect});
    let own = json!({"taints": [taint("cni", "", "NoSchedule"), taint("team", "db", "NoSchedule")]});
    let all = [
        taint("cni", "", "NoSchedule"),
        taint("team", "web", "NoSchedule"),
        taint("starting", "", "NoExecute"),
    ];
    assert_eq!(registration(&own, TAINTS).await, json!({"taints": all}));
    assert_eq!(registration(&Value::Null, TAINTS).await, json!({"taints": all[1..]}));
    assert_eq!(registration(&own, "# Another template.\n").await, own);
}

#[tokio::test]
async fn a_kubelet_argument_with_taints_gets_those_of_the_pool_too() {
    let arguments = |value| {
        [json!([{"name": "register-with-taints", "value": value}]), json!({"register-with-taints": value})]
    };
    let merged = arguments("cni:NoSchedule,team=web:NoSchedule,starting=:NoExecute");
    for (own, expected) in arguments("cni:NoSchedule,team=db:NoSchedule").into_iter().zip(merged) {
        assert_eq!(
            registration(&json!({"kubeletExtraArgs": own}), TAINTS).await["kubeletExtraArgs"],
            expected
        );
    }
}

#[tokio::test]
async fn the_configuration_of_another_bootstrap_provider_gets_no_taints() {
    let rig = Rig::new();
    rig.launch_with("op-1", TAINTS).await.unwrap();
    assert!(rig.server.lock().objects["boots/bigfleet-op-1"]["spec"].is_null());
}
