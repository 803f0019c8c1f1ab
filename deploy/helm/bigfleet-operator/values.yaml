# The cluster's id in the fleet, for life. Required.
clusterID: ""
# The cluster's shard, as host:port. Required.
shardAddress: ""
# Requires the certificate of shard/ID.
shardID: ""

tls:
  enabled: true
  # Has tls.crt, tls.key and ca.crt, for bigfleet://cluster/CLUSTER_ID.
  secretName: bigfleet-operator-tls
  certManager:
    enabled: false
    issuerRef: {name: "", kind: ClusterIssuer}
    duration: 168h

# What new machines boot with. See docs/joining.md.
bootstrap:
  # kubeadm or k3s: uses the shipped template, and mints tokens in that distribution's group.
  distribution: ""
  # Mints tokens for a bootstrapTemplate of your own, and lets them request kubelet certificates.
  mintTokens: false
  # A machine has at least this long to join.
  ttl: 10m
  # By default the address in kube-public/cluster-info.
  apiServerEndpoint: ""
  # KEY=VALUE:EFFECT, with @LABEL=VALUE for some machines only.
  nodeTaints: []
# Replaces the distribution's template. It is stored in a ConfigMap, so it should hold no secret.
bootstrapTemplate: ""

crds:
  # They stay when the release is uninstalled.
  install: true
# Deletes pods that outlive a drain, and grants the right to.
forceDeleteAtDeadline: false
# Further replicas stand by.
replicas: 1
metricsPort: 8770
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
  name: bigfleet-operator

networkPolicy:
  enabled: true
  # The only namespace that may scrape metrics.
  monitoringNamespace: monitoring

# Needs the Prometheus Operator's CRDs.
podMonitor:
  enabled: false
  interval: 30s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
  # Where your copy of docs/runbooks.md is served.
  runbookURL: docs/runbooks.md
