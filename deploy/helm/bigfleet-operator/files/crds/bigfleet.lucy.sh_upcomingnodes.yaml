---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: upcomingnodes.bigfleet.lucy.sh
spec:
  group: bigfleet.lucy.sh
  names:
    categories:
    - fleet
    kind: UpcomingNode
    listKind: UpcomingNodeList
    plural: upcomingnodes
    shortNames:
    - upn
    singular: upcomingnode
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.nodeRef.name
      name: Node
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.machineID
      name: Machine
      priority: 1
      type: string
    - jsonPath: .spec.labels.node\.kubernetes\.io/instance-type
      name: Type
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          A machine that is joining, bound to or leaving this cluster. The operator
          writes it, and deletes it when the machine has left.
        properties:
          spec:
            description: The node that the machine will register as.
            properties:
              labels:
                additionalProperties:
                  maxLength: 63
                  type: string
                description: Labels that the node registers with.
                maxProperties: 128
                type: object
              machineID:
                description: The machine's id in BigFleet.
                maxLength: 1024
                minLength: 1
                type: string
              resources:
                additionalProperties:
                  maxLength: 64
                  minimum: 0
                  pattern: >-
                    ^\+?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                  x-kubernetes-int-or-string: true
                description: The machine's allocatable resources, as quantities by resource name.
                maxProperties: 64
                type: object
              taints:
                description: Taints that the node registers with.
                items:
                  properties:
                    effect:
                      description: The taint's effect on pods that do not tolerate it.
                      enum:
                      - NoSchedule
                      - PreferNoSchedule
                      - NoExecute
                      type: string
                    key:
                      description: The taint's key.
                      maxLength: 317
                      minLength: 1
                      type: string
                    timeAdded:
                      description: When the taint was added.
                      format: date-time
                      type: string
                    value:
                      description: The taint's value.
                      maxLength: 63
                      type: string
                  required:
                  - effect
                  - key
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
            required:
            - resources
            type: object
          status:
            description: The machine's progress in joining or leaving the cluster.
            properties:
              lastError:
                description: The reason for the failure, while the phase is Failed.
                maxLength: 1024
                type: string
              nodeRef:
                description: The machine's Node, once it has registered.
                properties:
                  apiVersion:
                    type: string
                  fieldPath:
                    type: string
                  kind:
                    type: string
                  name:
                    type: string
                  namespace:
                    type: string
                  resourceVersion:
                    type: string
                  uid:
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              phase:
                description: The machine's lifecycle phase in this cluster.
                enum:
                - Provisioning
                - Launched
                - Registered
                - Ready
                - Draining
                - Drained
                - Failed
                type: string
              providerID:
                description: The provider's id for the host.
                type: string
              provisioningStartTime:
                description: When the shard first reported the machine to the operator.
                format: date-time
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
