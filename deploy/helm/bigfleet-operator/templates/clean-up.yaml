{{- /*
The operator cannot tell an uninstallation from a restart, and may be down, so a hook removes its marks from the Nodes.
It runs after the release's objects are deleted, and therefore brings its own service account.
*/}}
{{- $mode := toString .Values.cleanUp }}
{{- $isWanted := or (eq $mode "true") (and (ne $mode "false") (lookup "v1" "Namespace" "" "default")) }}
{{- if and (include "bigfleet.enabled" .) $isWanted .Values.rbac.create }}
{{- $it := list $ "bigfleet-operator-clean-up" }}
{{- $name := include "bigfleet.name" $it }}
{{- $namespace := include "bigfleet.namespace" . }}
{{- $hook := dict "helm.sh/hook" "post-delete" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $first := dict "annotations" (merge (dict "helm.sh/hook-weight" "-1") $hook) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "bigfleet.metadataWith" (append $it $first) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "bigfleet.metadataWith" (append $it (merge (dict "namespace" "") $first)) | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, patch]
  - apiGroups: [bigfleet.lucy.sh]
    resources: [upcomingnodes]
    verbs: [list]
  - apiGroups: [karpenter.sh]
    resources: [nodepools]
    verbs: [list]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [bigfleet-operator]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "bigfleet.metadataWith" (append $it (merge (dict "namespace" "") $first)) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $namespace }}}
---
{{- /* The quota for the priority class, and whatever further containers and variables refer to, may be gone. */}}
{{- $pod := omit (include "bigfleet.pod" (append $it .Values) | fromYaml) "priorityClassName" "initContainers" "topologySpreadConstraints" }}
{{- $container := omit (include "bigfleet.container" (append $it .Values) | fromYaml) "envFrom" "startupProbe" "livenessProbe" "readinessProbe" }}
{{- $literal := list }}
{{- range $container.env }}{{ if .value }}{{ $literal = append $literal . }}{{ end }}{{ end }}
{{- $args := list "clean-up" (print "--namespace=" $namespace) }}
{{- /* Helm waits five minutes for a hook. */}}
{{- if include "bigfleet.steers" . }}{{ $args = append $args "--wait=3m" }}{{ end }}
{{- $_ := set $container "env" $literal }}
{{- $_ := set $container "args" $args }}
{{- /* Every node may have one of the marks that it removes. */}}
{{- range list "node.kubernetes.io/unschedulable" "bigfleet.lucy.sh/planned-pods" "bigfleet.lucy.sh/shutting-down" }}
  {{- $_ := set $pod "tolerations" (append ($pod.tolerations | default list) (dict "key" . "operator" "Exists")) }}
{{- end }}
{{- /* Helm then prints the warning about NodePools that are still taken over. */}}
{{- if eq (toString .Values.bootstrap.distribution) "karpenter" }}
  {{- $_ := set $hook "helm.sh/hook-output-log-policy" "hook-succeeded,hook-failed" }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "bigfleet.metadataWith" (append $it (dict "annotations" $hook)) | nindent 2 }}
spec:
  backoffLimit: 1
  template:
    metadata:
      {{- /* A sidecar would keep the Job from finishing. */}}
      {{- include "bigfleet.podMetadata" (concat $it (list .Values (dict "sidecar.istio.io/inject" "false"))) | nindent 6 }}
    spec:
      {{- toYaml $pod | nindent 6 }}
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      containers:
        - {{ toJson $container }}
{{- end }}
