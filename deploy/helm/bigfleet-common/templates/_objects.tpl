{{/* Whole objects that several charts have. _metadata.tpl explains the arguments. */}}

{{- define "bigfleet.serviceAccountName" -}}
{{ ((index . 0).Values.serviceAccount).name | default (include "bigfleet.name" .) }}
{{- end }}

{{- define "bigfleet.serviceAccount" -}}
{{- $more := dict "name" (include "bigfleet.serviceAccountName" .) "annotations" ((index . 0).Values.serviceAccount).annotations }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "bigfleet.metadataWith" (list (index . 0) (index . 1) $more) | nindent 2 }}
{{- end }}

{{/* Binds the role NAME to the program's service account. Takes (list $ NAME KIND), with Role or ClusterRole. */}}
{{- define "bigfleet.binding" -}}
{{- $kind := index . 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- include (ternary "bigfleet.metadata" "bigfleet.clusterMetadata" (eq $kind "Role")) . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ include "bigfleet.name" . }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "bigfleet.serviceAccountName" . }}, namespace: {{ include "bigfleet.namespace" (index . 0) | quote }}}
{{- end }}

{{- define "bigfleet.disruptionBudget" }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "bigfleet.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "bigfleet.selector" . | nindent 6 }}
{{- end }}

{{/* A NetworkPolicy that admits scrapers. The caller may append ingress rules. */}}
{{- define "bigfleet.networkPolicy" }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "bigfleet.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "bigfleet.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: metrics
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ (index . 0).Values.networkPolicy.monitoringNamespace | quote }}
{{- end }}

{{/* GKE admits pods of a system priority class outside kube-system only where a quota covers that class. */}}
{{- define "bigfleet.priorityQuota" -}}
{{- $root := index . 0 }}
{{- $class := $root.Values.priorityClassName | default "" }}
{{- if and (hasPrefix "system-" $class) (ne (toString $root.Values.priorityQuota) "false") (ne (include "bigfleet.namespace" $root) "kube-system") }}
---
apiVersion: v1
kind: ResourceQuota
metadata:
  {{- include "bigfleet.metadata" . | nindent 2 }}
spec:
  # It counts every pod of the class in the namespace, and is not meant to limit them.
  hard: {pods: "100000"}
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [{{ quote $class }}]}
{{- end }}
{{- end }}

{{- define "bigfleet.podMonitor" -}}
{{- $root := index . 0 }}
{{- if $root.Values.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "bigfleet.metadataWith" (list $root (index . 1) (pick $root.Values.podMonitor "labels")) | nindent 2 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "bigfleet.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ $root.Values.podMonitor.interval }}
      {{- if $root.Values.nameOverride }}
      # The alerts rely on this job label.
      relabelings: [{targetLabel: job, replacement: {{ index . 1 }}}]
      {{- end }}
{{- end }}
{{- end }}

{{/* The rules of files/alerts.yaml. */}}
{{- define "bigfleet.prometheusRule" -}}
{{- $root := index . 0 }}
{{- if $root.Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "bigfleet.metadataWith" (list $root (index . 1) (pick $root.Values.prometheusRule "labels")) | nindent 2 }}
spec:
  {{- $root.Files.Get "files/alerts.yaml" | replace "docs/runbooks.md" $root.Values.prometheusRule.runbookURL | nindent 2 }}
{{- end }}
{{- end }}

{{/* Takes $. */}}
{{- define "bigfleet.extraObjects" -}}
{{- range .Values.extraObjects }}
---
{{ toYaml . }}
{{- end }}
{{- end }}
