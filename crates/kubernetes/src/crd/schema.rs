//! Schema fragments that the derive cannot generate: quantities, string enums, bounded maps, and structural
//! schemas for standard Kubernetes types.

use schemars::{Schema, SchemaGenerator, json_schema};
use serde_json::json;

/// The pattern of a non-negative quantity string.
pub(super) const QUANTITY: &str = r"^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$";

/// The maximum number of resources in one object.
const RESOURCES: u32 = 64;
/// The maximum length of a label key: a DNS prefix, a slash and a name.
const LABEL_KEY: u32 = 317;
/// The maximum length of a label value.
const LABEL_VALUE: u32 = 63;

/// An integer or a quantity string, not negative.
pub(super) fn quantity(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "x-kubernetes-int-or-string": true,
        "pattern": QUANTITY,
        "minimum": 0,
        "maxLength": 64,
    })
}

/// Quantities by resource name.
pub(super) fn resources(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "maxProperties": RESOURCES,
        "additionalProperties": quantity(generator),
    })
}

/// Labels by key.
pub(super) fn labels(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "maxProperties": 128,
        "additionalProperties": { "type": "string", "maxLength": LABEL_VALUE },
    })
}

/// Label values of a requirement.
pub(super) fn values(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "maxItems": 256,
        "x-kubernetes-list-type": "atomic",
        "items": { "type": "string", "maxLength": LABEL_VALUE },
    })
}

fn words(words: &[&str]) -> Schema {
    json_schema!({ "type": "string", "enum": words })
}

/// A requirement's operator. `Same` exists only in the wire protocol, which lacks `Gt` and `Lt`.
pub(super) fn operator(_: &mut SchemaGenerator) -> Schema {
    words(&["In", "NotIn", "Exists", "DoesNotExist"])
}

/// The scheduler's behaviour when a spread constraint cannot be met.
pub(super) fn when_unsatisfiable(_: &mut SchemaGenerator) -> Schema {
    words(&["DoNotSchedule", "ScheduleAnyway"])
}

/// The phases of a CapacityRequest.
pub(super) fn request_phase(_: &mut SchemaGenerator) -> Schema {
    words(&["Pending", "Acknowledged"])
}

/// The phases of an UpcomingNode.
pub(super) fn node_phase(_: &mut SchemaGenerator) -> Schema {
    words(&["Provisioning", "Launched", "Registered", "Ready", "Draining", "Drained", "Failed"])
}

/// How quickly capacity can be provided.
pub(super) fn availability(_: &mut SchemaGenerator) -> Schema {
    words(&["None", "Low", "Medium", "High"])
}

/// An RFC 3339 timestamp.
pub(super) fn time(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "type": "string", "format": "date-time" })
}

/// The standard label selector.
pub(super) fn label_selector(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "x-kubernetes-map-type": "atomic",
        "properties": {
            "matchLabels": {
                "type": "object",
                "maxProperties": 128,
                "description": "Labels that a pod must have, with exactly these values.",
                "additionalProperties": { "type": "string", "maxLength": LABEL_VALUE },
            },
            "matchExpressions": {
                "type": "array",
                "maxItems": 128,
                "x-kubernetes-list-type": "atomic",
                "description": "Label requirements. A pod must meet all of them.",
                "items": {
                    "type": "object",
                    "required": ["key", "operator"],
                    "properties": {
                        "key": {
                            "type": "string",
                            "minLength": 1,
                            "maxLength": LABEL_KEY,
                            "description": "The label key.",
                        },
                        "operator": {
                            "type": "string",
                            "maxLength": LABEL_VALUE,
                            "description": "In, NotIn, Exists or DoesNotExist.",
                        },
                        "values": {
                            "type": "array",
                            "maxItems": 256,
                            "x-kubernetes-list-type": "atomic",
                            "description": "The values for In and NotIn. Empty for the other operators.",
                            "items": { "type": "string", "maxLength": LABEL_VALUE },
                        },
                    },
                },
            },
        },
    })
}

/// A list of taints.
pub(super) fn taints(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "maxItems": 64,
        "x-kubernetes-list-type": "atomic",
        "items": {
            "type": "object",
            "required": ["effect", "key"],
            "properties": {
                "key": { "type": "string", "minLength": 1, "maxLength": LABEL_KEY, "description": "The taint's key." },
                "value": { "type": "string", "maxLength": LABEL_VALUE, "description": "The taint's value." },
                "effect": {
                    "type": "string",
                    "enum": ["NoSchedule", "PreferNoSchedule", "NoExecute"],
                    "description": "The taint's effect on pods that do not tolerate it.",
                },
                "timeAdded": {
                    "type": "string",
                    "format": "date-time",
                    "description": "When the taint was added.",
                },
            },
        },
    })
}

/// A reference to an object.
pub(super) fn object_reference(_: &mut SchemaGenerator) -> Schema {
    let text = json!({ "type": "string" });
    json_schema!({
        "type": "object",
        "x-kubernetes-map-type": "atomic",
        "properties": {
            "apiVersion": text,
            "fieldPath": text,
            "kind": text,
            "name": text,
            "namespace": text,
            "resourceVersion": text,
            "uid": text,
        },
    })
}
