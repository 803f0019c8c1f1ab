{{/* The default CapacityPool and the flag --pools. All templates here take $. */}}

{{/* The operator's extra arguments and environment variables, as words. */}}
{{- define "bigfleet.extraSettings" -}}
{{- $settings := .Values.extraArgs | default list }}
{{- range (include "bigfleet.podValues" (list . "bigfleet-operator" .Values) | fromJson).extraEnv }}
  {{- $settings = append $settings (print .name "=" .value) }}
{{- end }}
{{- join " " $settings }}
{{- end }}

{{/* Not empty if the operator's settings allow pools. */}}
{{- define "bigfleet.allowsPools" -}}
{{- $forbids := regexMatch "(?i)(rollup.mode=aggregate|[-_]pools=off)" (include "bigfleet.extraSettings" .) }}
{{- if not (or $forbids (has (toString .Values.pools) (list "off" "false"))) }}yes{{ end }}
{{- end }}

{{/*
How the default pool is rendered: "hook", "object", or not at all.

Helm resolves the kinds of all objects before it creates any, so only a hook can follow its own CRD. Helm also leaves a
hook alone in an upgrade and an uninstallation. `helm template` cannot see the cluster and calls everything an
installation, so it renders the pool only on request, and then as an object: Argo CD would recreate a hook at every sync.
*/}}
{{- define "bigfleet.defaultPool" -}}
{{- $create := toString (.Values.defaultPool).create }}
{{- if and .Release.IsInstall (has $create (list "auto" "true")) (include "bigfleet.allowsPools" .) }}
  {{- if lookup "v1" "Namespace" "" "default" }}
    {{- $hasKind := .Capabilities.APIVersions.Has "bigfleet.lucy.sh/v1alpha1/CapacityPool" }}
    {{- /* The hook would replace a pool of its name. */}}
    {{- $hasPools := and $hasKind (lookup "bigfleet.lucy.sh/v1alpha1" "CapacityPool" "" "").items }}
    {{- $hadOperator := and (eq $create "auto") (lookup "v1" "ConfigMap" (include "bigfleet.namespace" .) "bigfleet-operator-state") }}
    {{- if and (or $hasKind .Values.crds.install) (not $hasPools) (not $hadOperator) }}hook{{ end }}
  {{- else if eq $create "true" }}object{{ end }}
{{- end }}
{{- end }}

{{/* Only a hook is known to create a new pool. A limit that was added to an existing one could stop a cluster's growth. */}}
{{- define "bigfleet.defaultPoolSpec" -}}
{{- $spec := .Values.defaultPool.spec | default dict | deepCopy }}
{{- if and (eq (include "bigfleet.defaultPool" .) "hook") (not (hasKey $spec "limits")) (not (hasKey $spec "replicas")) }}
  {{- with .Values.defaultPool.initialLimits }}{{ $_ := set $spec "limits" . }}{{ end }}
{{- end }}
{{- toYaml $spec }}
{{- end }}

{{/*
The value of --pools, if any. The operator starts before the default pool exists, and must buy nothing until then. An
upgrade keeps that, because an installation that failed has not run its hook.
*/}}
{{- define "bigfleet.poolMode" -}}
{{- if eq (toString .Values.pools) "false" }}off
{{- else if .Values.pools }}{{ .Values.pools }}
{{- else if include "bigfleet.defaultPool" . }}required
{{- else if and .Release.IsUpgrade (include "bigfleet.allowsPools" .) }}
  {{- $running := lookup "apps/v1" "Deployment" (include "bigfleet.namespace" .) (include "bigfleet.name" (list . "bigfleet-operator")) }}
  {{- if contains "\"--pools=required\"" (dig "spec" "template" "spec" "containers" list $running | toJson) }}required{{ end }}
{{- end }}
{{- end }}

{{- define "bigfleet.poolNotes" -}}
{{- if include "bigfleet.defaultPool" . -}}
The CapacityPool {{ .Values.defaultPool.name }} says which machines this cluster may use
{{- with (include "bigfleet.defaultPoolSpec" . | fromYaml).limits }}, up to {{ toJson . }}{{ else }}, and has no limit{{ end }}.
To change that, run `kubectl edit capacitypool {{ .Values.defaultPool.name }}`; see docs/pools.md.
{{- else if and .Release.IsInstall (include "bigfleet.allowsPools" .) -}}
This installation has added no CapacityPool. Check `kubectl get capacitypools`; docs/pools.md says what applies without one.
{{- end }}
{{- end }}
