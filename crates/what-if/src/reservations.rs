//! Hands CapacityBuffers and ProvisioningRequests to an operator, with templates that have passed admission.

use std::sync::Arc;

use bigfleet_operator::placement::{
    Condition, Observation, PodSpec, PodTemplate, PriorityClass, Reservation,
};

/// A template by kind and name, and a PriorityClass that gives it the priority of `spec`.
pub(crate) fn template(
    (kind, name): (&'static str, String),
    spec: Arc<PodSpec>,
    replicas: Option<u32>,
) -> [Observation; 2] {
    let (mut template, mut class) = (PodTemplate::default(), PriorityClass::default());
    (class.value, class.never_preempts) = (spec.priority, spec.never_preempts);
    let (key, class_name) =
        ((kind, spec.namespace.clone(), name), format!("{}/{}", class.value, class.never_preempts));
    (template.spec, template.replicas, template.priority_class) = (spec, replicas, Some(class_name.clone()));
    [Observation::PriorityClass(class_name, Some(class)), Observation::PodTemplate(key, Some(template))]
}

/// A new reservation that has been accepted. A prediction has no time, so deadlines and schedules are dropped. `name`
/// appears in the report.
pub(crate) fn accepted(name: &str, mut object: Box<Reservation>) -> Observation {
    let mut accepted = Condition::default();
    (accepted.kind, accepted.status) = ("Accepted".to_owned(), "True".to_owned());
    object.status.conditions = vec![accepted];
    object.parameters.clear();
    // A row's group contains the uid, and has a limited length.
    Observation::Reservation(name[..name.floor_char_boundary(200)].into(), Some(object))
}
