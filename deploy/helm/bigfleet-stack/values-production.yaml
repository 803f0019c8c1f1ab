# For a fleet of up to about 50 clusters that must survive the loss of a node. It needs two nodes that no autoscaler removes,
# and a StorageClass. See "Production" in docs/install.md.
shard:
  standby: {enabled: true}
  storage: {type: claim, size: 4Gi}
  auditLog: /var/lib/bigfleet-shard/audit.log
  resources:
    requests: {cpu: 500m, memory: 512Mi}
operator:
  replicas: 2
  resources:
    requests: {cpu: 250m, memory: 256Mi}
karpenterProvider:
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  # It has no standby and no volume, so it moves to another node after 30 s instead of five minutes.
  tolerations:
    - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
    - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
