{{- if include "bigfleet.enabled" . }}
{{- if .Values.shard.enabled }}
{{- $values := .Values.shard }}
{{- $it := list $ "bigfleet-shard" $values }}
{{- $name := include "bigfleet.name" $it }}
{{- $paired := ($values.standby).enabled }}
{{ include "bigfleet.shardSet" (list $ "") }}
{{- if $paired }}
---
{{ include "bigfleet.shardSet" (list $ "-standby") }}
{{- end }}
{{- with $values.provider.addrs }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-shard-providers") | nindent 2 }}
data:
  {{- range $ordinal, $address := . }}
  {{ $name }}-{{ $ordinal }}.yaml: {{ dict "provider-addr" $address | toJson | quote }}
  {{- end }}
{{- end }}
{{- if $values.policy }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-shard-policy") | nindent 2 }}
data:
  policy.yaml: |
    {{- include "bigfleet.policy" . | nindent 4 }}
{{- end }}
{{- if and $paired (ne (toString (.Values.rbac).create) "false") }}
{{- $leases := list }}
{{- range until (int $values.replicas) }}
{{- $leases = concat $leases (list (printf "%s-%d-leader" $name .) (printf "%s-%d-state" $name .)) }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet") | nindent 2 }}
rules:
  # Kubernetes cannot restrict `create` by name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  {{- with $leases }}
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: {{ toJson . }}
    verbs: [get, update]
  {{- end }}
{{- include "bigfleet.binding" (list $ "bigfleet" "Role") }}
{{- if $values.standby.flowSchema }}
---
# Outside kube-system, Lease renewals would queue with all other workloads' requests, and an overload would stop the shard.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  {{- include "bigfleet.clusterMetadata" (list $ "bigfleet") | nindent 2 }}
spec:
  priorityLevelConfiguration: {name: leader-election}
  matchingPrecedence: 250
  distinguisherMethod: {type: ByUser}
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount: {name: {{ include "bigfleet.serviceAccountName" (list $ "bigfleet") }}, namespace: {{ include "bigfleet.namespace" $ | quote }}}
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          namespaces: [{{ include "bigfleet.namespace" $ | quote }}]
          verbs: [get, create, update]
{{- end }}
{{- end }}
{{- /* One budget covers both StatefulSets, so that a shard and its standby are never evicted together. */}}
{{- include "bigfleet.disruptionBudget" $it }}
{{- if .Values.networkPolicy.enabled }}
{{- include "bigfleet.networkPolicy" $it }}
    - ports:
        - port: grpc
      {{- with .Values.networkPolicy.shardPeers }}
      {{- $peers := concat . (include "bigfleet.localPeers" $ | fromJsonArray) }}
      {{- if $paired }}
      {{- $peers = append $peers (dict "podSelector" (dict "matchLabels" (include "bigfleet.selector" $it | fromYaml))) }}
      {{- end }}
      from: {{ toJson $peers }}
      {{- end }}
{{- end }}
{{- include "bigfleet.podMonitor" $it }}
{{- end }}
{{- end }}
