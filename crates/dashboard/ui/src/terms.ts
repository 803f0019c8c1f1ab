// The words that screens show for the API's codes, and what BigFleet's own terms mean.

const LABELS = new Map(
  Object.entries({
    // Machine states.
    Configured: "In a cluster",
    Configuring: "Joining",
    Speculative: "Not created",
    // Outcomes of actions.
    no_session: "operator not connected",
    transition_error: "provider call failed",
    blob_error: "no bootstrap data",
    configure_error: "join failed",
    ctx_canceled: "interrupted",
    fenced: "shard replaced",
    refused: "cluster refused",
    unanswered: "cluster did not answer",
    called_off: "called off",
    dryrun: "dry run",
    // What pending pods wait for.
    undecided: "not decided yet",
    scheduler: "waiting for the scheduler",
    karpenter: "left to Karpenter",
    "machine-coming": "machine coming",
    "machine-delayed": "machine delayed",
    "no-machine": "no machine",
    "cannot-help": "a machine would not help",
    unreported: "not reported",
    // Why a machine is kept.
    claimed: "needed",
    busy: "in use",
    protected: "cluster has not reported",
    excess: "not needed",
    reclaiming: "being emptied",
    held: "kept for reuse",
    "cooling-down": "waiting after a failure",
    "node-failed": "node failed",
    "in-transition": "changing",
  }),
);

export function label(code: string): string {
  return LABELS.get(code) ?? code;
}

export const TERMS = {
  Workload: "The pods of one Deployment, StatefulSet, Job or other controller, or one pod without any.",
  Machine: "A host that a provider runs or could create. In a cluster, it is a Node.",
  "Not created": "A machine that a provider offers. It is not billed. The API and ctl call it Speculative.",
  Idle: "A running machine that is in no cluster.",
  "In a cluster": "A machine that has joined a cluster. The API and ctl call it Configured.",
  Operator: "The BigFleet process in each cluster. It reports the cluster's pods and nodes.",
  Shard: "A BigFleet process that decides which machines its clusters get.",
  Need: "The summed requests of a cluster's pods that have the same priority and node requirements.",
  "Effective cost": "Price plus interruption probability times the pods' interruption penalty.",
  Provision: "To create a machine for a cluster.",
  Bootstrap: "To join a running machine to a cluster.",
  Preempt: "To take a machine from one cluster for a higher priority in another.",
  Reclaim: "To drain a node that its cluster no longer needs.",
  Gang: "Pods that must share a zone, rack or other domain.",
};

/** The operator adds this to every pod's requirements. It matches any machine, and no pod asked for it. */
export function isImplied({ key, operator }: { key: string; operator: string }): boolean {
  return key === "node.kubernetes.io/instance-type" && operator === "Exists";
}
