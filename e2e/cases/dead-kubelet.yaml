# The kubelet of one of two full nodes dies; the provider still sees a running host.
# Suggested by: aws/karpenter-provider-aws#6090
# Right outcome: a replacement comes and stays; all 16 run.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 16
# step: settle 10
# step: kubectl annotate node NODE bigfleet-e2e/kubelet-off=yes kwok.x-k8s.io/node-
# step: kubectl patch node NODE --subresource=status -p '{"status":{"conditions":[{"type":"Ready","status":"False"}]}}'
# step: wait 50
# step: kubectl get pods -o wide
# step: wait 370
# step: settle 90
# expect: running==16 pending==0 machines<=3 evictions==0
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {stage: one}
spec:
  replicas: 16
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '1'}
      tolerations:
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
