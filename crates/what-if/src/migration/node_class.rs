//! What a node class says about hosts that another provider would have to be told again.

use bigfleet_catalogue::karpenter::ClassRef;
use serde_json::Value;

/// The only image that `providers/ec2` can boot.
const AL2023: &str = "Amazon Linux 2023";
/// The names of image families in aliases, and how people write them.
const IMAGES: [(&str, &str); 4] =
    [("al2023", AL2023), ("al2", "Amazon Linux 2"), ("bottlerocket", "Bottlerocket"), ("windows", "Windows")];

fn image(class: ClassRef<'_>, spec: &Value) -> Option<String> {
    if class.is_auto_mode() {
        return Some("EKS Auto Mode".to_owned());
    }
    let mut terms = spec["amiSelectorTerms"].as_array().into_iter().flatten();
    let written = terms.find_map(|term| term["alias"].as_str());
    let written = written.or(spec["amiFamily"].as_str()).or(spec["imageFamily"].as_str())?;
    let known = IMAGES.iter().find(|(prefix, _)| written.to_lowercase().starts_with(prefix));
    Some(known.map_or(written, |(_, name)| name).to_owned())
}

/// What is lost of a NodePool's class without Karpenter. `object` is that class, if it has been read.
pub(super) fn loss(class: ClassRef<'_>, object: Option<&Value>) -> Option<String> {
    let spec = object.map_or(&Value::Null, |object| &object["spec"]);
    let kind = object.and_then(|object| object["kind"].as_str()).unwrap_or(class.kind);
    // Nothing is known of an EC2NodeClass that was not read, and the report asks for it.
    if object.is_none() && ["", "EC2NodeClass"].contains(&kind) {
        return None;
    }
    let mut fields = Vec::new();
    for (field, value) in spec.as_object().into_iter().flatten() {
        match value.as_object().filter(|_| field == "kubelet") {
            Some(settings) => fields.extend(settings.keys().map(|name| format!("kubelet.{name}"))),
            None => fields.push(field.clone()),
        }
    }
    let mut text = format!("{kind} {} is not carried over", class.name);
    if !fields.is_empty() {
        text += &format!(": {}", fields.join(", "));
    }
    if let Some(image) = image(class, spec).filter(|image| image != AL2023) {
        text += &format!(". Its image is {image}, which providers/ec2 cannot boot");
    }
    Some(text + ". `bigfleet migrate take-over` keeps the class")
}
