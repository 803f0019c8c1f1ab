image:
  # Required. No image is published: build one from the Dockerfile beside this chart.
  repository: ""
  # By default the chart's version, after a "v".
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Marks this installation's Machines; by default NAMESPACE.RELEASE. After a change it no longer sees them.
providerName: ""
# Restricts the provider and its role to one namespace of Cluster API objects.
watchNamespace: ""
# A Machine without a provider ID after this time is deleted, and counts as sold out. A node class can set its own.
provisioningTimeout: 5m
# How often MachineDeployments and templates are read.
reconcileInterval: 15s

tls:
  # Without it, anyone who can reach the provider can create and delete Machines.
  enabled: true
  # Has tls.crt, tls.key and ca.crt. By default RELEASE-tls, which bigfleet-stack issues for shard.provider.id=RELEASE.
  secretName: ""

rbac:
  create: true
  # The API groups of your infrastructure and bootstrap templates.
  apiGroups: [infrastructure.cluster.x-k8s.io, bootstrap.cluster.x-k8s.io]
  # Their kinds depend on your providers. To narrow this, list the templates and their clones, such as
  # [awsmachinetemplates, awsmachines, kubeadmconfigtemplates, kubeadmconfigs].
  resources: ["*"]

service: {type: ClusterIP, annotations: {}}
resources:
  requests: {cpu: 20m, memory: 64Mi}
  limits: {memory: 512Mi}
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
