# A trial on any cluster with a default StorageClass: a simulated provider, one coordinator replica, and no TLS.
tls:
  enabled: false
fakecloud:
  enabled: true
coordinator:
  replicas: 1
  storage: {size: 1Gi}
shard:
  resources:
    requests: {cpu: 100m, memory: 128Mi}
