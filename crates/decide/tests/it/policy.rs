//! The fleet policy: its own file, and the member of a saved fleet.

use std::fmt::Write as _;
use std::time::Duration;

use bigfleet_decide::State;
use bigfleet_decide::policy::PolicyFile;
use bigfleet_engine::fleet_policy::{Bounds, Commitment, Measure, PreemptionRate};
use bigfleet_types::{CapacityType, ClusterId};
use serde_json::{Value, json};

const WHOLE: &str = "\
fleet:
  limits: {dollarsPerHour: 400, machines: 10}
  shares: {shard-a: 3, shard-b: 1, spare: 0}
clusters:
  prod:
    limits: {machines: 200, resources: {nvidia.com/gpu: 16, cpu: 0}}
    floor: {machines: 20}
    maxPriority: 1000000
    preemption: {machines: 5, sparePinned: true, ignore: [budgets]}
    capacityTypes: [bare-metal, on-demand]
    surge: false
  007:
defaults:
  limits: {machines: 50, dollarsPerHour: 1.25, resources: {memory: 1Ti}}
  maxPriority: -5
  preemption: {machines: 1, per: 1h30m, ignore: [jobs]}
  trustGroup: fleet
";

fn parse(text: &str) -> Result<PolicyFile, String> {
    let text = format!("format: bigfleet.policy/v1\n{text}");
    PolicyFile::parse("p.yaml", text.as_bytes()).map_err(|error| error.to_string())
}

fn described(bounds: &Bounds) -> String {
    Vec::from_iter(bounds.iter().map(|(measure, amount)| measure.describe(*amount))).join(", ")
}

#[test]
fn an_entry_overrides_the_defaults_key_by_key() {
    let policy = parse(WHOLE).unwrap().for_shard("", false);
    let prod = policy.rules(&ClusterId::trusted("prod"));
    assert_eq!(described(&prod.limits), "200 machines, $1.25 an hour, 0 cpu, 1Ti memory, 16 nvidia.com/gpu");
    assert_eq!(prod.floor, [(Measure::Machines, 20)].into());
    assert_eq!(prod.preemption_rate, Some(PreemptionRate::new(5, Duration::from_mins(90))));
    assert_eq!(prod.capacity_types, Some(vec![CapacityType::BareMetal, CapacityType::OnDemand]));
    assert_eq!((prod.max_priority, prod.spare_pinned, prod.surge), (Some(1_000_000), true, false));
    let ignored = [prod, &policy.defaults].map(|rules| rules.ignored_protections.to_string());
    assert_eq!(ignored, ["disruption budgets", "running Jobs or pods without a controller"]);
    assert!(policy.trusts("prod", "unknown") && policy.trusts_all());
    assert_eq!(policy.clusters[&ClusterId::trusted("007")], policy.defaults);
    assert_eq!((policy.defaults.max_priority, policy.defaults.surge), (Some(-5), true));
}

#[test]
fn shares_are_weights_and_a_coordinated_shard_without_one_buys_nothing() {
    let file = parse(WHOLE).unwrap();
    for (id, has_coordinator, limits) in [
        ("shard-a", true, "7 machines, $300 an hour"),
        ("shard-b", false, "2 machines, $100 an hour"),
        ("other", false, "10 machines, $400 an hour"),
        ("other", true, "0 machines"),
        ("spare", true, "0 machines"),
    ] {
        assert_eq!(described(&file.for_shard(id, has_coordinator).fleet_limits), limits, "{id}");
        assert_eq!(file.lacks_share(id, has_coordinator), limits == "0 machines", "{id}");
    }
    assert!(!parse("defaults: {limits: {machines: 1}}").unwrap().lacks_share("other", true));
    assert_eq!(file.for_saved_fleet(Some("shard-a")), Ok(file.for_shard("shard-a", true)));
    for shard in [None, Some("other")] {
        assert!(file.for_saved_fleet(shard).unwrap_err().ends_with("shard-a, shard-b"));
    }
}

#[test]
fn a_limit_on_some_clusters_does_not_limit_the_fleet() {
    let is_limited = |text| parse(text).unwrap().is_limited();
    assert!(is_limited("fleet: {limits: {machines: 1}}") && is_limited("defaults: {limits: {machines: 1}}"));
    assert!(!is_limited("") && !is_limited("clusters: {a: {limits: {machines: 1}}}"));
}

#[test]
fn an_invalid_file_is_refused_with_its_field_and_line() {
    for (from, to, field, line) in [
        ("machines: 200", "machines: -1", "prod.limits.machines: -1 is not", 7),
        ("machines: 200", "machine: 200", "prod.limits.machine: is not a known", 7),
        ("machines: 200", "machines: ", "prod.limits.machines: has no value", 7),
        ("machines: 200", "machines: 19", "prod.floor.machines: 20 machines is above the limit of 19", 8),
        (
            "floor: {machines: 20}",
            "floor: {resources: {memory: 2Ti}}",
            "resources.memory: 2Ti memory is above",
            8,
        ),
        ("floor: {machines: 20}", "floor: {dollarsPerHour: 1}", "floor.dollarsPerHour: is not a known", 8),
        ("gpu: 16", "gpu: -1", "gpu\"]: \"-1\" is negative", 7),
        ("cpu: 0", "machines: 3", "resources.machines: is not a resource", 7),
        ("1Ti", "1TB", "defaults.limits.resources.memory: \"1TB\"", 15),
        ("Hour: 400", "Hour: -1", "fleet.limits.dollarsPerHour: -1 is not", 3),
        ("Hour: 400", "Hour: $400", "\"$400\" is not a number", 3),
        ("1000000", "3000000000", "prod.maxPriority: 3000000000 is not", 9),
        ("1h30m", "90", "per: \"90\" is not a duration", 17),
        ("1h30m", "0s", "per: must be longer than 0", 17),
        (", per: 1h30m", "", "defaults.preemption.per: is missing", 17),
        ("machines: 1, per", "per", "defaults.preemption.machines: is missing", 17),
        ("on-demand", "ondemand", "capacityTypes[1]: \"ondemand\" is unknown", 11),
        ("[budgets]", "[pdb]", "ignore[0]: \"pdb\" is unknown; use one of: jobs,", 10),
        ("trustGroup: fleet", "trustGroup: none", "trustGroup: \"none\" is not the name of a group", 18),
        ("bare-metal, on-demand", "", "capacityTypes: is empty", 11),
        ("shard-b: 1", "shard-b: -1", "shares[\"shard-b\"]: -1 is not a weight", 4),
        ("shard-a: 3, shard-b: 1, ", "", "fleet.shares: are all 0", 4),
        ("007:", "prod:", "clusters.prod: is given twice", 13),
        ("007:", "\"a b\":", "the id must be printable", 13),
        ("defaults:", "default:", "$.default: is not a known", 14),
    ] {
        let error = parse(&WHOLE.replace(from, to)).unwrap_err();
        assert!(error.starts_with("p.yaml: $.") && error.contains(field), "{to}: {error}");
        assert!(error.contains(&format!("(line {line},")), "{to}: {error}");
    }
    for (content, reason) in [
        (&b""[..], "is empty"),
        (b"# a\n", "is empty"),
        (b"{}", "format: is missing"),
        (b"\xff", "not UTF-8"),
    ] {
        let error = PolicyFile::parse("p.yaml", content).unwrap_err().to_string();
        assert!(error.starts_with("p.yaml: ") && error.contains(reason), "{error}");
    }
}

#[test]
fn a_file_may_have_five_thousand_clusters() {
    let mut text = "clusters:\n".to_owned();
    for at in 0..5000 {
        writeln!(text, "  c{at}: {{limits: {{machines: {at}}}, preemption: {{machines: 5, per: 10m}}}}")
            .unwrap();
    }
    let policy = parse(&text).unwrap().for_shard("", false);
    assert_eq!(described(&policy.rules(&ClusterId::trusted("c4999")).limits), "4999 machines");
}

const FLEET: &str = include_str!("../fixtures/preemption.json");

fn fleet_with(policy: &Value) -> Vec<u8> {
    let mut file: Value = serde_json::from_str(FLEET).unwrap();
    file["fleetPolicy"] = policy.clone();
    file.to_string().into_bytes()
}

#[test]
fn a_saved_fleet_keeps_its_policy_and_has_no_member_without_one() {
    let mut state = State::read(FLEET.as_bytes()).unwrap();
    for text in [None, Some(WHOLE), Some(""), Some("defaults: {preemption: {machines: 0}}")] {
        state.placement.fleet_policy = text.map(|text| parse(text).unwrap().for_shard("shard-b", true));
        let mut written = Vec::new();
        assert!(state.write(&mut written).unwrap().is_empty());
        assert_eq!(State::read(&written).unwrap(), state);
        assert_eq!(String::from_utf8(written).unwrap().contains("fleetPolicy"), text.is_some());
    }
}

#[test]
fn the_decision_and_its_explanation_name_the_rule() {
    let file = fleet_with(&json!({ "clusters": { "train": { "limits": { "machines": 1 } } } }));
    let state = State::read(&file).unwrap();
    let decision: Value = serde_json::from_str(&state.decide().to_json().unwrap()).unwrap();
    let rule = "the fleet policy limits this cluster to 1 machine, and it has 1 machine";
    let restraint = &decision["restraints"][0];
    assert_eq!(
        [&restraint["cluster"], &restraint["rule"], &restraint["message"]],
        ["train", "CLUSTER_LIMIT", rule]
    );
    assert!(decision["actions"].as_array().unwrap().iter().all(|action| action["kind"] != "Preempt"));
    assert!(state.explain("train").unwrap().contains(&format!("held back: {rule}")));
    assert_eq!(bigfleet_decide::read(&file).unwrap_err().path, "$.fleetPolicy");
}

#[test]
fn a_saved_fleet_has_no_shares() {
    let file = fleet_with(&json!({ "fleet": { "shares": { "a": 1 } } }));
    assert_eq!(State::read(&file).unwrap_err().path, "$.fleetPolicy.fleet.shares");
}

const PREPAID: &str = "\
commitments:
  - name: m6i-2027
    requirements: [{key: bigfleet.lucy.sh/instance-family, operator: In, values: [m6i]}]
    covers: {cpu: 400}
    dollarsPerHour: 12
    until: 2028-03-01
    provider: aws
  - {name: plan, covers: {listDollarsPerHour: 8}, until: '2028-03-01T01:00:00+01:00'}
  - {name: '7', covers: {machines: 10}, dollarsPerHour: 0, priceConfirmed: true}
defaults: {nodeCost: 0.03}
clusters: {own: {nodeCost: 0}}
";

#[test]
fn commitments_are_divided_by_the_shares_and_saved_with_a_fleet() {
    let file = parse(&format!("{PREPAID}fleet: {{shares: {{a: 3, b: 1}}}}")).unwrap();
    let parts = |shard| {
        let policy = file.for_shard(shard, true);
        let part = |one: &Commitment| {
            let price = one.price.map_or("unpriced".to_owned(), |price| format!("${}", price.dollars()));
            format!("{} {price}", one.measure.describe(one.amount))
        };
        Vec::from_iter(policy.commitments.iter().map(part)).join(", ")
    };
    assert_eq!(parts("a"), "300 cpu $9, $6 an hour unpriced, 7 machines $0");
    assert_eq!(parts("other"), "0 cpu $0, $0 an hour unpriced, 0 machines $0");
    assert!(file.for_saved_fleet(None).unwrap_err().contains("--shard"));

    let policy = parse(PREPAID).unwrap().for_shard("any", true);
    assert_eq!(policy.commitments[0].amount, 400_000);
    assert_eq!(policy.commitments[0].until, policy.commitments[1].until);
    let node_cost = |id| policy.rules(&ClusterId::trusted(id)).node_cost.dollars().to_string();
    assert_eq!(["own", "other"].map(node_cost), ["0", "0.03"]);
    let (mut state, mut written) = (State::read(FLEET.as_bytes()).unwrap(), Vec::new());
    state.placement.fleet_policy = Some(policy);
    assert!(state.write(&mut written).unwrap().is_empty());
    assert_eq!(State::read(&written).unwrap(), state);
}

#[test]
fn a_commitment_in_json_has_the_same_operators_as_in_yaml() {
    let text = r#"{"format": "bigfleet.policy/v1", "commitments": [
        {"name": "a", "requirements": [{"key": "k", "operator": "NotIn", "values": ["v"]}], "covers": {"cpu": 4}}]}"#;
    let policy = PolicyFile::parse("policy", text.as_bytes()).unwrap().for_shard("any", true);
    assert_eq!(policy.commitments[0].requirements[0].operator, bigfleet_types::Operator::NotIn);
}

#[test]
fn an_invalid_commitment_is_refused_with_its_field() {
    for (from, to, field) in [
        ("cpu: 400", "cpu: -400", "[0].covers.cpu: \"-400\" is negative"),
        ("cpu: 400", "", "[0].covers: has 0 amounts"),
        ("dollarsPerHour: 12", "priceConfirmed: true", "[0].priceConfirmed: has no effect without"),
        ("cpu: 400", "cpu: 400, machines: 2", "[0].covers: has 2 amounts"),
        ("cpu: 400", "cpus: 400", "covers.cpus: is unknown"),
        ("cpu: 400", "cpu: ", "covers.cpu: has no value"),
        ("    covers: {cpu: 400}\n", "", "[0].covers: is missing"),
        ("Hour: 12", "Hour: -12", "[0].dollarsPerHour: -12 is not"),
        ("name: plan", "name: m6i-2027", "[1].name: \"m6i-2027\" is used twice"),
        ("name: plan", "name: '=SUM(A1)'", "is no name"),
        ("until: 2028-03-01", "until: 1.3.2028", "[0].until: \"1.3.2028\" is no time"),
        ("until: 2028-03-01", "until: '2028-03-01T12:00'", "is no time"),
        ("values: [m6i]", "values: []", "requirements[0].values: is empty"),
        ("operator: In", "operator: Same", "requirements[0].operator: must be In"),
        ("nodeCost: 0.03", "nodeCost: -1", "defaults.nodeCost: -1 is not"),
    ] {
        let error = parse(&PREPAID.replace(from, to)).unwrap_err();
        assert!(error.contains(field), "{to}: {error}");
    }
}
