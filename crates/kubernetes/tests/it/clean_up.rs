//! What `bigfleet clean-up` removes from Nodes, and what it leaves.

use std::assert_matches;
use std::time::Duration;

use bigfleet_kubernetes::clean_up::{self, Error};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::fake_api::{Fake, status};

const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
const STEERING: &str = "bigfleet.lucy.sh/planned-pods";
const LEASE: &str = "namespaces/system/leases/bigfleet-operator";

fn taints(keys: &[&str]) -> Value {
    Value::from_iter(keys.iter().map(|key| json!({"key": key, "effect": "NoSchedule"})))
}

/// A node that the operator has cordoned, emptied and closed. A user has tainted it too.
fn shutting_down() -> Value {
    let annotations = json!({
        "bigfleet.lucy.sh/drain-instruction": "proposal/1",
        "bigfleet.lucy.sh/drain-deadline": "2027-01-01T00:00:00Z",
        "bigfleet.lucy.sh/cordoned-by": "bigfleet-operator",
        "bigfleet.lucy.sh/excluded-from-load-balancers": "true",
    });
    let keys = ["bigfleet.lucy.sh/shutting-down", "team", "bigfleet.lucy.sh/scale-down-candidate"];
    json!({
        "metadata": {"annotations": annotations, "labels": {EXCLUDED: "bigfleet"}},
        "spec": {"unschedulable": true, "taints": taints(&keys)},
    })
}

#[tokio::test(start_paused = true)]
async fn the_operators_marks_go_and_those_of_users_stay() {
    let fake = Fake::default();
    fake.put("nodes/leaving", shutting_down(), false);
    fake.put("nodes/new", json!({"spec": {"taints": taints(&[STEERING])}}), false);
    let metadata =
        json!({"annotations": {"bigfleet.lucy.sh/drain-instruction": "7"}, "labels": {EXCLUDED: "true"}});
    fake.put("nodes/cordoned-before", json!({"metadata": metadata, "spec": {"unschedulable": true}}), false);
    fake.put("nodes/other", json!({"spec": {"unschedulable": true, "taints": taints(&["team"])}}), false);
    fake.answer("PATCH", "nodes/leaving", 409, status(409, "Conflict", "the object has been modified"), 2);

    let done = clean_up::run(fake.client(), "system", Duration::ZERO).await.unwrap();
    assert_eq!(Vec::from_iter(done.cleaned), ["cordoned-before", "leaving", "new"]);
    let node = |name: &str| fake.get(&format!("nodes/{name}")).unwrap();
    assert_eq!(node("leaving")["spec"], json!({"taints": taints(&["team"])}));
    for field in ["labels", "annotations"] {
        assert_eq!(node("leaving")["metadata"][field], json!({}));
    }
    assert_eq!(node("new")["spec"], json!({"taints": []}));
    assert_eq!(node("cordoned-before")["spec"], json!({"unschedulable": true}));
    assert_eq!(node("cordoned-before")["metadata"]["labels"], json!({EXCLUDED: "true"}));
}

#[tokio::test(start_paused = true)]
async fn nothing_is_changed_while_an_operator_renews_its_lease() {
    let fake = Fake::default();
    fake.put("nodes/leaving", shutting_down(), false);
    let renew = async {
        for second in 0..3600 {
            let time = format!("2027-01-01T00:{:02}:{:02}.000000Z", second / 60, second % 60);
            let spec = json!({"holderIdentity": "operator", "leaseDurationSeconds": 15, "renewTime": time});
            fake.put(LEASE, json!({"spec": spec}), false);
            sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        biased;
        () = renew => {}
        result = clean_up::run(fake.client(), "system", Duration::ZERO) => {
            assert_matches!(result, Err(Error::OperatorRuns(_)));
        }
    }
    assert_eq!(fake.calls("PATCH", "nodes"), []);

    fake.put(LEASE, json!({"spec": {"holderIdentity": "", "leaseDurationSeconds": 1}}), false);
    assert_eq!(clean_up::run(fake.client(), "system", Duration::ZERO).await.unwrap().cleaned.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_registers_after_the_uninstallation_loses_its_steering_taint() {
    let fake = Fake::default();
    for machine in ["m-1", "m-2"] {
        let object =
            json!({"spec": {"machineID": machine, "resources": {}}, "status": {"phase": "Registered"}});
        fake.put(&format!("upcomingnodes/{machine}"), object, false);
    }
    let join = async {
        sleep(Duration::from_secs(40)).await;
        let metadata = json!({"labels": {"bigfleet.lucy.sh/machine-id": "m-1"}});
        fake.put("nodes/late", json!({"metadata": metadata, "spec": {"taints": taints(&[STEERING])}}), false);
    };
    let (done, ()) = tokio::join!(clean_up::run(fake.client(), "system", Duration::from_secs(120)), join);
    assert_eq!(fake.get("nodes/late").unwrap()["spec"], json!({"taints": []}));
    assert_eq!(done.unwrap().awaited, ["m-2"]);
}
