{{- if .Values.shard.enabled }}
{{- $service := .Values.shard.service }}
{{- $it := list $ "bigfleet-shard" }}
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
---
apiVersion: v1
kind: Service
metadata:
  {{- include "bigfleet.metadata" (list $ $name) | nindent 2 }}
  {{- if and (eq $name $pod) $service.annotations }}
  annotations: {{ toJson $service.annotations }}
  {{- end }}
spec:
  type: {{ ternary $service.type "ClusterIP" (eq $name $pod) }}
  # A shard without its provider is not ready, but must still tell operators and ctl why.
  publishNotReadyAddresses: true
  selector:
    {{- include "bigfleet.selector" $it | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: grpc, port: {{ $service.grpcPort }}}
{{- end }}
{{- end }}
