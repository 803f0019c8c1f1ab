//! The definition of CapacityPool. The operator's core reads the objects, so no Rust type here generates it.

use serde_json::{Value, json};

use super::{GROUP, VERSION};

const DURATION: &str = "([0-9]+(s|m|h))+";
const LABEL_KEY: &str = r"^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$";
const LABEL_VALUE: &str = "^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$";
const RESERVED: &str = "['bigfleet.lucy.sh/pool', 'karpenter.sh/nodepool', 'kubernetes.io/hostname']";

fn field(kind: &str, description: &str) -> Value {
    json!({"type": kind, "description": description})
}

/// A schema with further keywords.
fn with(mut schema: Value, more: Value) -> Value {
    if let (Some(schema), Value::Object(more)) = (schema.as_object_mut(), more) {
        schema.extend(more);
    }
    schema
}

fn object(description: &str, properties: Value) -> Value {
    with(field("object", description), json!({"properties": properties}))
}

fn list(description: &str, most: u32, items: Value) -> Value {
    with(field("array", description), json!({"maxItems": most, "items": items}))
}

fn text(description: &str, most: u32, pattern: &str) -> Value {
    with(field("string", description), json!({"maxLength": most, "pattern": pattern}))
}

fn word(description: &str, words: &[&str]) -> Value {
    with(field("string", description), json!({"enum": words}))
}

fn number(description: &str, least: u32, most: u32) -> Value {
    with(field("integer", description), json!({"minimum": least, "maximum": most}))
}

fn duration(description: &str, may_be_never: bool) -> Value {
    text(description, 32, &format!("^({DURATION}{})$", if may_be_never { "|Never" } else { "" }))
}

fn amount(description: &str, pattern: &str) -> Value {
    let either = json!([{"type": "integer"}, {"type": "string"}]);
    json!({"description": description, "anyOf": either, "x-kubernetes-int-or-string": true, "pattern": pattern, "minimum": 0})
}

/// Adds CEL rules, each with its message.
fn checked(schema: Value, rules: &[(&str, &str)]) -> Value {
    let rules = rules.iter().map(|(rule, message)| json!({"rule": rule, "message": message}));
    with(schema, json!({"x-kubernetes-validations": Vec::from_iter(rules)}))
}

fn taints(description: &str) -> Value {
    let taint = object(
        "A taint.",
        json!({
            "key": text("Its key.", 317, LABEL_KEY),
            "value": text("Its value.", 63, LABEL_VALUE),
            "effect": word("Its effect.", &["NoSchedule", "PreferNoSchedule", "NoExecute"]),
        }),
    );
    list(description, 50, with(taint, json!({"required": ["key", "effect"]})))
}

fn requirement() -> Value {
    let key = text(
        "A label of machines. For one that no machine has, the pool gives its nodes a value.",
        317,
        LABEL_KEY,
    );
    let requirement = object(
        "A condition on a label.",
        json!({
            "key": checked(key, &[(&format!("!(self in {RESERVED})"), "this label is reserved; remove the requirement")]),
            "operator": word("How the label is tested.", &["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt", "Gte", "Lte"]),
            "values": list("The values, or one whole number to compare with.", 256, text("A value.", 63, LABEL_VALUE)),
            "minValues": number("A pod uses the pool only if the machines that hold it have this many values.", 1, 50),
        }),
    );
    checked(
        with(requirement, json!({"required": ["key", "operator"]})),
        &[
            (
                "self.operator != 'In' || (has(self.values) && size(self.values) > 0)",
                "In needs at least one value",
            ),
            (
                "!(self.operator in ['Gt', 'Lt', 'Gte', 'Lte']) || (has(self.values) && size(self.values) == 1 && self.values[0].matches('^[0-9]{1,9}$'))",
                "Gt, Lt, Gte and Lte need one whole number in values",
            ),
            (
                "self.operator != 'In' || !has(self.minValues) || !has(self.values) || size(self.values) >= self.minValues",
                "values has fewer entries than minValues",
            ),
        ],
    )
}

fn template() -> Value {
    let map = |description, values| {
        with(field("object", description), json!({"maxProperties": 100, "additionalProperties": values}))
    };
    let labels = map("The labels of its nodes.", text("A value.", 63, LABEL_VALUE));
    let metadata = object(
        "What its nodes get.",
        json!({
            "labels": checked(labels, &[(&format!("self.all(key, !(key in {RESERVED}))"), "the labels that name a pool or a host are reserved")]),
            "annotations": map("The annotations of its nodes.", json!({"type": "string"})),
        }),
    );
    let spec = object(
        "Its machines, and how long they live.",
        json!({
            "requirements": list("A machine must meet all of them.", 100, requirement()),
            "taints": taints("The taints of its nodes. Only pods that tolerate them use the pool."),
            "startupTaints": taints("Taints that an agent removes from a new node. Pods need not tolerate them."),
            "expireAfter": duration("The age at which a node is replaced, such as 720h.", true),
            "terminationGracePeriod": duration("How long protections may keep a node that is due for replacement.", false),
        }),
    );
    object("Its nodes.", json!({"metadata": metadata, "spec": spec}))
}

fn disruption() -> Value {
    let reasons =
        ["Underutilized", "Empty", "Drifted", "Expired", "Unhealthy", "Requested", "Cheaper", "Underused"];
    let budget = object(
        "How many of the pool's nodes may be emptied at once.",
        json!({
            "nodes": with(amount("A number or a percentage.", "^((100|[0-9]{1,2})%|[0-9]{1,9})$"), json!({"default": "10%"})),
            "reasons": list("Defaults to Underutilized, Empty and Drifted.", 8, word("A reason.", &reasons)),
            "schedule": text("When the budget begins to apply, in cron's syntax.", 200, r"^(@[a-z]+|\S+(\s+\S+){4})$"),
            "duration": duration("How long it then applies.", false),
            "timeZone": field("string", "An IANA name. Defaults to UTC."),
        }),
    );
    let budget = checked(
        budget,
        &[("has(self.schedule) == has(self.duration)", "schedule and duration must be set together")],
    );
    let symptom = object(
        "A Node condition.",
        json!({
            "condition": field("string", "Its type."),
            "status": word("Defaults to True.", &["True", "False", "Unknown"]),
            "after": duration("How long it must have lasted.", false),
        }),
    );
    object(
        "When its nodes are removed. Unset fields are taken from the operator's disruption file.",
        json!({
            "consolidationPolicy": word("Which nodes may go for their cost.", &["WhenEmpty", "WhenEmptyOrUnderutilized", "Balanced"]),
            "consolidateAfter": duration("How long a node's pods must be unchanged first. Replaces the shard's --reclaim-after.", true),
            "budgets": list("The strictest applies.", 50, budget),
            "drift": field("boolean", "Whether nodes that no longer match the pool or the bootstrap data are replaced."),
            "unhealthy": list("The conditions for which a node is replaced.", 50, with(symptom, json!({"required": ["condition", "after"]}))),
            "interruption": field("boolean", "Whether a spot node is drained when its interruption is announced."),
            "evictionCost": with(field("number", "The dollars that a move must save for each pod that it evicts."), json!({"minimum": 0})),
            "ignorePreferences": field("boolean", "Whether pods' soft constraints are ignored."),
            "removeReservedFirst": field("boolean", "Whether a due node of a full reservation is removed before it is replaced."),
            "deregistrationDelay": duration("How long an emptied node waits to leave its load balancers.", false),
        }),
    )
}

fn spec() -> Value {
    let limit = amount("A quantity.", r"^[0-9]+(\.[0-9]+)?([KMGTPE]i|[mkMGTPE]|[eE][0-9]+)?$");
    let limits =
        field("object", "No purchase takes the pool above these: nodes, dollarsPerHour, or any resource.");
    let limits = checked(
        with(limits, json!({"maxProperties": 32, "additionalProperties": limit})),
        &[(
            "self.all(key, key in ['cpu', 'memory', 'nodes', 'dollarsPerHour', 'pods', 'ephemeral-storage'] || key.startsWith('hugepages-') || key.contains('/'))",
            "a limit must be cpu, memory, nodes, dollarsPerHour, or a device with its domain, such as nvidia.com/gpu",
        )],
    );
    let spec = object(
        "Which machines the cluster may use, and how they appear as Nodes.",
        json!({
            "weight": number("A pod uses the pool with the highest weight that can serve it.", 1, 100),
            "replicas": number("A fixed number of nodes. Pods then add none.", 0, 100_000),
            "minNodes": number("The number of nodes that the pool keeps without pods.", 0, 100_000),
            "accelerators": word("With OnRequest, only pods that ask for an accelerator get a machine with one. With LastResort, other pods get one, or a metal type, if nothing else fits.", &["Always", "OnRequest", "LastResort"]),
            "limits": limits,
            "template": template(),
            "disruption": disruption(),
        }),
    );
    checked(
        spec,
        &[(
            "!has(self.replicas) || !(has(self.weight) || has(self.minNodes))",
            "replicas cannot be combined with weight or minNodes",
        )],
    )
}

fn status() -> Value {
    let condition = ["type", "status", "reason", "message", "lastTransitionTime"]
        .map(|name| (name.to_owned(), json!({"type": "string"})));
    object(
        "Written by the operator.",
        json!({
            "observedGeneration": field("integer", "The generation that this status describes."),
            "nodes": field("integer", "The nodes that have joined."),
            "driftedNodes": field("integer", "Those that no longer match the pool."),
            "resources": with(field("object", "Their total resources."), json!({"additionalProperties": {"type": "string"}})),
            "limits": field("string", "The use of each limit."),
            "dollarsPerHour": field("string", "Their total price."),
            "conditions": list("Ready, LimitsApply, HasMinimum and Held.", 8, object("A condition.", Value::from_iter(condition))),
        }),
    )
}

pub(super) fn definition() -> Value {
    let ready = |part: &str| format!(".status.conditions[?(@.type==\"Ready\")].{part}");
    let columns = [
        ("Ready", "string", ready("status"), 0),
        ("Nodes", "integer", ".status.nodes".to_owned(), 0),
        ("Limits", "string", ".status.limits".to_owned(), 0),
        ("Cost/h", "string", ".status.dollarsPerHour".to_owned(), 0),
        ("Problem", "string", ready("message"), 0),
        ("Weight", "integer", ".spec.weight".to_owned(), 1),
        ("Drifted", "integer", ".status.driftedNodes".to_owned(), 1),
        ("Age", "date", ".metadata.creationTimestamp".to_owned(), 0),
    ];
    let columns = columns.map(|(name, kind, path, priority)| {
        with(
            json!({"name": name, "type": kind, "jsonPath": path}),
            if priority > 0 { json!({"priority": priority}) } else { Value::Null },
        )
    });
    let root =
        object("A set of machines that the cluster may use.", json!({"spec": spec(), "status": status()}));
    let root = checked(
        root,
        &[(
            "size(self.metadata.name) <= 63",
            "the name is a label value, so it may have at most 63 characters",
        )],
    );
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("capacitypools.{GROUP}")},
        "spec": {
            "group": GROUP,
            "names": {"kind": "CapacityPool", "plural": "capacitypools", "singular": "capacitypool", "shortNames": ["cpool"]},
            "scope": "Cluster",
            "versions": [{
                "name": VERSION,
                "served": true,
                "storage": true,
                "additionalPrinterColumns": columns,
                "subresources": {"status": {}},
                "schema": {"openAPIV3Schema": root},
            }],
        },
    })
}
