---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: capacitypools.bigfleet.lucy.sh
spec:
  group: bigfleet.lucy.sh
  names:
    kind: CapacityPool
    listKind: CapacityPoolList
    plural: capacitypools
    shortNames:
    - cpool
    singular: capacitypool
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.nodes
      name: Nodes
      type: integer
    - jsonPath: .status.limits
      name: Limits
      type: string
    - jsonPath: .status.dollarsPerHour
      name: Cost/h
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Problem
      type: string
    - jsonPath: .spec.weight
      name: Weight
      priority: 1
      type: integer
    - jsonPath: .status.driftedNodes
      name: Drifted
      priority: 1
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A set of machines that the cluster may use.
        properties:
          spec:
            description: Which machines the cluster may use, and how they appear as Nodes.
            properties:
              accelerators:
                description: >-
                  With OnRequest, only pods that ask for an accelerator get a machine with one.
                  With LastResort, other pods get one, or a metal type, if nothing else fits.
                enum:
                - Always
                - OnRequest
                - LastResort
                type: string
              disruption:
                description: >-
                  When its nodes are removed. Unset fields are taken from the operator's
                  disruption file.
                properties:
                  budgets:
                    description: The strictest applies.
                    items:
                      description: How many of the pool's nodes may be emptied at once.
                      properties:
                        duration:
                          description: How long it then applies.
                          maxLength: 32
                          pattern: ^(([0-9]+(s|m|h))+)$
                          type: string
                        nodes:
                          anyOf:
                          - type: integer
                          - type: string
                          default: 10%
                          description: A number or a percentage.
                          minimum: 0
                          pattern: ^((100|[0-9]{1,2})%|[0-9]{1,9})$
                          x-kubernetes-int-or-string: true
                        reasons:
                          description: Defaults to Underutilized, Empty and Drifted.
                          items:
                            description: A reason.
                            enum:
                            - Underutilized
                            - Empty
                            - Drifted
                            - Expired
                            - Unhealthy
                            - Requested
                            - Cheaper
                            - Underused
                            type: string
                          maxItems: 8
                          type: array
                        schedule:
                          description: When the budget begins to apply, in cron's syntax.
                          maxLength: 200
                          pattern: ^(@[a-z]+|\S+(\s+\S+){4})$
                          type: string
                        timeZone:
                          description: An IANA name. Defaults to UTC.
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: schedule and duration must be set together
                        rule: has(self.schedule) == has(self.duration)
                    maxItems: 50
                    type: array
                  consolidateAfter:
                    description: >-
                      How long a node's pods must be unchanged first. Replaces the shard's
                      --reclaim-after.
                    maxLength: 32
                    pattern: ^(([0-9]+(s|m|h))+|Never)$
                    type: string
                  consolidationPolicy:
                    description: Which nodes may go for their cost.
                    enum:
                    - WhenEmpty
                    - WhenEmptyOrUnderutilized
                    - Balanced
                    type: string
                  deregistrationDelay:
                    description: How long an emptied node waits to leave its load balancers.
                    maxLength: 32
                    pattern: ^(([0-9]+(s|m|h))+)$
                    type: string
                  drift:
                    description: Whether nodes that no longer match the pool or the bootstrap data are replaced.
                    type: boolean
                  evictionCost:
                    description: The dollars that a move must save for each pod that it evicts.
                    minimum: 0
                    type: number
                  ignorePreferences:
                    description: Whether pods' soft constraints are ignored.
                    type: boolean
                  interruption:
                    description: Whether a spot node is drained when its interruption is announced.
                    type: boolean
                  removeReservedFirst:
                    description: Whether a due node of a full reservation is removed before it is replaced.
                    type: boolean
                  unhealthy:
                    description: The conditions for which a node is replaced.
                    items:
                      description: A Node condition.
                      properties:
                        after:
                          description: How long it must have lasted.
                          maxLength: 32
                          pattern: ^(([0-9]+(s|m|h))+)$
                          type: string
                        condition:
                          description: Its type.
                          type: string
                        status:
                          description: Defaults to True.
                          enum:
                          - "True"
                          - "False"
                          - Unknown
                          type: string
                      required:
                      - condition
                      - after
                      type: object
                    maxItems: 50
                    type: array
                type: object
              limits:
                additionalProperties:
                  anyOf:
                  - type: integer
                  - type: string
                  description: A quantity.
                  minimum: 0
                  pattern: ^[0-9]+(\.[0-9]+)?([KMGTPE]i|[mkMGTPE]|[eE][0-9]+)?$
                  x-kubernetes-int-or-string: true
                description: "No purchase takes the pool above these: nodes, dollarsPerHour, or any resource."
                maxProperties: 32
                type: object
                x-kubernetes-validations:
                - message: >-
                    a limit must be cpu, memory, nodes, dollarsPerHour, or a device with its
                    domain, such as nvidia.com/gpu
                  rule: >-
                    self.all(key, key in ['cpu', 'memory', 'nodes', 'dollarsPerHour', 'pods',
                    'ephemeral-storage'] || key.startsWith('hugepages-') || key.contains('/'))
              minNodes:
                description: The number of nodes that the pool keeps without pods.
                maximum: 100000
                minimum: 0
                type: integer
              replicas:
                description: A fixed number of nodes. Pods then add none.
                maximum: 100000
                minimum: 0
                type: integer
              template:
                description: Its nodes.
                properties:
                  metadata:
                    description: What its nodes get.
                    properties:
                      annotations:
                        additionalProperties:
                          type: string
                        description: The annotations of its nodes.
                        maxProperties: 100
                        type: object
                      labels:
                        additionalProperties:
                          description: A value.
                          maxLength: 63
                          pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                          type: string
                        description: The labels of its nodes.
                        maxProperties: 100
                        type: object
                        x-kubernetes-validations:
                        - message: the labels that name a pool or a host are reserved
                          rule: >-
                            self.all(key, !(key in ['bigfleet.lucy.sh/pool', 'karpenter.sh/nodepool',
                            'kubernetes.io/hostname']))
                    type: object
                  spec:
                    description: Its machines, and how long they live.
                    properties:
                      expireAfter:
                        description: The age at which a node is replaced, such as 720h.
                        maxLength: 32
                        pattern: ^(([0-9]+(s|m|h))+|Never)$
                        type: string
                      requirements:
                        description: A machine must meet all of them.
                        items:
                          description: A condition on a label.
                          properties:
                            key:
                              description: >-
                                A label of machines. For one that no machine has, the pool gives its nodes a
                                value.
                              maxLength: 317
                              pattern: >-
                                ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$
                              type: string
                              x-kubernetes-validations:
                              - message: this label is reserved; remove the requirement
                                rule: "!(self in ['bigfleet.lucy.sh/pool', 'karpenter.sh/nodepool', 'kubernetes.io/hostname'])"
                            minValues:
                              description: A pod uses the pool only if the machines that hold it have this many values.
                              maximum: 50
                              minimum: 1
                              type: integer
                            operator:
                              description: How the label is tested.
                              enum:
                              - In
                              - NotIn
                              - Exists
                              - DoesNotExist
                              - Gt
                              - Lt
                              - Gte
                              - Lte
                              type: string
                            values:
                              description: The values, or one whole number to compare with.
                              items:
                                description: A value.
                                maxLength: 63
                                pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                                type: string
                              maxItems: 256
                              type: array
                          required:
                          - key
                          - operator
                          type: object
                          x-kubernetes-validations:
                          - message: In needs at least one value
                            rule: self.operator != 'In' || (has(self.values) && size(self.values) > 0)
                          - message: Gt, Lt, Gte and Lte need one whole number in values
                            rule: "!(self.operator in ['Gt', 'Lt', 'Gte', 'Lte']) || (has(self.values) && size(self.values) == 1 && self.values[0].matches('^[0-9]{1,9}$'))"
                          - message: values has fewer entries than minValues
                            rule: >-
                              self.operator != 'In' || !has(self.minValues) || !has(self.values) ||
                              size(self.values) >= self.minValues
                        maxItems: 100
                        type: array
                      startupTaints:
                        description: Taints that an agent removes from a new node. Pods need not tolerate them.
                        items:
                          description: A taint.
                          properties:
                            effect:
                              description: Its effect.
                              enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                              type: string
                            key:
                              description: Its key.
                              maxLength: 317
                              pattern: >-
                                ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$
                              type: string
                            value:
                              description: Its value.
                              maxLength: 63
                              pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                              type: string
                          required:
                          - key
                          - effect
                          type: object
                        maxItems: 50
                        type: array
                      taints:
                        description: The taints of its nodes. Only pods that tolerate them use the pool.
                        items:
                          description: A taint.
                          properties:
                            effect:
                              description: Its effect.
                              enum:
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                              type: string
                            key:
                              description: Its key.
                              maxLength: 317
                              pattern: >-
                                ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$
                              type: string
                            value:
                              description: Its value.
                              maxLength: 63
                              pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                              type: string
                          required:
                          - key
                          - effect
                          type: object
                        maxItems: 50
                        type: array
                      terminationGracePeriod:
                        description: How long protections may keep a node that is due for replacement.
                        maxLength: 32
                        pattern: ^(([0-9]+(s|m|h))+)$
                        type: string
                    type: object
                type: object
              weight:
                description: A pod uses the pool with the highest weight that can serve it.
                maximum: 100
                minimum: 1
                type: integer
            type: object
            x-kubernetes-validations:
            - message: replicas cannot be combined with weight or minNodes
              rule: "!has(self.replicas) || !(has(self.weight) || has(self.minNodes))"
          status:
            description: Written by the operator.
            properties:
              conditions:
                description: Ready, LimitsApply, HasMinimum and Held.
                items:
                  description: A condition.
                  properties:
                    lastTransitionTime:
                      type: string
                    message:
                      type: string
                    reason:
                      type: string
                    status:
                      type: string
                    type:
                      type: string
                  type: object
                maxItems: 8
                type: array
              dollarsPerHour:
                description: Their total price.
                type: string
              driftedNodes:
                description: Those that no longer match the pool.
                type: integer
              limits:
                description: The use of each limit.
                type: string
              nodes:
                description: The nodes that have joined.
                type: integer
              observedGeneration:
                description: The generation that this status describes.
                type: integer
              resources:
                additionalProperties:
                  type: string
                description: Their total resources.
                type: object
            type: object
        type: object
        x-kubernetes-validations:
        - message: the name is a label value, so it may have at most 63 characters
          rule: size(self.metadata.name) <= 63
    served: true
    storage: true
    subresources:
      status: {}
