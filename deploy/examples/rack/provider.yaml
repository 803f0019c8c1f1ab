# Values of the chart bigfleet-baremetal for a rack of two hosts. See docs/rack.md.
inventory:
  hooks:
    power_on: {command: [sh, /etc/bigfleet/hook], timeout: 10m}
    boot: {command: [sh, /etc/bigfleet/hook]}
    release: {command: [sh, /etc/bigfleet/hook]}
  machines:
    - id: rack-1-a
      instance_type: r740
      zone: rack-1
      address: 10.0.1.10
      resources: {cpu: "64", memory: 512Gi}
      allocatable: {cpu: "62", memory: 500Gi}
    - id: rack-1-b
      instance_type: r740
      zone: rack-1
      address: 10.0.1.11
      resources: {cpu: "64", memory: 512Gi}
      allocatable: {cpu: "62", memory: 500Gi}
# It has IPMI_PASSWORD, SSH_KEY and SSH_KNOWN_HOSTS.
extraEnvFrom: [{secretRef: {name: rack-access}}]
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions: [{key: karpenter.sh/nodepool, operator: DoesNotExist}]
