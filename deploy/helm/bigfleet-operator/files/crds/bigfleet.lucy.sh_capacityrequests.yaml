---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: capacityrequests.bigfleet.lucy.sh
spec:
  group: bigfleet.lucy.sh
  names:
    categories:
    - fleet
    kind: CapacityRequest
    listKind: CapacityRequestList
    plural: capacityrequests
    shortNames:
    - cr
    - crs
    singular: capacityrequest
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.priority
      name: Priority
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.coLocation.topologyKey
      name: Domain
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          One pod's demand on the fleet. It counts for as long as the object exists;
          deleting it withdraws the demand.
        properties:
          spec:
            description: What one pod asks of the fleet.
            properties:
              coLocation:
                description: >-
                  Which pods must share one domain with this one. Absent means that it stands
                  alone.
                properties:
                  labelSelector:
                    description: Who belongs together.
                    properties:
                      matchExpressions:
                        description: Further conditions; all must hold.
                        items:
                          properties:
                            key:
                              description: The label's key.
                              maxLength: 317
                              minLength: 1
                              type: string
                            operator:
                              description: In, NotIn, Exists or DoesNotExist.
                              maxLength: 63
                              type: string
                            values:
                              description: "For In and NotIn: the values."
                              items:
                                maxLength: 63
                                type: string
                              maxItems: 256
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - key
                          - operator
                          type: object
                        maxItems: 128
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          maxLength: 63
                          type: string
                        description: Exact labels.
                        maxProperties: 128
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                  topologyKey:
                    description: The label whose value they share.
                    maxLength: 317
                    minLength: 1
                    type: string
                required:
                - topologyKey
                type: object
              interruptionPenalty:
                description: Dollars that one interruption of the workload costs. Absent means 0.
                maxLength: 64
                minimum: 0
                pattern: >-
                  ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              priority:
                default: 0
                description: The value of the pod's PriorityClass; higher goes first.
                format: int32
                type: integer
              reclamationPenalty:
                description: >-
                  Dollars that giving up this very machine costs, such as for warm caches. Absent
                  means 0.
                maxLength: 64
                minimum: 0
                pattern: >-
                  ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              requirements:
                description: Conditions on node labels; all must hold. None means any machine.
                items:
                  description: A condition on one node label.
                  properties:
                    key:
                      description: The label's key.
                      maxLength: 317
                      minLength: 1
                      type: string
                    operator:
                      description: How the label compares.
                      enum:
                      - In
                      - NotIn
                      - Exists
                      - DoesNotExist
                      type: string
                    values:
                      description: "For In and NotIn: the values."
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                  - key
                  - operator
                  type: object
                  x-kubernetes-validations:
                  - message: In and NotIn need at least one value; Exists and DoesNotExist take none
                    rule: "self.operator in ['In', 'NotIn'] ? has(self.values) && size(self.values) > 0 : !has(self.values) || size(self.values) == 0"
                maxItems: 128
                type: array
                x-kubernetes-list-type: atomic
              resources:
                additionalProperties:
                  maxLength: 64
                  minimum: 0
                  pattern: >-
                    ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                  x-kubernetes-int-or-string: true
                description: "What the pod requests, quantities by resource name, indivisible. Fractions are quoted: \"0.5\" or 500m."
                maxProperties: 64
                type: object
              topologySpread:
                description: >-
                  How pods of this shape are spread over domains. Only DoNotSchedule has an
                  effect.
                items:
                  description: How pods are spread over the domains of one label.
                  properties:
                    maxSkew:
                      description: By how many pods two domains may differ.
                      format: int32
                      minimum: 1
                      type: integer
                    topologyKey:
                      description: The label whose values are the domains.
                      maxLength: 317
                      minLength: 1
                      type: string
                    whenUnsatisfiable:
                      description: What to do when that cannot be kept.
                      enum:
                      - DoNotSchedule
                      - ScheduleAnyway
                      type: string
                  required:
                  - maxSkew
                  - topologyKey
                  - whenUnsatisfiable
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
            required:
            - resources
            type: object
          status:
            default:
              phase: Pending
            description: Whether the fleet has heard of the demand.
            properties:
              acknowledgedAt:
                description: When it was acknowledged.
                format: date-time
                type: string
              phase:
                description: >-
                  Pending until the demand is in the shard's table, then Acknowledged for good.
                  It does not say that a machine is on its way.
                enum:
                - Pending
                - Acknowledged
                type: string
            required:
            - phase
            type: object
        required:
        - spec
        type: object
    selectableFields:
    - jsonPath: .status.phase
    served: true
    storage: true
    subresources:
      status: {}
