//! A YAML file is equivalent to its JSON form.

use crate::{file, read};

const YAML: &str = "\u{feff}# Two machines.\r
format: bigfleet.decide/v1\r
fleet:\r
- machine: &m {id: 007, state: Idle, capacityType: on-demand, zone: no, pricePerHour: .5, labels: {v: 1.10}}\r
  withheld: yes\r
- machine: {<<: *m, id: 1e3, state: 0x3, resources: {resources: {cpu: 0.5}}}\r
demand:\r
- rollup:\r
    clusterId: 0x1F\r
    needs:\r
    - aggregateResources: {cpu: 4}\r
      interruptionPenaltyBucket: Pinned\r
      requirements: [{key: v, operator: NotIn, values: [1.10]}]\r
      spread: [{topologyKey: z, whenUnsatisfiable: DoNotSchedule}]\r
";

#[test]
fn yaml_keeps_ids_as_typed_and_takes_short_names_and_merge_keys() {
    let common = r#""state": "MACHINE_STATE_IDLE", "capacityType": "CAPACITY_TYPE_ON_DEMAND", "zone": "no",
        "pricePerHour": 0.5, "labels": {"v": "1.10"}"#;
    let fleet = format!(
        r#"[{{"machine": {{"id": "007", {common}}}, "withheld": true}},
        {{"machine": {{"id": "1e3", {common}, "resources": {{"resources": {{"cpu": "500m"}}}}}}}}]"#
    );
    let demand = r#"[{"rollup": {"clusterId": "0x1F", "needs": [{"aggregateResources": {"cpu": "4"},
        "interruptionPenaltyBucket": "PENALTY_BUCKET_PINNED",
        "requirements": [{"key": "v", "operator": "OPERATOR_NOT_IN", "values": ["1.10"]}],
        "spread": [{"topologyKey": "z", "whenUnsatisfiable": "WHEN_UNSATISFIABLE_DO_NOT_SCHEDULE"}]}]}}]"#;
    assert_eq!(read(YAML), read(&file(&fleet, demand)));
}

#[test]
fn a_quantity_may_be_a_json_number() {
    let need = |cpu: &str| read(&crate::with_need(&format!(r#""aggregateResources": {{"cpu": {cpu}}}"#)));
    assert_eq!(need("1.5"), need("\"1500m\""));
}

#[test]
fn digits_in_quotes_are_not_the_short_name_of_a_penalty_bucket() {
    let refused = bigfleet_decide::read(YAML.replace("Pinned", "'8'").as_bytes()).unwrap_err();
    assert!(
        refused.reason.starts_with("\"8\" is not a known name; use one of: PENALTY_BUCKET_ZERO"),
        "{refused}"
    );
    assert!(refused.reason.ends_with("(line 12, column 7)"), "{refused}");
}
