apiVersion: apps/v1
kind: Deployment
metadata: {name: hello, namespace: default}
spec:
  selector: {matchLabels: {app: hello}}
  template:
    metadata: {labels: {app: hello}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: hello
          image: busybox:1.37
          command: [sh, -c, 'echo "Hello from $(hostname)" && exec sleep inf']
          resources: {requests: {cpu: "1"}}
