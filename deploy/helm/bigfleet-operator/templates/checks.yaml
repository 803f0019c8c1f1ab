{{- if include "bigfleet.enabled" . }}
{{- if include "bigfleet.joinSecret" . }}
  {{- if and .Values.joinToken .Values.joinTokenSecretName }}
    {{- fail "joinToken and joinTokenSecretName are both set: remove one of them" }}
  {{- end }}
  {{- if or (not .Values.tls.enabled) .Values.tls.key .Values.tls.certManager.enabled }}
    {{- fail "a join token brings its own certificate: remove the values under tls" }}
  {{- end }}
{{- else }}
  {{- $_ := required "clusterID is empty: set joinToken, or set clusterID to this cluster's id in the fleet" .Values.clusterID }}
  {{- $_ := required "shardAddress is empty: set it to the host:port of this cluster's shard" .Values.shardAddress }}
{{- end }}
{{- if and .Values.tls.enabled (not (regexMatch "^([a-z0-9]([a-z0-9.-]*[a-z0-9])?)?$" .Values.clusterID)) }}
  {{- fail "clusterID cannot be put in a certificate: use lower-case letters and digits, with . and - between them" }}
{{- end }}
{{- if and (not .Values.tls.enabled) (or .Values.shardID .Values.tls.certManager.enabled) }}
  {{- fail "tls.enabled is false, but shardID or tls.certManager.enabled is set: set tls.enabled, or remove them" }}
{{- end }}
{{- if and .Values.tls.certManager.enabled (not .Values.tls.certManager.issuerRef.name) }}
  {{- fail "tls.certManager.issuerRef.name is empty: name an issuer whose CA the shard trusts" }}
{{- end }}
{{- if and .Values.bootstrap.mintTokens (not (include "bigfleet.bootstrapTemplate" .)) }}
  {{- fail "bootstrap.mintTokens is set, but nothing would use the tokens: set bootstrapTemplate or bootstrap.distribution" }}
{{- end }}
{{- if and .Values.bootstrap.mintTokens (eq (toString .Values.bootstrap.distribution) "eks") }}
  {{- fail "bootstrap.mintTokens is set, but EKS nodes join with their IAM role: unset it" }}
{{- end }}
{{- if and .Values.bootstrap.mintTokens (eq (toString .Values.bootstrap.distribution) "cluster-api") }}
  {{- fail "bootstrap.mintTokens is set, but Cluster API mints its own tokens: unset it" }}
{{- end }}
{{- if and .Values.bootstrap.mintTokens (eq (toString .Values.bootstrap.distribution) "karpenter") }}
  {{- fail "bootstrap.mintTokens is set, but Karpenter joins its nodes itself: unset it" }}
{{- end }}
{{- range $provider, $_ := .Values.bootstrap.cloud }}
  {{- if or $.Values.bootstrapTemplate (ne (toString $.Values.bootstrap.distribution) "kubeadm") }}
    {{- fail "bootstrap.cloud is set, but only the shipped kubeadm template uses it: remove it, and set the kubelet's flags in bootstrapTemplate" }}
  {{- end }}
  {{- if not (has $provider ($.Values.bootstrap.providers | default (list "default"))) }}
    {{- fail (printf "bootstrap.cloud names %s, which is not in bootstrap.providers: add it there, or write default for the unnamed provider" $provider) }}
  {{- end }}
{{- end }}
{{- range $provider, $_ := .Values.bootstrap.byProvider }}
  {{- if not (has $provider ($.Values.bootstrap.providers | default list)) }}
    {{- fail (printf "bootstrap.byProvider names %s, which is not in bootstrap.providers: list it there, with default for the unnamed provider" $provider) }}
  {{- end }}
  {{- if not (or $.Values.bootstrapTemplate $.Values.bootstrap.distribution) }}
    {{- fail "bootstrap.byProvider is set, but the other providers have no template: set bootstrap.distribution" }}
  {{- end }}
{{- end }}
{{- with compact (list .Values.tls.cert .Values.tls.key .Values.tls.ca) }}
  {{- if ne (len .) 3 }}
    {{- fail "only some of tls.cert, tls.key and tls.ca are set: set all three, as `bigfleet certs add-cluster` does" }}
  {{- end }}
  {{- if or (not $.Values.tls.enabled) $.Values.tls.certManager.enabled }}
    {{- fail "tls.cert is set, but would not be used: set tls.enabled and unset tls.certManager.enabled" }}
  {{- end }}
{{- end }}
{{- with .Values.disruption }}
  {{- if ne (lower (toString .expireAfter)) "never" }}
    {{- include "bigfleet.checkPositiveDuration" (list "disruption.expireAfter" .expireAfter) }}
  {{- end }}
  {{- include "bigfleet.checkDuration" (list "disruption.deregistrationDelay" .deregistrationDelay) }}
  {{- range $at, $rule := .unhealthy }}
    {{- $path := printf "disruption.unhealthy[%d]" $at }}
    {{- include "bigfleet.checkWords" (list $path (keys $rule) (list "condition" "status" "after")) }}
    {{- include "bigfleet.checkWords" (list (print $path ".status") (list (lower (toString (dig "status" "true" $rule)))) (list "true" "false" "unknown")) }}
    {{- include "bigfleet.checkDuration" (list (print $path ".after") .after) }}
    {{- if eq (toString .condition) "Ready" }}
      {{- fail (printf "%s.condition cannot be Ready: remove the rule, because --node-failure-timeout covers that" $path) }}
    {{- end }}
  {{- end }}
  {{- range $at, $budget := .budgets }}
    {{- $path := printf "disruption.budgets[%d]" $at }}
    {{- include "bigfleet.checkWords" (list $path (keys $budget) (list "nodes" "reasons" "schedule" "duration" "timeZone")) }}
    {{- range .reasons }}
      {{- $known := list "unhealthy" "requested" "drifted" "expired" "cheaper" "underused" "underutilized" "empty" }}
      {{- include "bigfleet.checkWords" (list (print $path ".reasons") (list (lower (toString .))) $known) }}
    {{- end }}
    {{- include "bigfleet.checkPositiveDuration" (list (print $path ".duration") .duration) }}
    {{- if not (regexMatch "^([0-9]+|(100|[0-9]?[0-9])%)$" (toJson .nodes | trimAll `"`)) }}
      {{- fail (printf "%s.nodes is %v: write a whole number, or a whole percentage up to 100%%" $path .nodes) }}
    {{- end }}
    {{- if or (ne (hasKey $budget "schedule") (hasKey $budget "duration")) (and .timeZone (not .schedule)) }}
      {{- fail (printf "%s has only a part of a window: set both schedule and duration" $path) }}
    {{- end }}
    {{- if and .schedule (not (regexMatch `^\s*(@[a-z]+|(\S+\s+){4}\S+)\s*$` (toString .schedule))) }}
      {{- fail (printf "%s.schedule is not a cron schedule: write five fields, such as 0 9 * * 1-5" $path) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
