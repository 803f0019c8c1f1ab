apiVersion: v1
kind: Pod
metadata:
  name: bigfleet-hello
  namespace: default
spec:
  # httpd ignores SIGTERM when it is a container's first process.
  terminationGracePeriodSeconds: 1
  containers:
    - name: web
      image: busybox:1.37
      command: [sh, -c, 'echo "Hello from $(hostname)" >/tmp/index.html && exec httpd -f -p 8000 -h /tmp']
      readinessProbe:
        httpGet: {port: 8000}
        periodSeconds: 2
      resources:
        requests:
          cpu: "1"
