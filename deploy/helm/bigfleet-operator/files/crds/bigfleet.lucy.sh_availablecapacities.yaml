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
          What the fleet could provide for one profile that this cluster demands. A hint,
          never a reservation.
        properties:
          spec:
            description: What could come.
            properties:
              availability:
                description: "High: one is idle. Medium: one could be made. None: neither. Low is reserved."
                enum:
                - None
                - Low
                - Medium
                - High
                type: string
              availableCount:
                description: "How many machines match: idle ones, and ones that could be made."
                format: int32
                minimum: 0
                type: integer
              cost:
                description: Dollars for one machine and hour, of the cheapest that matches.
                maxLength: 64
                minimum: 0
                pattern: >-
                  ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                x-kubernetes-int-or-string: true
              requirements:
                description: The profile's conditions on node labels.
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
                description: What one machine offers, when all that match are alike; empty otherwise.
                maxProperties: 64
                type: object
            required:
            - availability
            - availableCount
            - cost
            - resources
            type: object
          status:
            description: Nothing in this version.
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
