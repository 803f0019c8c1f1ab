# A commitment that the clusters of `bigfleet savings --policy-file` share.
format: bigfleet.policy/v1
commitments:
  - name: m6i
    requirements: [{key: bigfleet.lucy.sh/instance-family, operator: In, values: [m6i]}]
    covers: {cpu: 32}
    dollarsPerHour: 1.1
