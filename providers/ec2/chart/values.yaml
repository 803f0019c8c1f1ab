image:
  # Required. No image is published: build one from the Dockerfile beside this chart.
  repository: ""
  # By default the chart's version, after a "v".
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Required. Marks this installation's instances, so no other installation in the account may have it. After a change
# the provider no longer sees them.
providerName: ""
# Required.
region: ""
# Required. docs/eks.md describes their keys.
nodeClasses: []
# The name or URL of this installation's SQS queue. Spot instances need it.
interruptionQueue: ""
# Dollars an hour by instance type. They override the built-in prices, which are those of us-east-1.
onDemandPrices: {}
# A Secret with kubeconfigs of other clusters. A node class names one as /clusters/KEY.
kubeconfigSecret: ""
# How often launch templates, subnets and instances are read.
reconcileInterval: 1m

serviceAccount:
  # For IAM roles for service accounts: eks.amazonaws.com/role-arn. EKS Pod Identity needs none.
  annotations: {}
# For the SDK's other settings, such as AWS_ENDPOINT_URL.
extraEnv: []

tls:
  # Without it, anyone who can reach the provider can launch and terminate instances.
  enabled: true
  # Has tls.crt, tls.key and ca.crt. By default RELEASE-tls, which bigfleet-stack issues for shard.provider.id=RELEASE.
  secretName: ""

rbac:
  create: true

service: {type: ClusterIP, annotations: {}}
resources:
  requests: {cpu: 50m, memory: 128Mi}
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
