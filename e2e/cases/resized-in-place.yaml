# Four pods start with 4 CPUs each on two machines and are then resized in place to 1 CPU. A replacement pod asks
#   for 4 again. (kwok reports no container resources, so the case writes the status that a kubelet would.)
# Suggested by: kubernetes-sigs/karpenter#829
# Right outcome: no machine is given up only to be fetched again: two evicted pods would not fit on the other machine.
# The fleet is on-demand slots in zone-a at $0.40 unless said.
# fleet: {"name": "m", "count": 12, "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"}}
# step: start
# step: apply one
# step: running 4
# step: settle 6
# step: kubectl patch pod app-0 --subresource=status --type=json -p '[{"op":"add","path":"/status/containerStatuses/0/resources","value":{"requests":{"cpu":"1"}}}]'
# step: kubectl patch pod app-1 --subresource=status --type=json -p '[{"op":"add","path":"/status/containerStatuses/0/resources","value":{"requests":{"cpu":"1"}}}]'
# step: kubectl patch pod app-2 --subresource=status --type=json -p '[{"op":"add","path":"/status/containerStatuses/0/resources","value":{"requests":{"cpu":"1"}}}]'
# step: kubectl patch pod app-3 --subresource=status --type=json -p '[{"op":"add","path":"/status/containerStatuses/0/resources","value":{"requests":{"cpu":"1"}}}]'
# step: kubectl patch pod app-0 --subresource=resize -p '{"spec":{"containers":[{"name":"c","resources":{"requests":{"cpu":"1"}}}]}}'
# step: kubectl patch pod app-1 --subresource=resize -p '{"spec":{"containers":[{"name":"c","resources":{"requests":{"cpu":"1"}}}]}}'
# step: kubectl patch pod app-2 --subresource=resize -p '{"spec":{"containers":[{"name":"c","resources":{"requests":{"cpu":"1"}}}]}}'
# step: kubectl patch pod app-3 --subresource=resize -p '{"spec":{"containers":[{"name":"c","resources":{"requests":{"cpu":"1"}}}]}}'
# step: wait 80
# step: settle 80
# expect: running==4 pending==0 joins==2
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: app
  labels: {stage: one}
spec:
  replicas: 4
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: app}
  template:
    metadata:
      labels: {app: app}
    spec:
      containers:
      - name: c
        image: app:1
        resources:
          requests: {cpu: '4'}
