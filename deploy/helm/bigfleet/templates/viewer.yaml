{{- if include "bigfleet.enabled" . }}
{{- /* Without TLS, a forwarded port would give every right. */}}
{{- if and .Values.shard.enabled .Values.tls.enabled (ne (toString (.Values.rbac).create) "false") }}
{{- $shard := include "bigfleet.name" (list $ "bigfleet-shard") }}
{{- $pods := list }}
{{- range until (int .Values.shard.replicas) }}
{{- $pods = append $pods (print $shard "-" .) }}
{{- if ($.Values.shard.standby).enabled }}
{{- $pods = append $pods (print $shard "-standby-" .) }}
{{- end }}
{{- end }}
# What `kubectl bigfleet` needs to read from the shards. Bind it to users or groups; see docs/security.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-viewer") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [services, pods]
    verbs: [get, list]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "bigfleet.readonlySecret" . | quote }}]
    verbs: [get]
  {{- with $pods }}
  # A port-forward over WebSockets begins with a GET.
  - apiGroups: [""]
    resources: [pods/portforward]
    resourceNames: {{ toJson . }}
    verbs: [get, create]
  {{- end }}
{{- end }}
{{- end }}
