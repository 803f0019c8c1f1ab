{{/* What all pods share. _metadata.tpl explains the arguments. */}}

{{/*
A pod's values as JSON: those of bigfleet-stack, then the chart's, then the program's. Maps are merged and lists joined.
*/}}
{{- define "bigfleet.podValues" -}}
{{- $root := index . 0 }}
{{- $layers := list ($root.Stack | default dict) $root.Values }}
{{- /* In a chart with one program, VALUES are the chart's own. */}}
{{- if not (hasKey (index . 2) "image") }}
{{- $layers = append $layers (index . 2) }}
{{- end }}
{{- $all := dict }}
{{- range $layer := $layers }}
  {{- range list "podLabels" "podAnnotations" "podSecurityContext" "securityContext" "nodeSelector" "affinity" "dnsConfig" "startupProbe" "livenessProbe" "readinessProbe" }}
    {{- $_ := set $all . (mergeOverwrite (get $all . | default dict) (get $layer . | default dict | deepCopy)) }}
  {{- end }}
  {{- range list "tolerations" "extraEnv" "extraEnvFrom" "extraVolumes" "extraVolumeMounts" "extraContainers" "initContainers" "hostAliases" }}
    {{- $_ := set $all . (concat (get $all . | default list) (get $layer . | default list)) }}
  {{- end }}
  {{- range $key := list "topologySpreadConstraints" "dnsPolicy" "runtimeClassName" "schedulerName" "terminationGracePeriodSeconds" }}
    {{- with get $layer $key }}{{ $_ := set $all $key . }}{{ end }}
  {{- end }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* The items of a list among the pod's values. Takes (list $ NAME VALUES KEY). */}}
{{- define "bigfleet.items" -}}
{{- range get (include "bigfleet.podValues" . | fromJson) (index . 3) }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Takes (list $ NAME VALUES ANNOTATIONS). */}}
{{- define "bigfleet.podMetadata" -}}
{{- $values := include "bigfleet.podValues" . | fromJson }}
{{- include "bigfleet.marks" (list (index . 0) (index . 1) (dict "labels" $values.podLabels "annotations" (merge (index . 3) $values.podAnnotations))) }}
{{- end }}

{{/* A map of defaults with the user's keys in their place, as JSON. Takes (list DEFAULTS GIVEN). null removes a key. */}}
{{- define "bigfleet.override" -}}
{{- $result := index . 0 }}
{{- range $key, $value := index . 1 }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $result $key }}{{ else }}{{ $_ := set $result $key $value }}{{ end }}
{{- end }}
{{- toJson $result }}
{{- end }}

{{/* An affinity that also excludes the nodes that BigFleet has labelled, as JSON. Takes an affinity. */}}
{{- define "bigfleet.avoidManagedNodes" -}}
{{- $key := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $terms := dig "nodeAffinity" $key "nodeSelectorTerms" list . | default (list dict) }}
{{- /* Terms are alternatives, so each needs the condition. */}}
{{- range $term := $terms }}
  {{- range list "bigfleet.lucy.sh/machine-id" "bigfleet.lucy.sh/machine-hash" }}
    {{- $_ := set $term "matchExpressions" (append ($term.matchExpressions | default list) (dict "key" . "operator" "DoesNotExist")) }}
  {{- end }}
{{- end }}
{{- mergeOverwrite . (dict "nodeAffinity" (dict $key (dict "nodeSelectorTerms" $terms))) | toJson }}
{{- end }}

{{/* A pod spec without its service account, containers and volumes. */}}
{{- define "bigfleet.pod" -}}
{{- $root := index . 0 }}
{{- $values := include "bigfleet.podValues" . | fromJson }}
{{- $security := dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
# Service links would set BIGFLEET_* variables, which the programs read as settings.
enableServiceLinks: false
securityContext: {{ include "bigfleet.override" (list $security $values.podSecurityContext) }}
{{- with $root.Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with concat (($root.Values.global).imagePullSecrets | default list) ($root.Values.imagePullSecrets | default list) }}
imagePullSecrets:
  {{- range . }}
  - {{ ternary (dict "name" .) . (kindIs "string" .) | toJson }}
  {{- end }}
{{- end }}
nodeSelector: {{ toJson (merge $values.nodeSelector (dict "kubernetes.io/os" "linux")) }}
{{- if $root.Values.avoidManagedNodes }}
{{- $_ := set $values "affinity" (include "bigfleet.avoidManagedNodes" $values.affinity | fromJson) }}
{{- end }}
{{- /* A system node is often the only one that no autoscaler removes. */}}
{{- if not (has false (list $root.Values.tolerateCriticalAddons ($root.Stack).tolerateCriticalAddons)) }}
{{- $_ := set $values "tolerations" (append ($values.tolerations | default list) (dict "key" "CriticalAddonsOnly" "operator" "Exists") | uniq) }}
{{- end }}
{{- range $key := list "tolerations" "affinity" "initContainers" "hostAliases" "dnsPolicy" "dnsConfig" "runtimeClassName" "schedulerName" "terminationGracePeriodSeconds" }}
{{- with get $values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- $spread := list }}
{{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
{{- $spread = append $spread (dict "topologyKey" . "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway") }}
{{- end }}
topologySpreadConstraints:
  {{- range $values.topologySpreadConstraints | default $spread }}
  - {{ include "bigfleet.override" (list (dict "labelSelector" (dict "matchLabels" (include "bigfleet.selector" $ | fromYaml))) .) }}
  {{- end }}
{{- end }}

{{/* Takes $. */}}
{{- define "bigfleet.image" -}}
{{- $image := .Values.image }}
{{- /* Only a real installation can look anything up. An upgrade and `helm template` keep the name that they always had. */}}
{{- if and (not $image.repository) (or .Stack (and .Release.IsInstall (lookup "v1" "Namespace" "" "default"))) }}
{{- fail "image.repository is empty, and no image is published: run `cargo xtask dist --push REGISTRY/bigfleet`, then add --set image.repository=REGISTRY/bigfleet" }}
{{- end }}
{{- $image.repository | default "bigfleet" }}:{{ $image.tag | default (print "v" .Chart.AppVersion) }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}

{{/* A container without arguments, ports and mounts. It needs a port named metrics. */}}
{{- define "bigfleet.container" -}}
{{- $root := index . 0 }}
{{- $values := include "bigfleet.podValues" . | fromJson }}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- $alive := dict "path" "/healthz" "port" "metrics" }}
{{- $ready := dict "path" "/readyz" "port" "metrics" -}}
name: {{ index . 1 | trimPrefix "bigfleet-" }}
image: {{ include "bigfleet.image" $root | quote }}
imagePullPolicy: {{ $root.Values.image.pullPolicy }}
env:
  - name: POD_NAME
    valueFrom:
      fieldRef:
        fieldPath: metadata.name
  {{- range $values.extraEnv }}
  - {{ toJson . }}
  {{- end }}
{{- with $values.extraEnvFrom }}
envFrom: {{ toJson . }}
{{- end }}
resources: {{ toJson (index . 2).resources }}
securityContext: {{ include "bigfleet.override" (list $security $values.securityContext) }}
terminationMessagePolicy: FallbackToLogsOnError
startupProbe: {{ include "bigfleet.override" (list (dict "httpGet" $alive "periodSeconds" 2 "failureThreshold" 150) $values.startupProbe) }}
livenessProbe: {{ include "bigfleet.override" (list (dict "httpGet" $alive "periodSeconds" 10 "timeoutSeconds" 5) $values.livenessProbe) }}
readinessProbe: {{ include "bigfleet.override" (list (dict "httpGet" $ready "periodSeconds" 5 "timeoutSeconds" 5) $values.readinessProbe) }}
{{- end }}

{{/* The TLS flags for the files in a directory. */}}
{{- define "bigfleet.tlsArgs" -}}
- --tls-cert={{ . }}/tls.crt
- --tls-key={{ . }}/tls.key
- --tls-ca={{ . }}/ca.crt
{{- end }}
