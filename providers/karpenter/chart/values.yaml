image:
  # Required. No image is published: build one from the Dockerfile beside this chart.
  repository: ""
  # By default the chart's version, after a "v".
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The clusterID of this cluster's operator. Without it, the provider serves only further clusters.
clusterID: ""
# Without the provider, the chart installs only the ServiceAccount through which a provider elsewhere serves this cluster.
provider: {enabled: true}
# The chart creates the namespace NAMESPACE-clusters, in which each Secret adds a further cluster.
furtherClusters: true

# Instance types and prices in the format of `bigfleet savings --prices`, at most 1 MB. Set it with --set-file. On AWS it
# extends the built-in list of EC2, and its prices override Karpenter's.
prices: ""
# Karpenter's Service, whose metrics have its prices. It is named after Karpenter's Helm release.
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
  # The API groups of your node classes.
  apiGroups: [karpenter.k8s.aws, eks.amazonaws.com, karpenter.azure.com, karpenter.k8s.gcp, karpenter.kwok.sh]
  resources: [ec2nodeclasses, nodeclasses, aksnodeclasses, gcenodeclasses, kwoknodeclasses]

service: {type: ClusterIP, annotations: {}}
resources:
  requests: {cpu: 20m, memory: 128Mi}
  limits: {memory: 1Gi}
priorityClassName: system-cluster-critical
# Appended to the command line, where the last of a repeated flag wins.
extraArgs: []
podAnnotations: {}
nodeSelector: {}
tolerations: []
# Lets the pod run on system nodes with the taint CriticalAddonsOnly.
tolerateCriticalAddons: true
# Keeps the pod off the nodes that BigFleet or Karpenter manages, so that it never waits for itself.
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: bigfleet.lucy.sh/machine-id, operator: DoesNotExist}
            - {key: bigfleet.lucy.sh/machine-hash, operator: DoesNotExist}
            - {key: karpenter.sh/nodepool, operator: DoesNotExist}
