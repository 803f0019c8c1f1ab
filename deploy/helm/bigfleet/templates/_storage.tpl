{{/* Not empty if shards and fakecloud have volume claims. Takes $. */}}
{{- define "bigfleet.hasClaims" -}}
{{- $storage := .Values.shard.storage }}
{{- $name := include "bigfleet.name" (list $ "bigfleet-shard") }}
{{- $namespace := include "bigfleet.namespace" . }}
{{- $installed := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- $had := not (empty ($installed.spec).volumeClaimTemplates) }}
{{- $has := ne (toString $storage.type) "emptyDir" }}
{{- if and (eq (toString $storage.type) "auto") (not $storage.storageClassName) (le (int .Values.shard.replicas) 1) }}
  {{- if $installed }}
    {{- $has = $had }}
  {{- else }}
    {{- /* Without a cluster, as in `helm template`, there is no list. */}}
    {{- with lookup "storage.k8s.io/v1" "StorageClass" "" "" }}
      {{- $has = false }}
      {{- range .items }}
        {{- $has = or $has (eq (dig "metadata" "annotations" "storageclass.kubernetes.io/is-default-class" "" .) "true") }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and $installed (ne $has $had) }}
{{- fail (printf "shard.storage differs from the installed shard's, and Kubernetes cannot change a StatefulSet's volume claims: run `kubectl -n %s delete statefulset -l 'app.kubernetes.io/component in (shard,fakecloud)'`, then upgrade again" $namespace) }}
{{- end }}
{{- if $has }}yes{{ end }}
{{- end }}

{{/* Takes (list $ NAME VALUES). */}}
{{- define "bigfleet.claim" -}}
{{- $storage := (index . 2).storage -}}
- metadata:
    name: data
  spec:
    accessModes: [ReadWriteOnce]
    {{- with $storage.storageClassName }}
    storageClassName: {{ quote . }}
    {{- end }}
    resources:
      requests:
        storage: {{ $storage.size }}
{{- end }}
