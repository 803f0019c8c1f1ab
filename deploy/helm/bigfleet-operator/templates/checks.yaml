{{- if include "bigfleet.enabled" . }}
{{- $_ := required "clusterID is empty: set it to this cluster's id in the fleet" .Values.clusterID }}
{{- $_ := required "shardAddress is empty: set it to the host:port of this cluster's shard" .Values.shardAddress }}
{{- if and .Values.tls.enabled (not (regexMatch "^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$" .Values.clusterID)) }}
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
{{- range $provider, $_ := .Values.bootstrap.cloud }}
  {{- if or $.Values.bootstrapTemplate (ne (toString $.Values.bootstrap.distribution) "kubeadm") }}
    {{- fail "bootstrap.cloud is set, but only the shipped kubeadm template uses it: remove it, and set the kubelet's flags in bootstrapTemplate" }}
  {{- end }}
  {{- if not (has $provider ($.Values.bootstrap.providers | default (list "default"))) }}
    {{- fail (printf "bootstrap.cloud names %s, which is not in bootstrap.providers: add it there, or write default for the unnamed provider" $provider) }}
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
{{- end }}
