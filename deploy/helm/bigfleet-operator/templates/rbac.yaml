{{- if include "bigfleet.enabled" . }}
{{- $it := list $ "bigfleet-operator" }}
{{- $namespace := include "bigfleet.namespace" . }}
{{- if .Values.serviceAccount.create }}
{{- include "bigfleet.serviceAccount" $it }}
{{- end }}
{{- if .Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "bigfleet.clusterMetadata" $it | nindent 2 }}
rules:
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacityrequests]
    verbs: [get, list, watch]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacityrequests/status]
    verbs: [patch]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [upcomingnodes]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [upcomingnodes/status]
    verbs: [patch]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [availablecapacities]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacitypools]
    verbs: [list, watch]
  {{- if include "bigfleet.passesPool" . }}
  # The default pool of a new cluster.
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacitypools]
    verbs: [create]
  {{- end }}
  {{- if eq (include "bigfleet.renderedPool" .) "object" }}
  # Its initial limits.
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacitypools]
    resourceNames: [{{ quote .Values.defaultPool.name }}]
    verbs: [patch]
  {{- end }}
  {{- if eq (toString .Values.bootstrap.distribution) "karpenter" }}
  # The CapacityPools that follow NodePools.
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacitypools]
    verbs: [get, create, update, delete]
  # The prices of the NodePools' hosts.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [bigfleet-karpenter-provider]
    verbs: [list]
  {{- end }}
  - apiGroups: [bigfleet.lucy.sh]
    resources: [capacitypools/status]
    verbs: [patch]
  # Without this rule, BigFleet and Karpenter may both buy a machine for a pod.
  - apiGroups: [karpenter.sh]
    resources: [nodepools]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [nodes]
    # delete: the Node of a released machine.
    verbs: [get, list, watch, patch, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # Its UID tells the shard this cluster from another with the same id.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [kube-system]
    verbs: [list]
  # What decides where a pod fits and whether it may move. --rollup-mode=aggregate does without these four rules, except
  # that --daemonset-overhead=auto lists DaemonSets.
  - apiGroups: [""]
    resources: [namespaces, persistentvolumeclaims, persistentvolumes]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [daemonsets, replicasets, statefulsets]
    verbs: [list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [list, watch]
  # Without these two rules, attach limits are ignored and pods with DRA claims get no machine.
  - apiGroups: [storage.k8s.io]
    resources: [csinodes]
    verbs: [list, watch]
  - apiGroups: [resource.k8s.io]
    resources: [deviceclasses, devicetaintrules, resourceclaims, resourceclaimtemplates, resourceslices]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [limitranges]
    verbs: [list, watch]
  - apiGroups: [scheduling.k8s.io]
    resources: [podgroups]
    verbs: [list, watch]
  # Without this rule, every node that is removed waits for load balancers, even if the cluster has none.
  - apiGroups: [""]
    resources: [services]
    verbs: [list, watch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  {{- if or .Values.capacityBuffers .Values.provisioningRequests }}
  - apiGroups: [""]
    resources: [podtemplates]
    verbs: [list, watch]
  {{- end }}
  {{- if .Values.capacityBuffers }}
  - apiGroups: [""]
    resources: [resourcequotas]
    verbs: [list, watch]
  - apiGroups: [autoscaling.x-k8s.io]
    resources: [capacitybuffers]
    verbs: [list, watch]
  - apiGroups: [autoscaling.x-k8s.io]
    resources: [capacitybuffers/status]
    verbs: [patch]
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [list, watch]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [list, watch]
  {{- end }}
  {{- if .Values.provisioningRequests }}
  - apiGroups: [autoscaling.x-k8s.io]
    resources: [provisioningrequests]
    verbs: [list, watch]
  - apiGroups: [autoscaling.x-k8s.io]
    resources: [provisioningrequests/status]
    verbs: [patch]
  - apiGroups: [scheduling.k8s.io]
    resources: [priorityclasses]
    verbs: [list, watch]
  {{- end }}
  {{- if .Values.rbac.restartDeployments }}
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, patch]
  {{- end }}
  {{- if include "bigfleet.steers" . }}
  # An admission policy limits this to tolerations.
  - apiGroups: [""]
    resources: [pods]
    verbs: [patch]
  {{- end }}
  {{- if .Values.forceDeleteAtDeadline }}
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
  {{- end }}
  {{- if and (include "bigfleet.bootstrapTemplate" .) (not .Values.bootstrap.apiServerEndpoint) }}
  # Where machines reach the API server.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [cluster-info]
    verbs: [get]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    resourceNames: [kubernetes]
    verbs: [get]
  {{- end }}
{{- include "bigfleet.binding" (append $it "ClusterRole") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update, patch]
  # The state that survives a restart. It is created by server-side apply, so the name restricts `create` too.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [bigfleet-operator-state]
    verbs: [get, create, patch]
  {{- if include "bigfleet.joinSecret" . }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [bigfleet-operator-identity]
    verbs: [get, create, patch]
  {{- end }}
  {{- if or (include "bigfleet.renewsCertificate" .) (include "bigfleet.joinSecret" .) }}
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [bigfleet-operator-certificate]
    verbs: [get, create, patch]
  {{- end }}
{{- include "bigfleet.binding" (append $it "Role") }}
{{- with include "bigfleet.karpenterService" . | fromYaml }}
{{- include "bigfleet.karpenterRoles" (append $it .) }}
{{- end }}
{{- if include "bigfleet.tokenGroup" . }}
{{- $tokens := append $it (dict "name" (print (include "bigfleet.name" $it) "-tokens") "namespace" "kube-system") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "bigfleet.metadataWith" $tokens | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "bigfleet.metadataWith" $tokens | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "bigfleet.name" $it }}-tokens}
subjects:
  - {kind: ServiceAccount, name: {{ include "bigfleet.serviceAccountName" $it }}, namespace: {{ $namespace | quote }}}
{{- if eq (include "bigfleet.tokenGroup" .) "system:bootstrappers:bigfleet" }}
{{- range $name, $role := dict "request" "system:node-bootstrapper" "approve" "system:certificates.k8s.io:certificatesigningrequests:nodeclient" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- $prefix := include "bigfleet.name" $it | trimSuffix "-operator" }}
  {{- include "bigfleet.metadataWith" (append $it (dict "name" (printf "%s-%s-kubelet-certificates" $prefix $name) "namespace" "")) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects:
  - {apiGroup: rbac.authorization.k8s.io, kind: Group, name: {{ include "bigfleet.tokenGroup" $ | quote }}}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
