{{- $parts := dict }}
{{- include "bigfleet.stack.parts" (list $ $parts) }}
{{- if include "bigfleet.enabled" $parts.bigfleet }}
{{- $hub := $parts.bigfleet.Values }}
{{- $_ := include "bigfleet.image" $parts.bigfleet }}
{{- if and $parts.operator.Values.enabled (not $hub.shard.dryRun) (not $hub.fakecloud.enabled) (not (include "bigfleet.bootstrapTemplate" $parts.operator)) }}
  {{- fail "shard.dryRun is false, but machines that are bought could not join this cluster: set operator.bootstrap.distribution to kubeadm, k3s, eks, cluster-api or karpenter, or set operator.bootstrapTemplate" }}
{{- end }}
{{- if and $parts.karpenterProvider.Values.enabled (or .Values.shard.provider.addr .Values.shard.provider.addrs) }}
  {{- fail "karpenterProvider.enabled and shard.provider.addr are both set: remove one of them, or name the other provider under shard.providers" }}
{{- end }}
{{- range $name := list "operator" "dashboard" }}
  {{- if and $hub.tls.enabled (not (get $.Values $name).tls.enabled) }}
    {{- fail (printf "%s.tls.enabled is false, but the shard requires TLS: remove it, or set tls.enabled=false for all programs" $name) }}
  {{- end }}
  {{- if and $.Values.certs.enabled (ne (include "bigfleet.namespace" (get $parts $name)) (include "bigfleet.namespace" $parts.bigfleet)) }}
    {{- fail (printf "%s.namespace differs from the shard's, where the certificates are: remove it, or set namespace for all programs" $name) }}
  {{- end }}
{{- end }}
{{- end }}
