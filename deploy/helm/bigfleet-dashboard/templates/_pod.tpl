{{/* What the pods of all BigFleet charts share. This file is the same in each chart. */}}

{{- define "bigfleet.namespace" -}}
{{ .Values.namespace | default .Release.Namespace }}
{{- end }}

{{/* Takes (list $ NAME). */}}
{{- define "bigfleet.selector" -}}
app.kubernetes.io/name: {{ index . 1 }}
app.kubernetes.io/instance: {{ (index . 0).Release.Name | quote }}
{{- end }}

{{/* Takes (list $ NAME). */}}
{{- define "bigfleet.labels" -}}
{{ include "bigfleet.selector" . }}
app.kubernetes.io/part-of: bigfleet
app.kubernetes.io/managed-by: {{ (index . 0).Release.Service }}
{{- end }}

{{/* The metadata of a namespaced object. Takes (list $ NAME). */}}
{{- define "bigfleet.metadata" -}}
name: {{ index . 1 }}
namespace: {{ include "bigfleet.namespace" (index . 0) | quote }}
labels:
  {{- include "bigfleet.labels" . | nindent 2 }}
{{- end }}

{{/* GKE admits pods of a system priority class outside kube-system only where a quota covers that class. Takes
(list $ NAME). */}}
{{- define "bigfleet.priorityQuota" -}}
{{- $root := index . 0 }}
{{- $class := $root.Values.priorityClassName | default "" }}
{{- if and (hasPrefix "system-" $class) (ne (toString $root.Values.priorityQuota) "false") (ne (include "bigfleet.namespace" $root) "kube-system") -}}
apiVersion: v1
kind: ResourceQuota
metadata:
  {{- include "bigfleet.metadata" . | nindent 2 }}
spec:
  # It counts every pod of the class in the namespace, and is not meant to limit them.
  hard: {pods: "100000"}
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [{{ quote $class }}]}
{{- end }}
{{- end }}

{{/* A pod spec without containers and volumes. Takes (list $ NAME VALUES). */}}
{{- define "bigfleet.pod" -}}
{{- $root := index . 0 }}
{{- $values := index . 2 -}}
# Service links would set BIGFLEET_* variables, which the programs read as settings.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with $root.Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with $root.Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
nodeSelector: {{ toJson (merge (dict) $values.nodeSelector (dict "kubernetes.io/os" "linux")) }}
{{- with $values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with $values.affinity }}
affinity: {{ toJson . }}
{{- end }}
topologySpreadConstraints:
  {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
  - topologyKey: {{ . }}
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "bigfleet.selector" $ | nindent 8 }}
  {{- end }}
{{- end }}

{{/* A container without arguments, ports and mounts. It needs a port named metrics. Takes (list $ NAME VALUES). */}}
{{- define "bigfleet.container" -}}
{{- $root := index . 0 }}
{{- $values := index . 2 }}
{{- $image := $root.Values.image -}}
name: {{ index . 1 | trimPrefix "bigfleet-" }}
image: {{ printf "%s:%s" $image.repository ($image.tag | default (print "v" $root.Chart.AppVersion)) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
env:
  - name: POD_NAME
    valueFrom:
      fieldRef:
        fieldPath: metadata.name
  {{- range $values.extraEnv }}
  - {{ toJson . }}
  {{- end }}
resources: {{ toJson $values.resources }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
terminationMessagePolicy: FallbackToLogsOnError
startupProbe:
  httpGet: {path: /healthz, port: metrics}
  periodSeconds: 2
  failureThreshold: 150
livenessProbe:
  httpGet: {path: /healthz, port: metrics}
  periodSeconds: 10
  timeoutSeconds: 5
readinessProbe:
  httpGet: {path: /readyz, port: metrics}
  periodSeconds: 5
  timeoutSeconds: 5
{{- end }}

{{/* The TLS flags for the files in a directory. */}}
{{- define "bigfleet.tlsArgs" -}}
- --tls-cert={{ . }}/tls.crt
- --tls-key={{ . }}/tls.key
- --tls-ca={{ . }}/ca.crt
{{- end }}

{{/* The ingress rule for scrapers. */}}
{{- define "bigfleet.metricsIngress" -}}
- ports:
    - port: metrics
  from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: {{ .Values.networkPolicy.monitoringNamespace | quote }}
{{- end }}

{{/* Takes (list $ NAME). The alerts rely on the job label being NAME. */}}
{{- define "bigfleet.podMonitor" -}}
{{- $root := index . 0 }}
{{- if $root.Values.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "bigfleet.metadata" . | nindent 2 }}
    {{- with $root.Values.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "bigfleet.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ $root.Values.podMonitor.interval }}
{{- end }}
{{- end }}

{{/* The rules of files/alerts.yaml. Takes (list $ NAME). */}}
{{- define "bigfleet.prometheusRule" -}}
{{- $root := index . 0 }}
{{- if $root.Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "bigfleet.metadata" . | nindent 2 }}
    {{- with $root.Values.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $root.Files.Get "files/alerts.yaml" | replace "docs/runbooks.md" $root.Values.prometheusRule.runbookURL | nindent 2 }}
{{- end }}
{{- end }}
