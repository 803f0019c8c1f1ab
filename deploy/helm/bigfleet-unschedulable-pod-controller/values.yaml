# Penalties by PriorityClass, such as {critical: {interruptionPenalty: "100", reclamationPenalty: "10"}}. A change needs
# no restart.
priorityClassDefaults: {}
# Pods of these namespaces get no machine.
excludeNamespaces: []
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
  # No image is published: build one and push it to your registry. See docs/install.md.
  repository: bigfleet
  # By default the chart's version, after a "v".
  tag: ""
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
  name: bigfleet-unschedulable-pod-controller

networkPolicy:
  enabled: true
  # The only namespace that may scrape metrics.
  monitoringNamespace: monitoring

# Needs the Prometheus Operator's CRDs.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}
