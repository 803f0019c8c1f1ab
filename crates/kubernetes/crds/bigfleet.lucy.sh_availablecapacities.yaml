---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: availablecapacities.bigfleet.lucy.sh
spec:
  group: bigfleet.lucy.sh
  names:
    categories:
    - fleet
    kind: AvailableCapacity
    listKind: AvailableCapacityList
    plural: availablecapacities
    shortNames:
    - avc
    singular: availablecapacity
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.availability
      name: Availability
      type: string
    - jsonPath: .spec.availableCount
      name: Available
      type: integer
    - jsonPath: .spec.cost
      name: Cost
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      priority: 1
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          An estimate of the machines that the fleet can provide for one profile that
          this cluster requests. It reserves nothing.
        properties:
          spec:
            description: The profile, and the capacity that is available for it.
            properties:
              availability:
                description: "High: a matching machine is idle. Medium: one can be created. None: neither. Low is reserved."
                enum:
                - None
                - Low
                - Medium
                - High
                type: string
              availableCount:
                description: The number of matching machines that are idle or can be created.
                format: int32
                minimum: 0
                type: integer
              cost:
                description: The price of the cheapest matching machine, in dollars per hour.
                maxLength: 64
                minimum: 0
                pattern: >-
                  ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              requirements:
                description: The profile's requirements on node labels.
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
                  The resources of one machine, if all matching machines have the same; otherwise
                  empty.
                maxProperties: 64
                type: object
            required:
            - availability
            - availableCount
            - cost
            - resources
            type: object
          status:
            description: Empty in this API version.
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
