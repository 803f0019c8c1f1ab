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
          One pod's demand for capacity. The demand counts as long as the object exists;
          deleting the object withdraws it.
        properties:
          spec:
            description: The pod's resource requests and scheduling constraints.
            properties:
              coLocation:
                description: "Makes the pod part of a gang: a group of pods that must run in one topology domain."
                properties:
                  labelSelector:
                    description: Selects the pods of the gang.
                    properties:
                      matchExpressions:
                        description: Label requirements. A pod must meet all of them.
                        items:
                          properties:
                            key:
                              description: The label key.
                              maxLength: 317
                              minLength: 1
                              type: string
                            operator:
                              description: In, NotIn, Exists or DoesNotExist.
                              maxLength: 63
                              type: string
                            values:
                              description: The values for In and NotIn. Empty for the other operators.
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
                        description: Labels that a pod must have, with exactly these values.
                        maxProperties: 128
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                  topologyKey:
                    description: The node label that must have the same value on all of the gang's nodes.
                    maxLength: 317
                    minLength: 1
                    type: string
                required:
                - topologyKey
                type: object
              interruptionPenalty:
                description: The cost of one interruption of the workload, in dollars. Defaults to 0.
                maxLength: 64
                minimum: 0
                pattern: >-
                  ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              priority:
                default: 0
                description: The pod's priority. Higher priorities are served first.
                format: int32
                type: integer
              reclamationPenalty:
                description: >-
                  The cost of reclaiming the pod's machine, for example by losing warm caches, in
                  dollars. Defaults to 0.
                maxLength: 64
                minimum: 0
                pattern: >-
                  ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              requirements:
                description: >-
                  Requirements on node labels. A machine must meet all of them; without any,
                  every machine matches.
                items:
                  description: A requirement on one node label.
                  properties:
                    key:
                      description: The label key.
                      maxLength: 317
                      minLength: 1
                      type: string
                    operator:
                      description: In, NotIn, Exists or DoesNotExist.
                      enum:
                      - In
                      - NotIn
                      - Exists
                      - DoesNotExist
                      type: string
                    values:
                      description: The values for In and NotIn. Empty for the other operators.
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
                description: >-
                  The pod's resource requests, which must fit on one machine. Write a fraction as
                  "0.5" or 500m.
                maxProperties: 64
                type: object
              topologySpread:
                description: Topology spread constraints. Only DoNotSchedule has an effect.
                items:
                  description: Spreads pods over the topology domains of one node label.
                  properties:
                    maxSkew:
                      description: The largest allowed difference between the pod counts of two domains.
                      format: int32
                      minimum: 1
                      type: integer
                    topologyKey:
                      description: The node label whose values are the topology domains.
                      maxLength: 317
                      minLength: 1
                      type: string
                    whenUnsatisfiable:
                      description: DoNotSchedule enforces the constraint; ScheduleAnyway ignores it.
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
            description: Whether the shard has received the request.
            properties:
              acknowledgedAt:
                description: When the request was acknowledged.
                format: date-time
                type: string
              phase:
                description: >-
                  Pending until the shard has accepted the demand, then permanently Acknowledged.
                  Acknowledged does not mean that a machine is being provisioned.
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
