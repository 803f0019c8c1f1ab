//! The pod annotations that affect scale-down.

use bigfleet_operator::placement::PodSpec;
use bigfleet_types::{PenaltyBucket, duration};
use kube::api::ObjectMeta;

use super::annotation;
use crate::convert::is_daemon;
use crate::crd::names;
use crate::pods::penalties;

const DO_NOT_DISRUPT: &str = "karpenter.sh/do-not-disrupt";
const DAEMON_EVICTION: &str = "cluster-autoscaler.kubernetes.io/enable-ds-eviction";
const MOVE_BY: &str = "bigfleet.lucy.sh/move-by";
const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";

/// Sets a pod's protections and penalties. `spec.mirror` must be set already.
pub(super) fn read(meta: &ObjectMeta, spec: &mut PodSpec) {
    // The value is left out, because it may be of any length.
    let invalid =
        |key: &str, expected: &str| Some(format!("its annotation {key} is invalid; write {expected}"));
    // As in cluster-autoscaler, a pod that belongs to its node cannot keep it with this annotation.
    let is_per_node = spec.mirror || is_daemon(meta);
    match annotation(meta, SAFE_TO_EVICT).filter(|_| !is_per_node) {
        None => {}
        Some("true") => spec.safe_to_evict = Some(true),
        Some("false" | "on-completion") => spec.safe_to_evict = Some(false),
        Some(_) => spec.invalid_annotation = invalid(SAFE_TO_EVICT, r#""true" or "false""#),
    }
    match annotation(meta, DO_NOT_DISRUPT) {
        None | Some("false") => {}
        Some("true") => spec.safe_to_evict = Some(false),
        Some(text) => match duration::parse(text) {
            Ok(time) if !time.is_zero() => spec.protected_for = Some(time),
            _ => {
                spec.invalid_annotation =
                    invalid(DO_NOT_DISRUPT, r#""true", "false" or a duration such as "4h""#)
            }
        },
    }
    match annotation(meta, MOVE_BY).filter(|_| !is_per_node) {
        None | Some("eviction") => {}
        Some("rollout") => spec.moves_by_rollout = true,
        Some(_) => spec.invalid_annotation = invalid(MOVE_BY, r#""rollout" or "eviction""#),
    }
    match annotation(meta, DAEMON_EVICTION).filter(|_| is_per_node).map(str::parse) {
        None => {}
        Some(Ok(is_evicted)) => spec.evicted_with_node = Some(is_evicted),
        Some(Err(_)) => spec.invalid_annotation = invalid(DAEMON_EVICTION, r#""true" or "false""#),
    }
    let fields = [
        (names::INTERRUPTION_PENALTY, &mut spec.interruption),
        (names::RECLAMATION_PENALTY, &mut spec.reclamation),
    ];
    for (key, field) in fields {
        match annotation(meta, key).map(penalties::parse) {
            Some(Ok(dollars)) => *field = Some(PenaltyBucket::from_dollars(dollars)),
            Some(Err(_)) if !is_per_node => {
                spec.invalid_annotation = invalid(key, r#"dollars, such as "64""#)
            }
            Some(Err(_)) | None => {}
        }
    }
}
