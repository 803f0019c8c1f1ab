{{/* The default CapacityPool and the flag --pools. All templates here take $. */}}

{{/* The operator's extra arguments and environment variables, as words. */}}
{{- define "bigfleet.extraSettings" -}}
{{- $settings := .Values.extraArgs | default list }}
{{- range (include "bigfleet.podValues" (list . "bigfleet-operator" .Values) | fromJson).extraEnv }}
  {{- $settings = append $settings (print .name "=" .value) }}
{{- end }}
{{- join " " $settings }}
{{- end }}

{{/* Not empty if they select aggregate mode. */}}
{{- define "bigfleet.isAggregate" -}}
{{- if regexMatch "(?i)rollup.mode[= ]aggregate" (include "bigfleet.extraSettings" .) }}yes{{ end }}
{{- end }}

{{/* Not empty if the operator's settings allow pools. */}}
{{- define "bigfleet.allowsPools" -}}
{{- $forbids := or (include "bigfleet.isAggregate" .) (regexMatch "(?i)[-_]pools[= ]off" (include "bigfleet.extraSettings" .)) }}
{{- if not (or $forbids (has (toString .Values.pools) (list "off" "false"))) }}yes{{ end }}
{{- end }}

{{/* Not empty if the cluster's pools come from a takeover, before which nothing may be bought. */}}
{{- define "bigfleet.awaitsTakeover" -}}
{{- $isKarpenter := eq (toString .Values.bootstrap.distribution) "karpenter" }}
{{- if and $isKarpenter (ne (toString (.Values.defaultPool).create) "true") (include "bigfleet.allowsPools" .) }}yes{{ end }}
{{- end }}

{{/*
How the chart itself renders the default pool, on request: "hook", "object", or not at all.

Helm resolves the kinds of all objects before it creates any, so only a hook can follow its own CRD. Helm also leaves a
hook alone in an upgrade and an uninstallation. `helm template` cannot see the cluster and calls everything an
installation, so it renders an object: Argo CD would recreate a hook at every sync.
*/}}
{{- define "bigfleet.renderedPool" -}}
{{- if and .Release.IsInstall (eq (toString (.Values.defaultPool).create) "true") (include "bigfleet.allowsPools" .) }}
  {{- if lookup "v1" "Namespace" "" "default" }}
    {{- $hasKind := .Capabilities.APIVersions.Has "bigfleet.lucy.sh/v1alpha1/CapacityPool" }}
    {{- /* The hook would replace a pool of its name. */}}
    {{- $hasPools := and $hasKind (lookup "bigfleet.lucy.sh/v1alpha1" "CapacityPool" "" "").items }}
    {{- if and (or $hasKind .Values.crds.install) (not $hasPools) }}hook{{ end }}
  {{- else }}object{{ end }}
{{- end }}
{{- end }}

{{/* Not empty if the operator is given the default pool. It can tell whether the cluster is new, and a template cannot. */}}
{{- define "bigfleet.passesPool" -}}
{{- $isWanted := and (has (toString (.Values.defaultPool).create) (list "auto" "true")) (include "bigfleet.allowsPools" .) }}
{{- if and $isWanted (not (include "bigfleet.awaitsTakeover" .)) (ne (include "bigfleet.renderedPool" .) "hook") }}yes{{ end }}
{{- end }}

{{/* The spec of a new default pool. */}}
{{- define "bigfleet.defaultPoolSpec" -}}
{{- $spec := .Values.defaultPool.spec | default dict | deepCopy }}
{{- if not (or (hasKey $spec "limits") (hasKey $spec "replicas")) }}
  {{- with .Values.defaultPool.initialLimits }}{{ $_ := set $spec "limits" . }}{{ end }}
{{- end }}
{{- toYaml $spec }}
{{- end }}

{{/*
The value of --pools, if any. The operator may start before a rendered pool exists, and must buy nothing until then. An
upgrade keeps that, because an installation that failed has not run its hook.
*/}}
{{- define "bigfleet.poolMode" -}}
{{- if eq (toString .Values.pools) "false" }}off
{{- else if .Values.pools }}{{ .Values.pools }}
{{- else if or (include "bigfleet.renderedPool" .) (include "bigfleet.awaitsTakeover" .) }}required
{{- else if and .Release.IsUpgrade (include "bigfleet.allowsPools" .) }}
  {{- $running := lookup "apps/v1" "Deployment" (include "bigfleet.namespace" .) (include "bigfleet.name" (list . "bigfleet-operator")) }}
  {{- if contains "\"--pools=required\"" (dig "spec" "template" "spec" "containers" list $running | toJson) }}required{{ end }}
{{- end }}
{{- end }}

{{- define "bigfleet.poolNotes" -}}
{{- if and .Release.IsInstall (or (include "bigfleet.renderedPool" .) (include "bigfleet.passesPool" .)) -}}
A new cluster gets the CapacityPool {{ .Values.defaultPool.name }}, which says which machines it may use
{{- with (include "bigfleet.defaultPoolSpec" . | fromYaml).limits }}, up to {{ toJson . }}{{ else }}, and has no limit{{ end }}.
To change that, run `kubectl edit capacitypool {{ .Values.defaultPool.name }}`; see docs/pools.md.
{{- else if and .Release.IsInstall (include "bigfleet.allowsPools" .) -}}
This installation has added no CapacityPool. Check `kubectl get capacitypools`; docs/pools.md says what applies without one.
{{- end }}
{{- end }}
