//! Savings reports on small clusters, and the forms of a catalogue.

use bigfleet_what_if::savings::{Catalogue, Cluster, Options, Report, report};
use serde_json::{Value, json};

pub(crate) const PRICES: &str = "name,cpu,memory,price,spot price\nbig,8,32Gi,0.40,0.10\nsmall,2,8Gi,0.11,\n";

const AWS_PRICE_LIST: &str = r#""FormatVersion","v1.0"
"Publication Date","2026-07-01T00:00:00Z"
"SKU","TermType","Unit","PricePerUnit","Currency","Instance Type","vCPU","Memory","Tenancy","Operating System","GPU"
"A","OnDemand","Hrs","0.4000000000","USD","big","8","32 GiB","Shared","Linux","NA"
"B","OnDemand","Hrs","0.7000000000","USD","big","8","32 GiB","Shared","Windows",""
"C","Reserved","Quantity","2000","USD","big","8","32 GiB","Shared","Linux",""
"D","OnDemand","GB-Mo","0.08","USD","","","","","",""
"#;

/// A node of type `big` whose kubelet reserves 200m.
pub(crate) fn node(name: &str, labels: Value) -> Value {
    let mut all = json!({ "node.kubernetes.io/instance-type": "big", "topology.kubernetes.io/zone": "a", "kubernetes.io/hostname": name });
    all.as_object_mut().unwrap().extend(labels.as_object().unwrap().clone());
    let status = json!({ "allocatable": { "cpu": "7800m", "memory": "30Gi", "pods": "110" } });
    json!({ "kind": "Node", "metadata": { "name": name, "labels": all }, "spec": {}, "status": status })
}

pub(crate) fn pod(kind: &str, owner: &str, node: &str, cpu: &str) -> Value {
    let owners =
        json!([{ "apiVersion": "apps/v1", "kind": kind, "name": owner, "uid": owner, "controller": true }]);
    let container = json!({ "name": "c", "resources": { "requests": { "cpu": cpu, "memory": "1Gi" } } });
    json!({
        "kind": "Pod", "metadata": { "name": format!("{owner}-{node}"), "ownerReferences": owners },
        "spec": { "nodeName": node, "containers": [container] }, "status": { "phase": "Running" },
    })
}

/// Four nodes, each with one pod.
pub(crate) fn four_nodes(labels: &Value, cpu: &str) -> Vec<Value> {
    let names = ["n1", "n2", "n3", "n4"];
    names.iter().flat_map(|name| [node(name, labels.clone()), pod("ReplicaSet", "web", name, cpu)]).collect()
}

pub(crate) fn run_with(items: &[Value], prices: &str, spot: bool) -> Result<Report, String> {
    let (mut cluster, mut options) = (Cluster::default(), Options::default());
    cluster
        .read(&json!({ "kind": "List", "items": items }).to_string())
        .map_err(|error| error.to_string())?;
    options.spot = spot;
    report(&cluster, &Catalogue::read(prices)?, &options).map_err(|error| error.to_string())
}

pub(crate) fn run(items: &[Value]) -> Report {
    run_with(items, PRICES, false).unwrap()
}

pub(crate) fn costs(report: &Report) -> [f64; 2] {
    [report.today.dollars_per_hour, report.bigfleet.dollars_per_hour]
}

#[test]
fn underused_nodes_become_fewer() {
    let report = run(&four_nodes(&json!({}), "1900m"));
    assert_eq!(
        (costs(&report), report.saving.dollars_per_month, report.saving.nodes),
        ([1.6, 0.4], 876.0, 3)
    );
}

#[test]
fn reservations_and_daemon_sets_take_room_on_every_machine() {
    assert_eq!(costs(&run(&four_nodes(&json!({}), "2"))), [1.6, 0.8]);
    let mut items = four_nodes(&json!({}), "1900m");
    items.push(pod("DaemonSet", "agent", "n1", "500m"));
    assert_eq!(costs(&run(&items)), [1.6, 0.8]);
}

#[test]
fn a_packing_that_the_scheduler_does_not_reach_is_not_promised() {
    // Two machines hold these exactly, but only if both large pods share one. The scheduler separates them.
    let mut items = four_nodes(&json!({}), "2600m");
    items[1] = pod("ReplicaSet", "large", "n1", "3900m");
    items.push(pod("ReplicaSet", "large", "n2", "3900m"));
    assert_eq!(costs(&run(&items)), [1.6, 1.2]);
}

#[test]
fn a_small_type_does_not_reserve_as_much_memory_as_a_huge_node() {
    let cost = |memory: &str| {
        let mut items = [node("n1", json!({})), pod("ReplicaSet", "web", "n1", "1")];
        items[0]["status"]["allocatable"] = json!({ "cpu": "127", "memory": "939Gi", "pods": "737" });
        items[1]["spec"]["containers"][0]["resources"]["requests"]["memory"] = json!(memory);
        costs(
            &run_with(&items, "name,cpu,memory,price\nbig,128,1024Gi,8\nsmall,16,128Gi,1\n", false).unwrap(),
        )[1]
    };
    assert_eq!(["109Gi", "111Gi"].map(cost), [1.0, 8.0]);
}

#[test]
fn on_demand_pods_move_to_spot_only_when_asked() {
    let items = four_nodes(&json!({}), "7");
    assert_eq!(costs(&run(&items)), [1.6, 1.6]);
    assert_eq!(costs(&run_with(&items, PRICES, true).unwrap()), [1.6, 0.4]);
}

#[test]
fn each_clouds_spot_label_gives_the_spot_price() {
    for (key, value) in [
        ("eks.amazonaws.com/capacityType", "SPOT"),
        ("karpenter.sh/capacity-type", "spot"),
        ("cloud.google.com/gke-spot", "true"),
        ("kubernetes.azure.com/scalesetpriority", "spot"),
    ] {
        assert_eq!(costs(&run(&four_nodes(&json!({ key: value }), "7"))), [0.4, 0.4], "{key}");
    }
}

#[test]
fn pods_stay_behind_their_taints_and_on_their_architecture() {
    let mut items = four_nodes(&json!({}), "1900m");
    items[0]["spec"]["taints"] = json!([{ "key": "team", "effect": "NoSchedule" }]);
    let report = run_with(&items, &format!("{PRICES}m7g.2xlarge,8,32Gi,0.01,\n"), false).unwrap();
    assert_eq!(costs(&report), [1.6, 0.8]);
}

#[test]
fn control_plane_and_unpriced_nodes_count_on_neither_side() {
    let mut items = four_nodes(&json!({}), "7");
    items[0] = node("n1", json!({ "node-role.kubernetes.io/control-plane": "" }));
    items[2] = node("n2", json!({ "node.kubernetes.io/instance-type": "odd" }));
    let report = run(&items);
    assert_eq!((costs(&report), report.pods), ([0.8, 0.8], 2));
    let reasons = Vec::from_iter(report.left_out.iter().map(|row| (&*row.node, &*row.reason)));
    assert_eq!(
        reasons,
        [("n1", "it is a control plane node"), ("n2", "the catalogue has no on-demand price for odd in a")]
    );
}

#[test]
fn a_pod_that_no_machine_fits_keeps_its_node_and_its_cost() {
    let mut items = four_nodes(&json!({}), "1900m");
    items.push(pod("ReplicaSet", "pinned", "n1", "1"));
    items[8]["spec"]["nodeSelector"] = json!({ "kubernetes.io/hostname": "n1" });
    let report = run(&items);
    assert_eq!((costs(&report), &report.kept_nodes[..]), ([1.6, 0.8], &["n1".to_owned()][..]));
    assert_eq!((&*report.unplaced[0].workload, report.unplaced[0].pods), ("ReplicaSet default/pinned", 1));
}

#[test]
fn a_pod_stays_in_the_zone_of_its_volume() {
    let mut items = four_nodes(&json!({}), "1900m");
    items[0] = node("n1", json!({ "topology.kubernetes.io/zone": "b" }));
    for at in [1, 3] {
        items[at]["spec"]["volumes"] =
            json!([{ "name": "v", "persistentVolumeClaim": { "claimName": format!("c{at}") } }]);
    }
    assert_eq!(costs(&run(&items)), [1.6, 0.8]);
}

#[test]
fn an_input_without_pods_or_prices_is_an_error_and_not_a_saving() {
    let error = run_with(&[node("n1", json!({}))], PRICES, false).unwrap_err();
    assert!(error.contains("has no Pod"), "{error}");
    let error =
        run_with(&four_nodes(&json!({}), "1"), "name,cpu,memory,price\nbig,8,32Gi,0\nx,1,1Gi,1", false)
            .unwrap_err();
    assert!(error.contains("no worker node has a price") && error.contains("price for big"), "{error}");
    let error = Cluster::default().read("apiVersion: v1\nitems:\n- {kind: Namespace}\n").unwrap_err();
    assert!(error.to_string().contains("check that the file is complete"), "{error}");
}

#[test]
fn every_form_of_a_catalogue_gives_the_same_report() {
    let items = four_nodes(&json!({}), "1900m");
    for prices in [
        "- {name: od, count: 9, idle: false, instance_type: big, zones: [a], capacity_type: on-demand, price_per_hour: 0.4, resources: {cpu: 8, memory: 32Gi}}",
        r#"{"instanceTypes": [{"name": "big", "cpu": 8, "memory": "32Gi", "price": 0.4}]}"#,
        "Prices\r\n\r\nInstance type;vCPUs;Memory (GiB);Price\r\nbig;8;32;0,40\r\n;;;\r\n",
        "# Prices\rname,cpu,memory,price\rbig,8,32Gi,0.4\r",
        "API Name\tvCPUs\tInstance Memory\tOn Demand\nbig\t8 vCPUs\t32.0 GiB\t$0.400 hourly\nnew\t1 vCPU\t1 GiB\tunavailable\n",
        "Name,API Name,Instance Memory,vCPUs,On Demand\nBig,big,32.0 GiB,8 vCPUs for a 7h 12m burst,$0.4 hourly\n",
        "name,cpu,memory,arch,price\nbig,8,32Gi,x64,0.4\n",
        "name,cpu,memory,arch,price\nbig,8,32Gi,64-bit,0.4\n",
        "Instance Type,vCPU,Memory [GiB],On-demand price [$/h]\nbig,8,32,0.4\n",
        "VM size,CPU cores,RAM (MiB),USD/hr,Price per month,Price (EUR)\nbig,8,32768,0.4,292,0.37\n",
        "instance_type,az,cpu,memory,price\nbig,a,8,32Gi,0.4\nbig,b,8,32Gi,0.5\n",
        AWS_PRICE_LIST,
    ] {
        assert_eq!(costs(&run_with(&items, prices, false).unwrap()), [1.6, 0.4], "{prices}");
    }
}

#[test]
fn a_wrong_catalogue_is_refused_with_the_line_and_the_key() {
    for (prices, expected) in [
        (
            "name,cpu,memory,price\r\nbig,8,32,0.4\r\n",
            "line 2, column \"memory\": \"32\" is too little memory",
        ),
        ("name;cpu;memory;price\nbig;8;32Gi;1,234\n", "line 2, column \"price\": \"1,234\" is ambiguous"),
        ("name,cpu,memory,price\nbig,8,32Gi,0,4\n", "line 2: has more cells"),
        ("name,cpu,memory,price\nbig,8,32Gi,1\n\nbig,8,32Gi,2\n", "line 4: \"big\" has a second price"),
        ("- name: big\n  cpu: 8\n  memory: 32Gi\n  price: -1\n", "$[0].price: \"-1\" is no price"),
        ("- name: big\n  prise: 1\n", "(line 2, column 3)"),
        ("", "is no catalogue"),
        ("name,cpu,memory,Price [$/month]\nbig,8,32Gi,292\n", "Not understood: \"Price [$/month]\""),
        ("name,cpu,memory,Price (€/h)\nbig,8,32Gi,1\n", "Understood: \"name\", \"cpu\", \"memory\"."),
        ("name,site,cpu,memory,price\nbig,a,8,32Gi,1\nbig,b,8,32Gi,2\n", "not understood: \"site\""),
        (
            "name,cpu,memory,price,cost\nbig,8,32Gi,1,2\n",
            "the columns \"price\" and \"cost\" both give price",
        ),
        ("name,cpu,memory,arch,price\nbig,8,32Gi,intel,1\n", "line 2, column \"arch\": \"intel\" is not an"),
        ("name,cpu,memory,price,currency\nbig,8,32Gi,1,CNY\n", "line 2: the currency is \"CNY\""),
    ] {
        let error = Catalogue::read(prices).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_group_keeps_its_nodes_if_other_machines_would_cost_more() {
    // The scheduler has left no gap, and a DaemonSet that runs on one node only counts on every new one.
    let mut items = four_nodes(&json!({}), "3800m");
    items.extend(["n1", "n2", "n3"].map(|node| pod("ReplicaSet", "other", node, "3900m")));
    items.push(pod("DaemonSet", "agent", "n4", "1"));
    let report = run(&items);
    assert_eq!((costs(&report), report.evictions), ([1.6, 1.6], 0));
}

#[test]
fn the_report_shows_what_allowing_spot_and_arm64_would_each_save() {
    let further =
        |report: Report| [report.spot_saving, report.arm64_saving].map(|side| Some(side?.dollars_per_hour));
    let (mut items, prices) = (four_nodes(&json!({}), "7"), format!("{PRICES}m7g.2xlarge,8,32Gi,0.30,\n"));
    assert_eq!(further(run(&items)), [Some(1.2), None]);
    assert_eq!(further(run_with(&items, &prices, false).unwrap()), [Some(1.2), Some(0.4)]);
    assert_eq!(further(run_with(&items, &prices, true).unwrap()), [None, Some(0.0)]);
    items[1]["spec"]["nodeSelector"] = json!({ "kubernetes.io/arch": "amd64" });
    assert_eq!(further(run_with(&items, &prices, false).unwrap()), [Some(1.2), Some(0.3)]);
}

#[test]
fn rows_that_are_not_used_are_named() {
    let items = four_nodes(&json!({}), "1900m");
    let assumed = |prices: &str| run_with(&items, prices, false).unwrap().assumptions.concat();
    assert!(assumed(&format!("{PRICES}new,1,1Gi,,\n")).contains("have no price, and are not used: \"new\""));
    assert!(assumed(AWS_PRICE_LIST).contains("on-demand Linux hosts are not used: 3."));
}

#[test]
fn protected_nodes_stay_and_are_counted() {
    let mut items = four_nodes(&json!({}), "1");
    items[1]["metadata"]["annotations"] = json!({ "karpenter.sh/do-not-disrupt": "true" });
    items[2]["metadata"]["annotations"] = json!({ "karpenter.sh/do-not-disrupt": "true" });
    items[5]["metadata"]["labels"] = json!({ "app": "db" });
    items.push(json!({
        "kind": "PodDisruptionBudget", "metadata": { "name": "db", "namespace": "default" },
        "spec": { "selector": { "matchLabels": { "app": "db" } } }, "status": { "disruptionsAllowed": 0 },
    }));
    let report = run(&items);
    assert_eq!((costs(&report), report.kept_nodes.len()), ([1.6, 1.31], 0));
    let reasons = Vec::from_iter(report.protected.iter().map(|row| format!("{}: {}", row.node, row.reason)));
    assert_eq!(
        reasons,
        [
            "n1: a pod of ReplicaSet default/web is annotated as not safe to evict",
            "n2: the node has the annotation karpenter.sh/do-not-disrupt",
            "n3: the PodDisruptionBudget db allows no eviction of a pod of ReplicaSet default/web",
        ]
    );
    items[7]["metadata"]["ownerReferences"] = Value::Null;
    assert_eq!(costs(&run(&items)), [1.6, 1.6]);
}

#[test]
fn burstable_types_need_their_option() {
    let (mut cluster, mut options) = (Cluster::default(), Options::default());
    cluster.read(&json!({ "kind": "List", "items": four_nodes(&json!({}), "7") }).to_string()).unwrap();
    let catalogue = Catalogue::read(&format!("{PRICES}t3a.2xlarge,8,32Gi,0.30,\n")).unwrap();
    assert_eq!(costs(&report(&cluster, &catalogue, &options).unwrap()), [1.6, 1.6]);
    options.burstable = true;
    assert_eq!(costs(&report(&cluster, &catalogue, &options).unwrap()), [1.6, 1.2]);
}

#[test]
fn a_node_pool_limits_the_types_and_the_consolidation() {
    let with_pool = |spec: Value| {
        let mut items = four_nodes(&json!({ "karpenter.sh/nodepool": "web" }), "7");
        items.push(json!({ "apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": { "name": "web" }, "spec": spec }));
        run_with(&items, &format!("{PRICES}c6a.2xlarge,8,32Gi,0.30,\nm6a.2xlarge,8,32Gi,0.35,\n"), false)
            .unwrap()
    };
    let category = |value: &str| {
        let requirement =
            json!({ "key": "karpenter.k8s.aws/instance-category", "operator": "In", "values": [value] });
        json!({ "template": { "spec": { "requirements": [requirement] } } })
    };
    assert_eq!(costs(&with_pool(category("c"))), [1.6, 1.2]);
    assert_eq!(costs(&with_pool(category("m"))), [1.6, 1.4]);
    let only_empty = with_pool(json!({ "disruption": { "consolidationPolicy": "WhenEmpty" } }));
    assert_eq!((costs(&only_empty), only_empty.protected.len()), ([1.6, 1.6], 4));
}

#[test]
fn a_preference_that_is_met_today_is_kept() {
    let selector = json!({ "matchLabels": { "app": "web" } });
    let term = json!({ "topologyKey": "kubernetes.io/hostname", "labelSelector": selector });
    let preferred = json!([{ "weight": 1, "podAffinityTerm": term }]);
    let mut items = four_nodes(&json!({}), "100m");
    for pod in items.iter_mut().skip(1).step_by(2) {
        pod["metadata"]["labels"] = json!({ "app": "web" });
        pod["spec"]["affinity"] =
            json!({ "podAntiAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": preferred } });
    }
    assert_eq!(run(&items).bigfleet.nodes, 4);
    items[3]["spec"]["nodeName"] = json!("n1");
    assert_eq!(run(&items).bigfleet.nodes, 1);
}

#[test]
fn a_total_below_a_price_table_is_not_a_machine() {
    for name in ["Total", "TOTAL:", "Grand Total", "m6i total", "Average"] {
        let table = format!("name,cpu,memory,price\nbig,8,32Gi,0.4\nsmall,4,16Gi,0.2\n{name},12,48Gi,0.6\n");
        assert_eq!(Catalogue::read(&table).unwrap().entries().count(), 2, "{name}");
    }
}
