# A minimal network add-on: it writes the CNI configuration. A host's pods get $RANGE.HOST.0/24, with no route to other hosts.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: network, namespace: kube-system}
spec:
  selector: {matchLabels: {app: network}}
  template:
    metadata: {labels: {app: network}}
    spec:
      hostNetwork: true
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      terminationGracePeriodSeconds: 1
      volumes: [{name: cni, hostPath: {path: /etc/cni/net.d}}]
      containers:
        - name: network
          image: busybox:1.37
          env: [{name: IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]
          volumeMounts: [{name: cni, mountPath: /cni}]
          command: [sh, -c]
          args:
            - |
              echo '{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true,
                "ipam": {"type": "host-local", "subnet": "$RANGE.'${IP##*.}'.0/24"}}]}' >/cni/new
              mv /cni/new /cni/10-pods.conflist
              exec sleep inf
