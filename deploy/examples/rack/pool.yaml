# Pods that fit this pool try it before the NodePools, because of its weight. See docs/rack.md.
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  name: rack
spec:
  weight: 100
  template:
    spec:
      requirements:
        - {key: bigfleet.lucy.sh/provider, operator: In, values: [rack]}
