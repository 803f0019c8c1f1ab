{{- if include "bigfleet.enabled" . }}
{{- $shard := .Values.shard }}
{{- if $shard.enabled }}
  {{- if not (or $shard.provider.addr $shard.provider.addrs $shard.providers .Values.fakecloud.enabled) }}
    {{- fail "shard.provider.addr is empty: set it to your provider's host:port, or use the chart bigfleet-stack for a trial" }}
  {{- end }}
  {{- if and $shard.provider.addrs (ne (len $shard.provider.addrs) (int $shard.replicas)) }}
    {{- fail "shard.provider.addrs must have one address for each of shard.replicas" }}
  {{- end }}
  {{- if and (gt (int $shard.replicas) 1) (not .Values.coordinator.enabled) }}
    {{- fail "shard.replicas is above 1: set coordinator.enabled, because only the coordinator divides machines between shards" }}
  {{- end }}
  {{- if and .Values.tls.enabled (gt (int $shard.replicas) 1) $shard.tls.secretName (not $shard.tls.perOrdinal) }}
    {{- fail "shard.tls.secretName names one Secret, but a certificate holds one shard's id: set shard.tls.perOrdinal" }}
  {{- end }}
  {{- if and (gt (int $shard.replicas) 1) (eq (toString $shard.storage.type) "emptyDir") }}
    {{- fail "shard.storage.type is emptyDir, but several shards keep their domains on their volumes: set it to claim" }}
  {{- end }}
  {{- if and $shard.auditLog (not (hasPrefix (print $shard.dataDir "/") $shard.auditLog)) }}
    {{- fail "shard.auditLog must be a file in shard.dataDir, the only writable directory" }}
  {{- end }}
  {{- if and $shard.policy $shard.existingPolicyConfigMap }}
    {{- fail "shard.policy and shard.existingPolicyConfigMap are both set, but a shard reads one policy: remove one of them" }}
  {{- end }}
  {{- if and ($shard.standby).enabled (gt (len (include "bigfleet.name" (list $ "bigfleet-shard-standby"))) 52) }}
    {{- fail "the standby's StatefulSet would have a name of over 52 characters, and Kubernetes could not create its pods: shorten fullnameOverride or nameOverride to 38 characters" }}
  {{- end }}
  {{- if and $shard.provider.id (or $shard.provider.plaintext (not .Values.tls.enabled)) }}
    {{- fail "shard.provider.id needs TLS to the provider: set tls.enabled and unset shard.provider.plaintext" }}
  {{- end }}
{{- end }}
{{- if and .Values.coordinator.enabled (eq (mod (int .Values.coordinator.replicas) 2) 0) (gt (int .Values.coordinator.replicas) 0) }}
  {{- fail "coordinator.replicas is even, which survives no more failures than one replica less: use 1, 3, 5 or 7" }}
{{- end }}
{{- if and (not .Values.tls.enabled) (or .Values.tls.certManager.enabled .Values.tls.deniedIdentities .Values.tls.crl $shard.tls.secretName .Values.coordinator.tls.secretName) }}
  {{- fail "tls.enabled is false, but other TLS values are set: set tls.enabled, or remove them" }}
{{- end }}
{{- with $shard.policy }}
  {{- $entries := dict "fleet" .fleet "defaults" .defaults }}
  {{- range $name, $rules := .clusters }}{{ $_ := set $entries (print "clusters." $name) $rules }}{{ end }}
  {{- range $name, $rules := $entries }}
    {{- with $rules }}
      {{- $path := print "shard.policy." $name }}
      {{- include "bigfleet.checkQuantities" (list (print $path ".limits.resources") (.limits).resources) }}
      {{- include "bigfleet.checkQuantities" (list (print $path ".floor.resources") (.floor).resources) }}
      {{- include "bigfleet.checkPositiveDuration" (list (print $path ".preemption.per") (.preemption).per) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
