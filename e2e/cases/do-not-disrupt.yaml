# The first workload fills one machine and later ends, leaving it empty. On the second machine: three bare pods, two of
#   them with other autoscalers' protections. (No Job: kwok ends Job pods at once.)
# Suggested by: aws/karpenter-provider-aws#3594, kubernetes-sigs/karpenter#1167
# Right outcome: all three stay.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: running 11
# step: kubectl delete deployment first
# step: wait 150
# step: settle 40
# expect: running==3 pending==0 machines==1 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: first
  labels: {stage: one}
spec:
  replicas: 8
  selector:
    matchLabels: {app: first}
  template:
    metadata:
      labels: {app: first}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
---
apiVersion: v1
kind: Pod
metadata:
  name: bare
  labels: {stage: two}
spec:
  containers:
  - name: c
    image: app:1
    resources:
      requests: {cpu: '1'}
  restartPolicy: Never
---
apiVersion: v1
kind: Pod
metadata:
  name: karpenter
  labels: {stage: two}
  annotations: {karpenter.sh/do-not-disrupt: 'true'}
spec:
  containers:
  - name: c
    image: app:1
    resources:
      requests: {cpu: '1'}
  restartPolicy: Never
---
apiVersion: v1
kind: Pod
metadata:
  name: autoscaler
  labels: {stage: two}
  annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: 'false'}
spec:
  containers:
  - name: c
    image: app:1
    resources:
      requests: {cpu: '1'}
  restartPolicy: Never
