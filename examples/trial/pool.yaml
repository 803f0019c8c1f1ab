# A second CapacityPool for `cargo xtask trial`: spot machines for at most $5 an hour, which are tried before the default pool's.
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  name: spot
spec:
  weight: 10
  limits: {dollarsPerHour: 5}
  template:
    spec:
      requirements:
        - {key: bigfleet.lucy.sh/instance-category, operator: In, values: [c, m, r]}
        - {key: bigfleet.lucy.sh/capacity-type, operator: In, values: [spot]}
