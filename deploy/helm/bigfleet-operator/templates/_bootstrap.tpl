{{/* The bootstrap template's text; empty for none. */}}
{{- define "bigfleet.bootstrapTemplate" -}}
{{- range $provider, $own := .Values.bootstrap.byProvider }}
  {{- printf "{{ if eq .Provider %q }}" $provider }}
  {{- if $own.template }}{{ $own.template }}
  {{- else }}
    {{- range $key, $value := $own.eksHybrid }}{{ printf "{{ $%s := %q }}" $key $value }}{{ end }}
    {{- $.Files.Get (printf "files/bootstrap/%s.tmpl" ($own.distribution | default "eks-hybrid")) }}
  {{- end }}
  {{- "{{ else }}" }}
{{- end }}
{{- include "bigfleet.usualTemplate" . }}
{{- repeat (len (.Values.bootstrap.byProvider | default dict)) "{{ end }}" }}
{{- end }}

{{/* The template for the providers that have none of their own. */}}
{{- define "bigfleet.usualTemplate" -}}
{{- if .Values.bootstrapTemplate }}{{ .Values.bootstrapTemplate }}
{{- else if .Values.bootstrap.distribution }}
  {{- $bootstrap := .Values.bootstrap }}
  {{- if eq $bootstrap.distribution "eks" }}
    {{- $eks := $bootstrap.eks | default dict }}
    {{- if not (and $eks.clusterName $eks.serviceCIDR $bootstrap.apiServerEndpoint) }}
      {{- fail "bootstrap.distribution is eks: set bootstrap.eks.clusterName, bootstrap.eks.serviceCIDR and bootstrap.apiServerEndpoint, which `aws eks describe-cluster` prints" }}
    {{- end }}
    {{- printf "{{ $clusterName := %q }}{{ $serviceCIDR := %q }}" $eks.clusterName $eks.serviceCIDR }}
  {{- end }}
  {{- /* Without bootstrap.cloud the text is unchanged, because a change makes every node drift. */}}
  {{- $arguments := "kubeletExtraArgs:" }}
  {{- range $provider, $cloud := $bootstrap.cloud }}
    {{- $variables := printf "{{ $external := %t }}{{ $idCommand := %q }}" ($cloud.external | default false) ($cloud.providerIDCommand | default "") }}
    {{- $arguments = printf "%s{{ if eq .Provider %q }}%s%s{{ end }}" $arguments $provider $variables ($.Files.Get "files/bootstrap/kubeadm-cloud.tmpl") }}
  {{- end }}
  {{- .Files.Get (printf "files/bootstrap/%s.tmpl" $bootstrap.distribution) | replace "kubeletExtraArgs:" $arguments }}
{{- end }}
{{- end }}

{{/* The group of minted tokens; empty when none are minted. kubeadm and k3s grant their own groups what joining needs. */}}
{{- define "bigfleet.tokenGroup" -}}
{{- $distributions := list }}
{{- range append (values (.Values.bootstrap.byProvider | default dict)) .Values.bootstrap }}
  {{- if has .distribution (list "kubeadm" "k3s") }}{{ $distributions = append $distributions .distribution }}{{ end }}
{{- end }}
{{- if gt (len (uniq $distributions)) 1 }}
  {{- fail "bootstrap names both kubeadm and k3s, but a cluster is one of them: remove the other" }}
{{- else if $distributions }}system:bootstrappers:{{ first $distributions }}:default-node-token
{{- else if .Values.bootstrap.distribution }}
{{- else if .Values.bootstrap.mintTokens }}system:bootstrappers:bigfleet
{{- end }}
{{- end }}
