//! Adapts kwok's stages, which decide how simulated kubelets change Nodes and pods.

use anyhow::{Result, ensure};
use bigfleet_case_file::KUBELET;

use super::{OFF, Timing};

const SEPARATOR: &str = "---\n";

/// Returns the stages for a control plane, given kwok's own.
pub(super) fn adapt(stages: &str, timing: Timing) -> Result<String> {
    let mut adapted = Vec::new();
    for stage in stages.split(SEPARATOR) {
        match stage.lines().find_map(|line| line.strip_prefix("  name: ")) {
            Some("node-initialize") => adapted.extend(node_stages(&require(stage, OFF, "DoesNotExist")?)?),
            _ if timing == Timing::Default => adapted.push(stage.to_owned()),
            Some("pod-ready") => {
                let (start, crashes) = (delay(stage, "starts-in")?, format!("{KUBELET}crashes"));
                adapted.push(require(&start, &crashes, "DoesNotExist")?);
                adapted.push(never_ready(&require(&start, &crashes, "Exists")?)?);
            }
            Some("pod-complete") => adapted.push(delay(stage, "runs-for")?),
            // The caller removes deleted pods.
            Some("pod-delete") => {}
            _ => adapted.push(stage.to_owned()),
        }
    }
    Ok(adapted.join(SEPARATOR))
}

/// The Nodes of Karpenter's kwok provider would be Ready before their DaemonSets have pods, which no real node is. Those pods
/// would then preempt others.
fn node_stages(stage: &str) -> Result<[String; 2]> {
    let of_karpenter = |operator| select(stage, "'.metadata.labels[\"karpenter.sh/nodepool\"]'", operator);
    let slow = replace(&of_karpenter("Exists")?, "name: node-initialize\n", "name: node-start\n")?;
    Ok([
        of_karpenter("DoesNotExist")?,
        replace(&slow, "\nspec:\n", "\nspec:\n  delay: {durationMilliseconds: 5000}\n")?,
    ])
}

/// Restricts a stage to the objects on which an annotation `Exists` or `DoesNotExist`.
fn require(stage: &str, annotation: &str, operator: &str) -> Result<String> {
    select(stage, &query(annotation), operator)
}

fn select(stage: &str, key: &str, operator: &str) -> Result<String> {
    let list = "    matchExpressions:\n";
    replace(stage, list, &format!("{list}    - {{key: {key}, operator: {operator}}}\n"))
}

/// Delays a stage by the duration in a pod's annotation, if the pod has it.
fn delay(stage: &str, name: &str) -> Result<String> {
    let from = query(&format!("{KUBELET}{name}"));
    let delay = format!("  delay: {{durationMilliseconds: 0, durationFrom: {{expressionFrom: {from}}}}}\n");
    replace(stage, "\nspec:\n", &format!("\nspec:\n{delay}"))
}

/// Turns the stage that starts a pod into one that leaves it Running but not Ready.
fn never_ready(stage: &str) -> Result<String> {
    let mut stage = replace(stage, "name: pod-ready\n", "name: pod-crash\n")?;
    for condition in ["Ready", "ContainersReady"] {
        let with = |status: &str| format!("status: \"{status}\"\n        type: {condition}\n");
        stage = replace(&stage, &with("True"), &with("False"))?;
    }
    replace(&stage, "ready: true", "ready: false")
}

fn query(annotation: &str) -> String {
    format!("'.metadata.annotations[\"{annotation}\"]'")
}

fn replace(stage: &str, old: &str, new: &str) -> Result<String> {
    ensure!(stage.contains(old), "kwok's stages are not as expected: there is no {old:?} in\n{stage}");
    Ok(stage.replace(old, new))
}
