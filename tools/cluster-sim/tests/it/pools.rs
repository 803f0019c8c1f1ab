//! CapacityPools choose the machines and their Nodes' labels and taints.

use bigfleet_cluster_sim::{Call, Event, MachineClass, Mode, Process, Settings, Workload};
use serde_json::{Value, json};

use crate::harness::{Sim, ZONE};

pub(crate) const TYPE: &str = "node.kubernetes.io/instance-type";
pub(crate) const POOL: &str = "bigfleet.lucy.sh/pool";

/// The cheaper a type, the less a user would want it by default.
fn catalogue() -> Vec<MachineClass> {
    let class = |name, price| MachineClass::new(name, 6, "8", "32Gi", price);
    let mut gpu = class("g5.2xlarge", 0.1);
    gpu.resources.insert("nvidia.com/gpu".to_owned(), "1".to_owned());
    let others = [("t3.2xlarge", 0.2), ("m6g.2xlarge", 0.3), ("m5.2xlarge", 0.4), ("m7i.2xlarge", 0.5)];
    [gpu].into_iter().chain(others.map(|(name, price)| class(name, price))).collect()
}

pub(crate) fn object(kind: &str, name: &str, spec: &str) -> Value {
    let spec: Value =
        bigfleet_input::manifests(&format!("spec:\n  {spec}"), bigfleet_input::Limits::SETTINGS).unwrap()[0]
            ["spec"]
            .take();
    let group = if kind == "NodePool" { "karpenter.sh/v1" } else { "bigfleet.lucy.sh/v1alpha1" };
    json!({"apiVersion": group, "kind": kind, "metadata": {"name": name}, "spec": spec})
}

/// A spec for one instance type, with further fields of the spec.
pub(crate) fn of_type(name: &str, more: &str) -> String {
    format!(
        "{{template: {{spec: {{requirements: [{{key: {TYPE}, operator: In, values: [{name}]}}]}}}}, {more}}}"
    )
}

impl Sim {
    pub(crate) fn pool(&mut self, name: &str, spec: &str) {
        self.create(&[object("CapacityPool", name, spec)]);
        self.wait(1);
    }

    pub(crate) fn with_pool(spec: &str) -> Self {
        let mut sim = Self::on(&catalogue());
        sim.pool("main", spec);
        sim
    }

    /// The value of a label on each node, sorted.
    pub(crate) fn labels(&self, key: &str) -> Vec<&str> {
        let nodes = self.world.node_objects(0).filter_map(|node| node.metadata.labels.as_ref());
        let mut values = Vec::from_iter(nodes.map(|labels| labels.get(key).map_or("", String::as_str)));
        values.sort_unstable();
        values
    }

    pub(crate) fn condition(&self, pool: &str, kind: &str) -> String {
        let mut all = self.world.pool_status(0, pool)["conditions"].as_array().into_iter().flatten();
        let one = all.find(|one| one["type"] == kind).unwrap();
        ["status", "reason", "message"].map(|field| one[field].as_str().unwrap()).join(" ")
    }
}

/// Each pod needs a machine of its own.
pub(crate) fn large(name: &str, replicas: u32) -> Workload {
    Workload::deployment(name, replicas, "5")
}

#[test]
fn attributes_select_machines_whose_provider_declares_none() {
    let requirement = |key: &str, test: &str| format!("{{key: {key}, operator: {test}}}");
    let (amd64, steady) = (
        requirement("kubernetes.io/arch", "In, values: [amd64]"),
        requirement("bigfleet.lucy.sh/instance-burstable", "In, values: ['false']"),
    );
    for (requirements, expected) in [
        (String::new(), "t3.2xlarge"),
        (steady.clone(), "m6g.2xlarge"),
        (format!("{amd64}, {steady}"), "m5.2xlarge"),
        (requirement("karpenter.k8s.aws/instance-generation", "Gte, values: ['7']"), "m7i.2xlarge"),
    ] {
        let mut sim = Sim::with_pool(&format!(
            "{{accelerators: OnRequest, template: {{spec: {{requirements: [{requirements}]}}}}}}"
        ));
        sim.run(&large("web", 1), 1);
        sim.wait(600);
        assert_eq!(sim.labels(TYPE), [expected]);
        sim.expect("joins==1");
    }
}

#[test]
fn a_pod_that_asks_for_an_accelerator_gets_one() {
    let mut sim = Sim::with_pool("accelerators: OnRequest");
    sim.run(&large("train", 1).request("nvidia.com/gpu", "1"), 1);
    assert_eq!(sim.labels(TYPE), ["g5.2xlarge"]);
}

#[test]
fn pods_select_by_karpenters_labels_which_reach_the_node() {
    let mut sim = Sim::with_pool("{}");
    let family = "karpenter.k8s.aws/instance-family";
    sim.run(&large("web", 1).select(family, "m5").select("karpenter.sh/nodepool", "main"), 1);
    assert_eq!((sim.labels(family), sim.labels(POOL)), (vec!["m5"], vec!["main"]));
    sim.expect("joins==1");
}

#[test]
fn an_undeclared_architecture_is_taken_from_the_name_without_pools_too() {
    let mut sim = Sim::on(&catalogue()[2..]);
    sim.run(&large("web", 1).select("kubernetes.io/arch", "amd64"), 1);
    assert_eq!(sim.labels(TYPE), ["m5.2xlarge"]);
    sim.expect("joins==1");
}

#[test]
fn the_highest_weight_wins_and_then_the_lowest_cost() {
    let mut sim = Sim::with_pool(&of_type("t3.2xlarge", ""));
    sim.pool("expensive", &of_type("m7i.2xlarge", "weight: 5"));
    sim.pool("fair", &of_type("m5.2xlarge", "weight: 5"));
    sim.run(&large("web", 2), 2);
    sim.wait(1800);
    assert_eq!(sim.labels(POOL), ["fair", "fair"]);
    sim.expect("joins==2 evictions==0");
}

#[test]
fn the_next_pool_serves_within_ten_seconds_what_a_limit_or_the_stock_leaves() {
    for (limits, first) in [("{cpu: 20}", 2), ("{nodes: 3}", 3), ("{dollarsPerHour: '0.6'}", 1), ("{}", 6)] {
        let mut sim = Sim::with_pool(&of_type("m5.2xlarge", ""));
        sim.pool("first", &of_type("m7i.2xlarge", &format!("weight: 5, limits: {limits}")));
        sim.apply(&large("web", 7));
        let is_create = |event: &Event| matches!(event, Event::Called { call: Call::Create, .. });
        sim.next(30, is_create);
        sim.wait(10);
        assert_eq!(sim.count(is_create), 7, "{limits}");
        sim.wait(600);
        assert_eq!(sim.labels(POOL).iter().filter(|pool| **pool == "first").count(), first, "{limits}");
        sim.expect("running==7 joins==7");
    }
}

#[test]
fn a_limit_holds_across_restarts_while_machines_are_coming_and_the_pod_is_told() {
    let mut sim =
        Sim::with(Settings { boot_time: std::time::Duration::from_secs(90), ..Settings::default() });
    sim.pool("main", "limits: {cpu: 16}");
    sim.apply(&large("web", 4));
    for process in [Process::Shard, Process::Operator(0), Process::Shard] {
        sim.wait(15);
        sim.restart(process);
    }
    sim.wait(300);
    sim.expect("running==2 joins==2 untold==0");
    assert!(sim.warnings("web").contains("pool main"), "{}", sim.warnings("web"));
    assert!(!sim.warnings("web").contains("not being delivered"), "{}", sim.warnings("web"));
    let status = sim.world.pool_status(0, "main");
    assert_eq!([&status["limits"], &status["dollarsPerHour"]], ["cpu 16/16", "0.80"]);
}

#[test]
fn a_limit_holds_if_the_provider_loses_the_metadata_of_machines_that_are_coming() {
    let mut sim =
        Sim::with(Settings { boot_time: std::time::Duration::from_secs(90), ..Settings::default() });
    sim.pool("main", "limits: {cpu: 16}");
    sim.apply(&large("web", 4));
    sim.wait(15);
    sim.world.lose_provider_metadata();
    sim.restart(Process::Shard);
    sim.wait(300);
    sim.expect("running==2 joins==2");
}

#[test]
fn lowering_a_limit_or_deleting_the_last_pool_evicts_nothing_and_lifts_no_restriction() {
    let mut sim = Sim::with_pool(&of_type("m7i.2xlarge", ""));
    sim.run(&large("web", 2), 2);
    sim.pool("main", &of_type("m7i.2xlarge", "limits: {nodes: 1}"));
    sim.wait(900);
    sim.kubectl("delete capacitypool main");
    sim.wait(10);
    sim.restart(Process::Operator(0));
    sim.apply(&large("late", 1));
    sim.wait(1800);
    sim.expect("running==2 joins==2 evictions==0 untold==0");
    assert!(sim.warnings("late").contains("--pools=off"));
    sim.world.set_flags("operator", "--pools=off").unwrap();
    sim.restart(Process::Operator(0));
    sim.reach(300, "running==3");
}

#[test]
fn a_pod_that_fits_no_pool_is_told_each_pools_reason() {
    let mut sim = Sim::with_pool(&of_type("m5.2xlarge", ""));
    sim.pool("team", "template: {spec: {taints: [{key: team, effect: NoSchedule}]}}");
    sim.apply(&large("web", 1).select("kubernetes.io/arch", "arm64"));
    sim.wait(90);
    sim.expect("joins==0 untold==0");
    let warning = sim.warnings("web");
    assert!(
        warning.contains("main: none of its machines") && warning.contains("team: its taint team"),
        "{warning}"
    );
}

#[test]
fn a_pool_that_cannot_work_says_why_and_affects_no_other() {
    let mut sim = Sim::with_pool(&of_type("m5.2xlarge", "limits: {nvidia.com/gpus: 1}"));
    sim.pool("typo", &of_type("m5.2xlrage", "weight: 9"));
    sim.pool(
        "cron",
        "{weight: 9, disruption: {budgets: [{nodes: '0', schedule: '99 * * * *', duration: 1h}]}}",
    );
    sim.pool("few", &format!("{{weight: 9, template: {{spec: {{requirements: [{{key: {TYPE}, operator: Exists, minValues: 6}}]}}}}}}"));
    sim.run(&large("web", 1), 1);
    sim.wait(30);
    assert_eq!(sim.labels(POOL), ["main"]);
    for (pool, kind, expected) in [
        ("main", "Ready", "True"),
        ("main", "LimitsApply", "False UnknownResource no machine declares nvidia.com/gpus"),
        (
            "typo",
            "Ready",
            "False NoMatchingMachine no machine meets node.kubernetes.io/instance-type In m5.2xlrage",
        ),
        ("cron", "Ready", "False InvalidSpec spec.disruption.budgets[0].schedule"),
        ("few", "Ready", "False MinValues"),
    ] {
        assert!(sim.condition(pool, kind).starts_with(expected), "{}", sim.condition(pool, kind));
    }
    assert_eq!(sim.problems(), ["pool_not_ready"; 4]);
}

#[test]
fn the_first_pool_adopts_the_nodes_that_match_and_disturbs_none() {
    let mut sim = Sim::on(&catalogue());
    sim.run(&large("old", 1).select(TYPE, "m5.2xlarge"), 1);
    sim.run(&large("other", 1).select(TYPE, "t3.2xlarge"), 2);
    sim.pool("main", &of_type("m5.2xlarge", "disruption: {drift: true}"));
    sim.wait(1800);
    assert_eq!(sim.labels(POOL), ["", "main"]);
    sim.expect("running==2 joins==2 evictions==0");
}

#[test]
fn a_node_that_no_longer_matches_is_replaced_only_if_its_pool_asks_for_that() {
    for (drift, types, drifted) in [(false, "m5.2xlarge", 1), (true, "m7i.2xlarge", 0)] {
        let mut sim = Sim::with_pool(&of_type("m5.2xlarge", ""));
        sim.run(&large("web", 1), 1);
        sim.pool(
            "main",
            &of_type("m7i.2xlarge", &format!("limits: {{nodes: 1}}, disruption: {{drift: {drift}}}")),
        );
        sim.wait(1800);
        assert_eq!(sim.labels(TYPE), [types]);
        assert_eq!(sim.world.pool_status(0, "main")["driftedNodes"], drifted);
    }
}

#[test]
fn a_minimum_keeps_nodes_without_pods_and_replicas_fix_their_number() {
    let mut sim = Sim::with_pool("minNodes: 2");
    sim.wait(1800);
    sim.restart(Process::Operator(0));
    sim.restart(Process::Shard);
    sim.wait(600);
    sim.expect("machines==2 joins==2");
    sim.pool("main", "replicas: 1");
    sim.reach(900, "machines==1");
    sim.apply(&large("web", 2));
    sim.wait(600);
    sim.expect("running==1 machines==1 joins==2 untold==0");
}

#[test]
fn each_pool_has_its_own_disruption_settings() {
    let mut sim = Sim::with_pool("disruption: {consolidateAfter: 20m}");
    sim.pool("quick", "disruption: {consolidateAfter: 0s}");
    sim.pool("frozen", "disruption: {budgets: [{nodes: '0'}]}");
    for (at, pool) in ["main", "quick", "frozen"].into_iter().enumerate() {
        sim.run(&large(pool, 1).select(POOL, pool), at + 1);
    }
    sim.wait(60);
    sim.kubectl("delete deployment main quick frozen");
    sim.wait(100);
    sim.expect("machines==2");
    sim.wait(1000);
    sim.expect("machines==2");
    sim.wait(1200);
    assert_eq!(sim.labels(POOL), ["frozen"]);
}

#[test]
fn when_empty_moves_no_pod() {
    let mut sim = Sim::new();
    sim.pool("main", "disruption: {consolidationPolicy: WhenEmpty}");
    sim.leave_two_nodes_underused(|workload| workload);
    sim.wait(3600);
    sim.expect("machines==2 evictions==0");
    sim.pool("main", "disruption: {consolidationPolicy: WhenEmptyOrUnderutilized}");
    sim.reach(3600, "machines==1 running==6");
}

#[test]
fn the_termination_grace_period_ends_a_protection_on_an_expired_node() {
    for (grace, joins) in [("", 1), ("terminationGracePeriod: 10m", 2)] {
        let mut sim = Sim::with_pool(&format!("template: {{spec: {{expireAfter: 1h, {grace}}}}}"));
        sim.run(&large("web", 1).annotation("karpenter.sh/do-not-disrupt", "true"), 1);
        sim.wait(3600);
        sim.expect("evictions==0");
        sim.wait(2400);
        sim.expect(&format!("running==1 machines==1 joins=={joins}"));
    }
}

#[test]
fn a_taint_of_the_flags_counts_before_the_first_purchase() {
    let mut sim = Sim::stopped(Settings::default());
    sim.world.set_flags("operator", "--node-taints=dedicated=batch:NoSchedule").unwrap();
    sim.world.start_all();
    sim.pool("main", "{}");
    sim.apply(&large("web", 1));
    sim.wait(300);
    sim.expect("joins==0 untold==0");
}

#[test]
fn a_daemon_set_counts_only_in_the_pools_where_it_runs() {
    let fleet =
        [MachineClass::new("small", 4, "4", "16Gi", 0.2), MachineClass::new("large", 4, "16", "64Gi", 0.8)];
    let mut sim = Sim::on(&fleet);
    sim.pool("main", "{}");
    sim.pool("heavy", "template: {metadata: {labels: {agent: heavy}}}");
    sim.apply(&Workload::daemon_set("agent", "2").select("agent", "heavy"));
    sim.run(&Workload::deployment("web", 1, "3").select(POOL, "main"), 1);
    sim.run(&Workload::deployment("db", 1, "3").select(POOL, "heavy"), 2);
    sim.expect("joins==2 cents==100");
}

#[test]
fn a_pool_chooses_the_value_of_a_label_that_no_machine_has() {
    let mut sim =
        Sim::with_pool("template: {spec: {requirements: [{key: example.com/team, operator: Exists}]}}");
    sim.apply(&Workload::deployment("a", 1, "1").select("example.com/team", "a"));
    sim.run(&Workload::deployment("b", 1, "1").select("example.com/team", "b"), 2);
    assert_eq!(sim.labels("example.com/team"), ["a", "b"]);
}

#[test]
fn the_value_that_a_pool_chose_for_one_node_does_not_rule_out_its_type() {
    let mut sim =
        Sim::with_pool("template: {spec: {requirements: [{key: team, operator: In, values: [a, b]}]}}");
    sim.run(&large("a", 1).select("team", "a"), 1);
    sim.wait(120);
    sim.run(&large("b", 1).select("team", "b"), 2);
    sim.run(&large("c", 1).select("team", "a"), 3);
    assert_eq!((sim.labels(TYPE), sim.labels("team")), (vec!["g5.2xlarge"; 3], vec!["a", "a", "b"]));
}

#[test]
fn accelerators_as_a_last_resort_serve_only_plain_pods_that_fit_on_nothing_else() {
    let mut fleet = catalogue();
    fleet[0].resources.insert("memory".to_owned(), "64Gi".to_owned());
    let mut sim = Sim::on(&fleet);
    sim.pool("main", "accelerators: LastResort");
    sim.run(&large("web", 1), 1);
    sim.wait(1800);
    assert_eq!(sim.labels(TYPE), ["t3.2xlarge"]);
    sim.run(&large("cache", 1).request("memory", "48Gi"), 2);
    assert_eq!(sim.labels(TYPE), ["g5.2xlarge", "t3.2xlarge"]);
}

#[test]
fn the_operator_removes_the_start_up_taint_that_karpenter_would_remove() {
    let taint = "{key: karpenter.sh/unregistered, effect: NoExecute}";
    let mut sim = Sim::with_pool(&format!("template: {{spec: {{startupTaints: [{taint}]}}}}"));
    sim.run(&large("web", 1), 1);
    sim.expect("joins==1");
}

#[test]
fn karpenter_keeps_the_pods_of_a_node_pool_until_its_limits_are_zero() {
    let mut sim = Sim::with_pool("{}");
    sim.create(&[object("NodePool", "main", "{limits: {cpu: 8}, template: {spec: {}}}")]);
    sim.apply(&large("web", 1));
    sim.wait(300);
    sim.expect("joins==0");
    sim.create(&[object("NodePool", "main", "{limits: {cpu: 0}, template: {spec: {}}}")]);
    sim.reach(60, "running==1");
}

#[test]
fn nothing_is_bought_from_a_shard_that_would_ignore_the_pool() {
    let mut sim = Sim::with(Settings { mode: Mode::ShardWithoutExtensions, ..Settings::default() });
    sim.pool("main", "{}");
    sim.apply(&large("web", 1));
    sim.wait(300);
    sim.expect("joins==0 untold==0");
    assert!(sim.condition("main", "Ready").contains("upgrade"));
}

#[test]
fn a_preference_chooses_among_machines_but_never_buys_one_or_leaves_a_pod_pending() {
    let prefer = |workload: Workload, name: &str| {
        let term = json!({"weight": 50, "preference": {"matchExpressions": [{"key": TYPE, "operator": "In", "values": [name]}]}});
        workload.spec(
            "affinity",
            json!({"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}),
        )
    };
    let mut sim = Sim::with_pool("{}");
    sim.run(&prefer(large("web", 7), "m7i.2xlarge"), 7);
    assert_eq!(sim.labels(TYPE).iter().filter(|name| **name == "m7i.2xlarge").count(), 6);
    sim.run(&prefer(large("typo", 1), "absent"), 8);
    sim.run(&prefer(Workload::deployment("small", 1, "1"), "m5.2xlarge"), 9);
    sim.wait(1800);
    sim.expect("joins==8");
}

#[test]
fn purchases_follow_a_soft_zone_spread() {
    let zones = ["zone-a", "zone-b", "zone-c"].map(str::to_owned).to_vec();
    let term = json!({"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "web"}}});
    let mut constraint = term.clone();
    (constraint["maxSkew"], constraint["whenUnsatisfiable"]) = (1.into(), "ScheduleAnyway".into());
    let apart =
        json!({"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "podAffinityTerm": term}]});
    for (field, value) in
        [("topologySpreadConstraints", json!([constraint])), ("affinity", json!({"podAntiAffinity": apart}))]
    {
        let mut sim = Sim::on(&[MachineClass { zones: zones.clone(), ..MachineClass::default() }]);
        sim.run(&large("web", 3).spec(field, value), 3);
        assert_eq!(sim.labels(ZONE), zones);
        sim.expect("joins==3");
    }
}

#[test]
fn bigfleets_own_pod_on_the_last_node_of_karpenter_is_a_problem() {
    let node = |name: &str, labels: Value| {
        let status = json!({"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "10"}});
        json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}, "status": status})
    };
    let mut sim = Sim::stopped(Settings::default());
    let mut own = Workload::deployment("operator", 1, "1").manifests();
    own[0]["spec"]["template"]["metadata"]["labels"]["app.kubernetes.io/part-of"] = "bigfleet".into();
    sim.create(&[node("old", json!({"karpenter.sh/nodepool": "default"})), own.remove(0)]);
    sim.wait(30);
    sim.world.start_all();
    sim.wait(120);
    assert_eq!(sim.problems(), ["no_system_node"]);
    sim.create(&[node("system", json!({}))]);
    sim.wait(120);
    assert_eq!(sim.problems(), [""; 0]);
}

#[test]
fn no_pod_is_moved_to_a_node_whose_last_pod_is_stopping() {
    let mut sim = Sim::with_pool(&of_type("m5.2xlarge", "disruption: {consolidateAfter: 5s}"));
    sim.run(&large("web", 3), 3);
    sim.run(&large("peak", 1).annotation("kubelet.example/stops-in", "20s"), 4);
    sim.wait(1800);
    sim.kubectl("delete deployment peak");
    sim.wait(600);
    sim.expect("machines==3 evictions==0");
}

#[test]
fn no_pod_is_moved_to_an_empty_node_whose_machine_may_not_be_reported_yet() {
    let mut sim = Sim::with_pool(&of_type("m5.2xlarge", "disruption: {consolidateAfter: 5s}"));
    sim.run(&large("web", 1), 1);
    sim.wait(600);
    let status = json!({"allocatable": {"cpu": "8", "memory": "32Gi", "pods": "110"}});
    sim.create(&[json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "new"}, "status": status})]);
    sim.wait(540);
    sim.expect("evictions==0");
    // By now it is known to be someone else's, and its room costs nothing.
    sim.reach(300, "evictions==1 running==1");
}
