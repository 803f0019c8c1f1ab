# Penalties by PriorityClass, such as {critical: {interruptionPenalty: "100", reclamationPenalty: "10"}}. A change needs
# no restart.
priorityClassDefaults: {}
# Pods of these namespaces get no machine.
excludeNamespaces: []
# By default control plane nodes. Pods on nodes with these labels get no machine; "" selects none.
unmanagedNodeSelector: null
# How long a pod that outlives its grace period counts as demand; by default 5m.
terminatingPodGrace: ""
# Assumed for a pod that has no requests, such as cpu=100m,memory=200Mi.
defaultRequests: ""
# Further replicas stand by.
replicas: 1
metricsPort: 8080
resources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {memory: 1Gi}
# Appended to the command line, where the last of a repeated flag wins.
extraArgs: []
extraEnv: []
nodeSelector: {}
tolerations: []
affinity: {}

image:
  # Required. No image is published: `cargo xtask dist --push REGISTRY/bigfleet` builds and pushes one.
  repository: ""
  # By default the chart's version, after a "v".
  tag: ""
  # Such as sha256:1f2e...; it takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
# By default the namespace of the release.
namespace: ""
# So that BigFleet's own pods are not preempted.
priorityClassName: system-cluster-critical
# Creates the ResourceQuota without which GKE refuses pods of a system priority class.
priorityQuota: true

rbac:
  create: true
serviceAccount:
  create: true
  # By default bigfleet-unschedulable-pod-controller.
  name: ""
  annotations: {}

networkPolicy:
  enabled: true
  # The only namespace that may scrape metrics.
  monitoringNamespace: monitoring

# Needs the Prometheus Operator's CRDs.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The values from here on are common to BigFleet's charts. docs/reference/charts.md describes them, and lists further ones.
enabled: true
nameOverride: ""
fullnameOverride: ""
commonLabels: {}
commonAnnotations: {}
# Keeps the pods off the nodes that BigFleet manages, so that it never waits for itself.
avoidManagedNodes: false
# Lets the pods run on system nodes with the taint CriticalAddonsOnly.
tolerateCriticalAddons: true
podLabels: {}
podAnnotations: {}
podSecurityContext: {}
securityContext: {}
topologySpreadConstraints: []
extraVolumes: []
extraVolumeMounts: []
