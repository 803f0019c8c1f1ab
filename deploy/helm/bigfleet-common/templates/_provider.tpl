{{/* What the charts of providers share. Each takes (list $ NAME VALUES). */}}

{{- define "bigfleet.providerPort" -}}
{{ (index . 2).service.port | default 9000 }}
{{- end }}

{{/* The listening and TLS flags. The certificate must be mounted at /tls. */}}
{{- define "bigfleet.providerArgs" -}}
- --addr=:{{ include "bigfleet.providerPort" . }}
- --metrics-addr=:{{ (index . 2).metricsPort | default 9090 }}
{{- if (index . 2).tls.enabled }}
{{ include "bigfleet.tlsArgs" "/tls" }}
{{- end }}
{{- range (index . 2).extraArgs }}
- {{ quote . }}
{{- end }}
{{- end }}

{{- define "bigfleet.providerPorts" -}}
- {name: grpc, containerPort: {{ include "bigfleet.providerPort" . }}}
- {name: metrics, containerPort: {{ (index . 2).metricsPort | default 9090 }}}
{{- end }}

{{- define "bigfleet.providerMounts" -}}
{{- if (index . 2).tls.enabled }}
- {name: tls, mountPath: /tls, readOnly: true}
{{- end }}
{{- include "bigfleet.items" (append . "extraVolumeMounts") }}
{{- end }}

{{- define "bigfleet.providerVolumes" -}}
{{- include "bigfleet.items" (append . "extraVolumes") }}
{{- if (index . 2).tls.enabled }}
- name: tls
  secret:
    secretName: {{ (index . 2).tls.secretName | default (print (include "bigfleet.name" .) "-tls") | quote }}
    defaultMode: 0440
{{- end }}
{{- end }}

{{/* All objects but the workload and its roles. */}}
{{- define "bigfleet.providerObjects" -}}
{{- $root := index . 0 }}
{{- $values := index . 2 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "bigfleet.metadataWith" (list $root (index . 1) (pick $values.service "annotations")) | nindent 2 }}
spec:
  type: {{ $values.service.type }}
  selector:
    {{- include "bigfleet.selector" . | nindent 4 }}
  ports:
    - {name: grpc, port: {{ include "bigfleet.providerPort" . }}}
{{- if ne (toString ($values.serviceAccount).create) "false" }}
{{- include "bigfleet.serviceAccount" . }}
{{- end }}
{{- if ($values.networkPolicy).enabled }}
{{- include "bigfleet.networkPolicy" . }}
    - ports:
        - port: grpc
      {{- with $values.networkPolicy.peers }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
{{- if $values.podMonitor }}
{{- include "bigfleet.podMonitor" . }}
{{- end }}
{{- include "bigfleet.priorityQuota" . }}
{{- include "bigfleet.extraObjects" $root }}
{{- end }}

{{/* Names a provider's objects after its release, unless the values or bigfleet-stack name them. Takes $. */}}
{{- define "bigfleet.nameAfterRelease" -}}
{{- if not (or .Stack .Values.fullnameOverride .Values.nameOverride) }}{{ $_ := set .Values "fullnameOverride" .Release.Name }}{{ end }}
{{- end }}
