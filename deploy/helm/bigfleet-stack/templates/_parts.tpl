{{/*
Helm cannot compute a subchart's values, so the subcharts render nothing by themselves. This chart derives their values
from its own, and renders their templates with those.
*/}}

{{/* Takes (list $ PARTS), and sets bigfleet, operator, dashboard and karpenterProvider in PARTS to each subchart's context. */}}
{{- define "bigfleet.stack.parts" -}}
{{- $root := index . 0 }}
{{- $parts := index . 1 }}
{{- $defaults := $root.Subcharts.bigfleet.Values }}
{{- $own := omit $root.Values "bigfleet" "operator" "dashboard" "karpenterProvider" "certs" "clusterID" }}
{{- range $name := list "bigfleet" "operator" "dashboard" "karpenterProvider" }}
  {{- $chart := get $root.Subcharts $name }}
  {{- $context := dict "Values" (omit $chart.Values "global" | deepCopy) "Chart" $chart.Chart "Files" $chart.Files "Release" $root.Release "Capabilities" $root.Capabilities }}
  {{- $_ := set $context "Path" (printf "%s/charts/%s/templates/" (dir $root.Template.BasePath) $name) }}
  {{- /* The values that all pods get. Those of the chart bigfleet get them as that chart's own. */}}
  {{- $_ := set $context "Stack" (eq $name "bigfleet" | ternary (pick $own "image") $own) }}
  {{- $_ := set $parts $name $context }}
{{- end }}

{{- $hub := mergeOverwrite $parts.bigfleet.Values (deepCopy $own) }}
{{- $_ := set $hub "global" (omit $root.Values.global "bigfleetStack") }}
{{- $provider := $parts.karpenterProvider.Values }}
{{- $_ := set $provider "enabled" ($provider.enabled | default false) }}
{{- if not (hasKey ($own.fakecloud | default dict) "enabled") }}
  {{- $_ := set $hub.fakecloud "enabled" (not (or $provider.enabled $hub.shard.provider.addr $hub.shard.provider.addrs $hub.shard.providers)) }}
{{- end }}

{{- /* The digest is that of another image. */}}
{{- $providerImage := pick $provider.image "digest" }}
{{- if and $hub.image.repository (not $provider.image.repository) }}
  {{- $_ := set $providerImage "repository" (print $hub.image.repository "-karpenter") }}
{{- end }}
{{- range $name, $suffix := dict "operator" "operator" "dashboard" "dashboard" "karpenterProvider" "karpenter" }}
  {{- $values := (get $parts $name).Values }}
  {{- $_ := set $values "global" $hub.global }}
  {{- /* A common value that is still the default follows this chart's. */}}
  {{- range list "namespace" "imagePullSecrets" "priorityClassName" "priorityQuota" "avoidManagedNodes" }}
    {{- if deepEqual (get $values .) (get $defaults .) }}{{ $_ := set $values . (get $hub .) }}{{ end }}
  {{- end }}
  {{- range $group := list "image" "rbac" "networkPolicy" "podMonitor" "prometheusRule" }}
    {{- range $key, $value := get $values $group | default dict }}
      {{- if deepEqual $value (get (get $defaults $group) $key) }}{{ $_ := set (get $values $group) $key (get (get $hub $group) $key) }}{{ end }}
    {{- end }}
  {{- end }}
  {{- range list "commonLabels" "commonAnnotations" }}
    {{- $_ := set $values . (merge (get $values . | default dict) (get $hub .)) }}
  {{- end }}
  {{- $_ := set $values.serviceAccount "annotations" (merge ($values.serviceAccount.annotations | default dict) $hub.serviceAccount.annotations) }}
  {{- range list "nameOverride" "fullnameOverride" }}
    {{- if and (get $hub .) (not (get $values .)) }}{{ $_ := set $values . (print (get $hub .) "-" $suffix) }}{{ end }}
  {{- end }}
  {{- $_ := set $values.tls "enabled" $hub.tls.enabled }}
{{- end }}

{{- $namespace := include "bigfleet.namespace" $parts.bigfleet }}
{{- $prefix := include "bigfleet.name" (list $parts.bigfleet "bigfleet") }}
{{- $shard := printf "%s-shard-0.%s.svc:%v" $prefix $namespace $hub.shard.service.grpcPort }}
{{- $operator := $parts.operator.Values }}
{{- $_ := set $operator "clusterID" ($operator.clusterID | default $root.Values.clusterID) }}
{{- if not $operator.shardAddress }}
  {{- $_ := set $operator "shardAddress" $shard }}
  {{- $_ := set $operator "shardID" (ternary (print $prefix "-shard-0") "" $hub.tls.enabled) }}
{{- end }}
{{- if $provider.enabled }}
  {{- $it := list $parts.karpenterProvider "bigfleet-karpenter" $provider }}
  {{- $id := include "bigfleet.name" $it }}
  {{- range $key, $value := $providerImage }}{{ $_ := set $provider.image $key $value }}{{ end }}
  {{- $_ := set $provider "clusterID" (ternary $operator.clusterID "" $operator.enabled) }}
  {{- $_ := set $provider "karpenter" ($operator.karpenter | default $provider.karpenter) }}
  {{- $_ := set $parts.operator "HasLocalProvider" true }}
  {{- $_ := set $hub.shard.provider "addr" (printf "%s.%s.svc:%s" $id $namespace (include "bigfleet.providerPort" $it)) }}
  {{- $_ := set $hub.shard.provider "id" (ternary $id "" $hub.tls.enabled) }}
  {{- $shards := include "bigfleet.selector" (list $parts.bigfleet "bigfleet-shard") | fromYaml }}
  {{- $_ := set $provider.networkPolicy "peers" (append $provider.networkPolicy.peers (dict "podSelector" (dict "matchLabels" $shards))) }}
{{- end }}
{{- with $hub.tls.certManager }}
  {{- if .enabled }}
    {{- $issuer := empty .issuerRef.name | ternary (dict "name" (print $prefix "-ca") "kind" "Issuer") .issuerRef }}
    {{- $_ := set $operator.tls "certManager" (dict "enabled" true "duration" .duration "issuerRef" $issuer) }}
  {{- end }}
{{- end }}
{{- if and $root.Values.certs.enabled $hub.tls.enabled (not $hub.tls.certManager.enabled) (not $hub.shard.certificateIssuerAddr) }}
  {{- $issuer := include "bigfleet.name" (list $parts.bigfleet "bigfleet-certs") }}
  {{- $_ := set $hub.shard "certificateIssuerAddr" (printf "%s.%s.svc:7782" $issuer $namespace) }}
{{- end }}
{{- with $hub.networkPolicy.shardPeers }}
  {{- $labels := include "bigfleet.selector" (list $parts.operator "bigfleet-operator") | fromYaml }}
  {{- $_ := set $hub.networkPolicy "shardPeers" (append . (dict "podSelector" (dict "matchLabels" $labels))) }}
{{- end }}

{{- $dashboard := $parts.dashboard.Values }}
{{- $_ := set $parts.bigfleet "ReadonlySecret" $dashboard.tls.secretName }}
{{- if not (or $dashboard.coordinatorAddr $dashboard.shardAddrs) }}
  {{- if $hub.coordinator.enabled }}
    {{- $_ := set $dashboard "coordinatorAddr" (printf "%s-coordinator.%s.svc:%v" $prefix $namespace $hub.coordinator.service.grpcPort) }}
  {{- else }}
    {{- $_ := set $dashboard "shardAddrs" (list $shard) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Renders templates of a subchart. Takes (list $ SUBCHART FILES). */}}
{{- define "bigfleet.stack.render" -}}
{{- $parts := dict }}
{{- include "bigfleet.stack.parts" (list (index . 0) $parts) }}
{{- if include "bigfleet.enabled" $parts.bigfleet }}
{{- $part := get $parts (index . 1) }}
{{- range index . 2 }}
---
{{ include (print $part.Path . ".yaml") $part }}
{{- end }}
{{- end }}
{{- end }}
