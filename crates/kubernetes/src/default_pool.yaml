# The built-in default pool. The values of the chart bigfleet-operator repeat it.
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata: {name: default}
spec:
  accelerators: OnRequest
  limits: {nodes: "100", cpu: "1000"}
  template:
    spec:
      requirements:
        - {key: kubernetes.io/arch, operator: In, values: [amd64]}
        - {key: karpenter.sh/capacity-type, operator: NotIn, values: [spot]}
        - {key: bigfleet.lucy.sh/instance-burstable, operator: NotIn, values: ["true"]}
