{{- if include "bigfleet.enabled" . }}
{{- if .Values.shard.enabled }}
{{- $service := .Values.shard.service }}
{{- $it := list $ "bigfleet-shard" }}
{{- $paired := (.Values.shard.standby).enabled }}
apiVersion: v1
kind: Service
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-shard-headless") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "bigfleet.selector" $it | nindent 4 }}
  ports:
    - {name: grpc, port: {{ $service.grpcPort }}}
    - {name: metrics, port: {{ $service.metricsPort }}}
{{- /* A cluster must always reach the same shard, so no Service balances over several. bigfleet-shard is the first. */}}
{{- $pods := dict "bigfleet-shard" "bigfleet-shard-0" }}
{{- range until (int .Values.shard.replicas) }}
{{- $_ := set $pods (print "bigfleet-shard-" .) (print "bigfleet-shard-" .) }}
{{- end }}
{{- range $name, $pod := $pods }}
{{- $annotations := ternary ($service.annotations | default dict | deepCopy) dict (eq $name $pod) }}
{{- if $.Values.tls.enabled }}
{{- /* With the name, `kubectl bigfleet` needs no right to list Secrets. */}}
{{- $_ := set $annotations "bigfleet.lucy.sh/readonly-secret" (include "bigfleet.readonlySecret" $) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "bigfleet.metadataWith" (list $ $name (dict "annotations" $annotations)) | nindent 2 }}
spec:
  type: {{ ternary $service.type "ClusterIP" (eq $name $pod) }}
  {{- if $paired }}
  # Both pods are ready while they run. One that does not must get no connections.
  publishNotReadyAddresses: false
  {{- else }}
  # A shard without its provider is not ready, but must still tell operators and ctl why.
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    {{- include "bigfleet.selector" $it | nindent 4 }}
    {{- if $paired }}
    apps.kubernetes.io/pod-index: {{ trimPrefix "bigfleet-shard-" $pod | quote }}
    {{- else }}
    statefulset.kubernetes.io/pod-name: {{ include "bigfleet.name" (list $ $pod) }}
    {{- end }}
  ports:
    - {name: grpc, port: {{ $service.grpcPort }}}
{{- end }}
{{- end }}
{{- end }}
