{{ include "bigfleet.priorityQuota" (list $ "bigfleet-unschedulable-pod-controller") }}
