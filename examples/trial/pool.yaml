# A CapacityPool for `cargo xtask trial`: general-purpose machines on demand, for at most $5 an hour.
apiVersion: bigfleet.lucy.sh/v1alpha1
kind: CapacityPool
metadata:
  name: general
spec:
  limits: {dollarsPerHour: 5}
  template:
    spec:
      requirements:
        - {key: bigfleet.lucy.sh/instance-category, operator: In, values: [c, m, r]}
        - {key: bigfleet.lucy.sh/capacity-type, operator: In, values: [on-demand]}
