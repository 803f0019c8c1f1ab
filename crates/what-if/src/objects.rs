//! Reads Kubernetes objects as people save them: several documents, Lists, and typed lists such as PodList.

use std::collections::BTreeMap;

use bigfleet_input::{Limits, Node, ParseError, Refused, shown};
use bigfleet_operator::placement::Observation;
use bigfleet_types::Quantity;
use k8s_openapi::api::core::v1::{PodSpec, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity as Text;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use serde::Deserialize;
use serde_json::{Value, json};

/// Lists may hold lists, but not without end.
const MAX_NESTING: usize = 8;
/// Custom resources reuse these names, as Longhorn does with Node.
const CORE_KINDS: [&str; 4] = ["Pod", "Node", "Namespace", "PersistentVolume"];

/// Quantities by resource name.
pub(crate) type Amounts = BTreeMap<String, Text>;

/// Calls `read` with the kind and the content of each object.
pub(crate) fn each(
    text: &str,
    limits: Limits,
    mut read: impl FnMut(&str, Node<'_>) -> Result<(), Refused>,
) -> Result<(), ParseError> {
    bigfleet_input::each_manifest(text, limits, |node| visit(node, "", 0, &mut read))
}

fn visit(
    node: Node<'_>,
    default_kind: &str,
    depth: usize,
    read: &mut dyn FnMut(&str, Node<'_>) -> Result<(), Refused>,
) -> Result<(), Refused> {
    let no_kind = || Refused::here("has no kind; give Kubernetes objects, as YAML or JSON");
    let mut list = |items: Node<'_>, kind: &str| match depth {
        MAX_NESTING => Err(Refused::here(format_args!("is in more than {MAX_NESTING} lists"))),
        _ => items.each(|_, item| visit(item, kind, depth + 1, read)).map(drop),
    };
    if node.source().starts_with('[') {
        return list(node, default_kind);
    }
    let mut object = node.object().map_err(|_| no_kind())?;
    let kind = object.take("kind", Node::text).unwrap_or_else(|| default_kind.to_owned());
    let version = object.take("apiVersion", Node::text).unwrap_or_default();
    let (items, meta) = (object.take("items", Ok), object.take("metadata", Ok));
    object.so_far()?;
    match (kind.strip_suffix("List"), items) {
        (Some(of_items), Some(items)) => list(items, of_items).map_err(|refused| refused.within("items")),
        (Some(""), None) => Ok(()),
        // kubectl writes the kind of a List last, and a partial list would pass for a smaller cluster.
        (None, Some(_)) if kind.is_empty() => {
            Err(Refused::here("has items but no kind; check that the file is complete"))
        }
        _ if kind.is_empty() => Err(no_kind()),
        _ if version.contains('/') && CORE_KINDS.contains(&&*kind) => Ok(()),
        _ => read(&kind, node).map_err(|mut refused| {
            let name = meta.and_then(|meta| meta.object().ok()?.take("name", Node::text));
            refused.reason += &format!(" (in {})", display(&kind, name.as_deref()));
            refused
        }),
    }
}

/// A whole object. A repeated key is an error.
pub(crate) fn value(node: Node<'_>) -> Result<Value, Refused> {
    let values = bigfleet_input::manifests(node.source(), Limits::SETTINGS).map_err(|error| error.refused)?;
    Ok(values.into_iter().next().unwrap_or_default())
}

/// What the operator reads of a DRA object or a reservation.
pub(crate) fn observe(kind: &str, node: Node<'_>) -> Result<Option<Observation>, Refused> {
    #[derive(Deserialize)]
    struct Object {
        metadata: ObjectMeta,
    }
    let mut meta = node.deserialize::<Object>()?.metadata;
    (meta.namespace, meta.name, meta.uid) =
        (Some(namespace(&meta).to_owned()), Some(name(&meta).to_owned()), Some(String::new()));
    let observed = serde_json::from_str(node.source()).and_then(|object: Value| {
        bigfleet_kubernetes::observe::optional(kind, &json!({"metadata": meta, "spec": object["spec"]}))
    });
    observed.map_err(|error| Refused::at("spec", format_args!("is invalid: {error}")))
}

/// Such as `Deployment web`. A name that Kubernetes would refuse is quoted and cut.
pub(crate) fn display(kind: &str, name: Option<&str>) -> String {
    let word = |text: &str| {
        let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:/".contains(&byte));
        if is_plain && text.len() <= 320 { text.to_owned() } else { shown(text) }
    };
    format!("{} {}", word(kind), name.map_or_else(|| "without a name".to_owned(), word))
}

pub(crate) fn namespace(meta: &ObjectMeta) -> &str {
    meta.namespace.as_deref().filter(|name| !name.is_empty()).unwrap_or("default")
}

pub(crate) fn name(meta: &ObjectMeta) -> &str {
    meta.name.as_deref().unwrap_or_default()
}

pub(crate) fn controller(meta: &ObjectMeta) -> Option<&OwnerReference> {
    meta.owner_references.iter().flatten().find(|owner| owner.controller == Some(true))
}

/// Refuses a quantity that the API server would refuse.
pub(crate) fn check_amounts(amounts: Option<&Amounts>) -> Result<(), Refused> {
    amounts.into_iter().flatten().try_for_each(|(name, text)| match Quantity::parse(&text.0) {
        Ok(quantity) if quantity.is_negative() => Err(Refused::at(name, "is negative; give 0 or more")),
        Ok(_) => Ok(()),
        Err(error) => Err(Refused::at(name, format_args!("{} {error}", shown(&text.0)))),
    })
}

/// Refuses a pod spec without containers, which is what a cut or wrongly indented file gives, or with a bad quantity.
pub(crate) fn check_spec(spec: Option<&PodSpec>) -> Result<(), Refused> {
    let spec = spec.filter(|spec| !spec.containers.is_empty());
    let spec = spec.ok_or_else(|| Refused::at("spec", "has no containers; check the indentation"))?;
    let check = |resources: &Option<ResourceRequirements>| {
        let Some(ResourceRequirements { requests, limits, .. }) = resources else { return Ok(()) };
        [("requests", requests), ("limits", limits)].into_iter().try_for_each(|(field, amounts)| {
            check_amounts(amounts.as_ref()).map_err(|refused| refused.within(field).within("resources"))
        })
    };
    let init = spec.init_containers.as_deref().unwrap_or_default();
    for (field, containers) in [("containers", &spec.containers[..]), ("initContainers", init)] {
        for (at, container) in containers.iter().enumerate() {
            check(&container.resources)
                .map_err(|refused| refused.within_element(at).within(field).within("spec"))?;
        }
    }
    check(&spec.resources).map_err(|refused| refused.within("spec"))?;
    check_amounts(spec.overhead.as_ref()).map_err(|refused| refused.within("overhead").within("spec"))
}
