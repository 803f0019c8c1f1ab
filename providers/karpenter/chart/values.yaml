# bigfleet-stack includes this chart as karpenterProvider. Install it by itself beside the separate charts.

image:
  # Required. No image is published: `cargo xtask dist --push REGISTRY/bigfleet --provider karpenter` builds and pushes one.
  repository: ""
  # By default the chart's version, after a "v".
  tag: ""
  # Such as sha256:1f2e...; it takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent

# The clusterID of this cluster's operator. The operators of all other clusters open tunnels to the provider.
clusterID: ""
# Instance types and prices in the format of `bigfleet savings --prices`, at most 1 MB. Set it with --set-file. On AWS it
# extends the built-in list of EC2, and its prices override Karpenter's.
prices: ""
# Karpenter's Service in this cluster, whose metrics have its prices. It is named after Karpenter's Helm release.
karpenter: {namespace: kube-system, service: karpenter, port: 8080}
# The most free slots of all NodePools together. Beyond it, only the cheapest types of each shape are offered.
maxSlots: 60000

tls:
  # Without it, anyone who can reach the provider can create and delete NodeClaims.
  enabled: true
  # Has tls.crt, tls.key and ca.crt. By default RELEASE-tls, which bigfleet-stack issues for shard.provider.id=RELEASE.
  secretName: ""

rbac:
  create: true
  # The API groups and resources of your node classes, if they are not those of AWS, Azure, GCP or kwok.
  apiGroups: []
  resources: []

service: {type: ClusterIP, port: 9000, annotations: {}}
metricsPort: 9090
resources:
  requests: {cpu: 20m, memory: 128Mi}
  limits: {memory: 1Gi}
# Appended to the command line, where the last of a repeated flag wins.
extraArgs: []
# So that BigFleet's own pods are not preempted.
priorityClassName: system-cluster-critical
# Creates the ResourceQuota without which GKE refuses pods of a system priority class.
priorityQuota: true
serviceAccount:
  create: true
  name: ""
  annotations: {}
networkPolicy:
  enabled: true
  # The only namespace that may scrape metrics.
  monitoringNamespace: monitoring
  # Who may reach the provider. By default anyone may, and TLS admits only shards.
  peers: []
# Needs the Prometheus Operator's CRDs.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The values from here on are common to BigFleet's charts. docs/reference/charts.md describes them, and lists further ones.
namespace: ""
imagePullSecrets: []
# Keeps the pod off the nodes that BigFleet manages, so that it never waits for itself.
avoidManagedNodes: true
# Lets the pod run on system nodes with the taint CriticalAddonsOnly.
tolerateCriticalAddons: true
podAnnotations: {}
nodeSelector: {}
tolerations: []
# Also off the nodes that Karpenter manages.
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions: [{key: karpenter.sh/nodepool, operator: DoesNotExist}]
