# A step of a workflow runs on a node that becomes removable. Its pod has restartPolicy Never and a controller that is
#   not a Job. As with workflow engines and CI runners, nothing recreates it.
# Suggested by: argoproj/argo-workflows#13152
# Right outcome: the step is left to finish, like the pod of a Job.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# flags: shard --reclaim-after=15s
# step: start
# step: apply one
# step: running 8
# step: apply two
# step: running 9
# step: kubectl delete deployment first
# step: until machines==1 70
# step: settle 6
# expect: running==2 evictions==0 killed==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: first
  labels: {stage: one}
spec:
  replicas: 7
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
  name: step
  labels: {stage: one}
  ownerReferences:
  - {apiVersion: ci.example/v1, kind: Workflow, name: nightly, uid: 00000000-0000-4000-8000-000000000001, controller: true}
spec:
  containers:
  - name: c
    image: app:1
    resources:
      requests: {cpu: '1'}
  restartPolicy: Never
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: anchor
  labels: {stage: two}
spec:
  replicas: 1
  selector:
    matchLabels: {app: anchor}
  template:
    metadata:
      labels: {app: anchor}
      annotations: {karpenter.sh/do-not-disrupt: 'true'}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
