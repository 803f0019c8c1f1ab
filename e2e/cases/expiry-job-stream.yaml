# Six protected jobs run at any time on two nodes, for about 30 s each. The nodes expire after a minute.
# Suggested by: aws/karpenter-provider-aws#6764
# Right outcome: no job is evicted. The old nodes stop taking new jobs, and go when their last job ends.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m"}
# flags: shard --reclaim-after=15s
# flags: operator --steering=true --replace-after=15s
# step: start
# step: apply pools
# step: wait 5
# step: apply one
# step: reach running>=6
# step: mark
# step: until old==0 330
# step: kubectl get nodes -o custom-columns=NAME:.metadata.name,TAINTS:.spec.taints[*].key
# expect: old==0 evictions==0 killed==0
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  name: default
  labels: {stage: pools}
spec:
  accelerators: OnRequest
  limits: {nodes: "100", cpu: "1000"}
  template:
    spec:
      expireAfter: 1m
      requirements:
      - {key: kubernetes.io/arch, operator: In, values: [amd64]}
      - {key: karpenter.sh/capacity-type, operator: NotIn, values: [spot]}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: import
  labels: {stage: one}
spec:
  parallelism: 3
  completions: 300
  template:
    metadata:
      labels: {app: import}
      annotations: {karpenter.sh/do-not-disrupt: 'true', kubelet.example/runs-for: 25s}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '2'}
      restartPolicy: Never
---
apiVersion: batch/v1
kind: Job
metadata:
  name: export
  labels: {stage: one}
spec:
  parallelism: 3
  completions: 300
  template:
    metadata:
      labels: {app: export}
      annotations: {karpenter.sh/do-not-disrupt: 'true', kubelet.example/runs-for: 35s}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '2'}
      restartPolicy: Never
