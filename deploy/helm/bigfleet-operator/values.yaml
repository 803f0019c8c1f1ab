# Start with these. docs/settings.md has an example.

# From `bigfleet certs join-token`. It gives the cluster its id, its shard and its certificate, and works once.
joinToken: ""
# Instead of joinToken: a Secret of your own with the key `token`. It may be deleted once the cluster has joined.
joinTokenSecretName: ""
# The cluster's id in the fleet, for life. Required without a join token.
clusterID: ""
# The cluster's shard, as host:port. Several addresses, separated by commas, are tried in turn. Required without a join
# token, and otherwise replaces the address in it.
shardAddress: ""
image:
  # Required. No image is published: `cargo xtask dist --push REGISTRY/bigfleet` builds and pushes one.
  repository: ""
  # By default the chart's version, after a "v".
  tag: ""
  # Such as sha256:1f2e...; it takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
# Keeps each new node for the pods that it was bought for, which lowers the bill and their wait. It lets the operator add
# tolerations to pods. "auto" is true, except in aggregate mode and if a role of your own lacks that. See docs/steering.md.
steering: auto
# What new machines boot with. See docs/joining.md.
bootstrap:
  # kubeadm, k3s, eks, cluster-api or karpenter: uses the shipped template. The first two mint tokens in that distribution's group.
  distribution: ""
  # Required for eks, with apiServerEndpoint. `aws eks describe-cluster` prints all three.
  eks:
    clusterName: ""
    serviceCIDR: ""
  # For kubeadm with a cloud controller: the kubelet's settings, by provider. See docs/joining.md.
  cloud: {}
  #   default: {external: true, providerIDCommand: 'echo hcloud://$(cloud-init query instance_id)'}
  # Mints tokens for a bootstrapTemplate of your own, and lets them request kubelet certificates.
  mintTokens: false
  # A minted token leaves a machine 1.5 to 2 times this long to join. For a single-use machine that includes its boot.
  ttl: 10m
  # By default the address in kube-public/cluster-info.
  apiServerEndpoint: ""
  # KEY=VALUE:EFFECT, with @LABEL=VALUE for some machines only.
  nodeTaints: []
  # The shard's providers whose machines can join; default is the unnamed one, and the only one if this is empty.
  providers: []
  # For some of them, another way to join: a distribution (kubeadm or k3s), eksHybrid or a template. See docs/rack.md.
  byProvider: {}
  # Any text, such as the name of the node image. With disruption.drift, a change replaces the existing nodes.
  revision: ""

# Most installations need none of the values below.

# With the distribution karpenter: Karpenter's Service, whose metrics have its prices. It is named after its Helm release.
karpenter: {namespace: kube-system, service: karpenter, port: 8080}
# Lets `kubectl bigfleet` ask about this cluster through a port-forward to the operator; 0 turns that off.
ctlPort: 7781
# Requires the certificate of shard/ID.
shardID: ""
# Takes demand from the pods directly, except in aggregate mode. With false, install the pod controller's chart too; see
# docs/reference/pod-controller.md.
podDemand: true
# The next five values apply with podDemand, and are the same as in the pod controller's chart.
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
# Sends the names of namespaces, workloads, pods and nodes to the shard, for `ctl` and the dashboard.
reportNames: true
# Serve these kinds of autoscaling.x-k8s.io. Their CustomResourceDefinitions are not part of this chart.
capacityBuffers: false
provisioningRequests: false

# Whether CapacityPools choose the machines: auto once the cluster has had one, required even before that, or "off". By
# default required with defaultPool.create=true or the distribution karpenter, and otherwise auto. See docs/pools.md.
pools: ""
# The pool of a new installation. An upgrade neither adds nor changes it, so use kubectl afterwards.
defaultPool:
  # auto: the operator creates it in a new cluster, however this chart is applied, unless the distribution is karpenter.
  # true: `helm install` creates it in any cluster without a pool, and Argo CD manages it like any other object.
  create: auto
  name: default
  # Its limits, unless `spec` has limits or replicas. A pool of an earlier installation does not get them.
  initialLimits: {nodes: "100", cpu: "1000"}
  spec:
    accelerators: OnRequest
    template:
      spec:
        requirements:
          - {key: kubernetes.io/arch, operator: In, values: [amd64]}
          - {key: karpenter.sh/capacity-type, operator: NotIn, values: [spot]}
          - {key: bigfleet.lucy.sh/instance-burstable, operator: NotIn, values: ["true"]}

tls:
  enabled: true
  # Has tls.crt, tls.key and ca.crt, for bigfleet://cluster/CLUSTER_ID.
  secretName: bigfleet-operator-tls
  # PEM, from `bigfleet certs add-cluster`. With these the chart creates that Secret.
  cert: ""
  key: ""
  ca: ""
  # Renews that certificate through the shard. Switch it off for one that another CA has issued.
  renew: true
  certManager:
    enabled: false
    issuerRef: {name: "", kind: ClusterIssuer}
    duration: 168h
# Replaces the distribution's template. It is stored in a ConfigMap, so it should hold no secret.
bootstrapTemplate: ""

# Which nodes are replaced, and how many at once; see docs/replacement.md. A change needs no restart.
disruption: {}
#   drift: true
#   expireAfter: 720h
#   budgets:
#     - {nodes: 0, reasons: [drifted, cheaper], schedule: "0 9 * * 1-5", duration: 8h, timeZone: Europe/Paris}

# After an uninstallation, a Job removes the operator's cordons and taints from the Nodes. auto leaves that hook out of
# `helm template`, whose output may be applied as it is; with Argo CD set true. It needs rbac.create.
cleanUp: auto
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
imagePullSecrets: []
# By default the namespace of the release.
namespace: ""
# So that BigFleet's own pods are not preempted.
priorityClassName: system-cluster-critical
# Creates the ResourceQuota without which GKE refuses pods of a system priority class.
priorityQuota: true

rbac:
  create: true
  # Lets the operator patch Deployments, for pods annotated bigfleet.lucy.sh/move-by: rollout.
  restartDeployments: false
  # With the distribution karpenter: the API groups and resources of your node classes, if they are not those of AWS, Azure,
  # GCP or kwok.
  apiGroups: []
  resources: []
serviceAccount:
  create: true
  # By default bigfleet-operator.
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
prometheusRule:
  enabled: false
  labels: {}
  # Where your copy of docs/runbooks.md is served.
  runbookURL: docs/runbooks.md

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
