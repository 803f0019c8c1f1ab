{{- if include "bigfleet.enabled" . }}
{{- $it := list $ "bigfleet-unschedulable-pod-controller" .Values }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  replicas: {{ int .Values.replicas }}
  selector:
    matchLabels:
      {{- include "bigfleet.selector" $it | nindent 6 }}
  template:
    metadata:
      {{- include "bigfleet.podMetadata" (append $it dict) | nindent 6 }}
    spec:
      {{- include "bigfleet.pod" $it | nindent 6 }}
      serviceAccountName: {{ include "bigfleet.serviceAccountName" $it }}
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          args:
            - pod-controller
            {{- include "bigfleet.demandArgs" . | nindent 12 }}
            - --metrics-addr=:{{ .Values.metricsPort }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: {{ .Values.metricsPort }}}
          volumeMounts:
            - {name: defaults, mountPath: /etc/bigfleet/defaults, readOnly: true}
            {{- include "bigfleet.items" (append $it "extraVolumeMounts") | nindent 12 }}
        {{- include "bigfleet.items" (append $it "extraContainers") | nindent 8 }}
      volumes:
        {{- include "bigfleet.items" (append $it "extraVolumes") | nindent 8 }}
        - name: defaults
          configMap:
            name: {{ include "bigfleet.name" $it }}
{{- if gt (int .Values.replicas) 1 }}
{{- include "bigfleet.disruptionBudget" $it }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
{{- include "bigfleet.networkPolicy" $it }}
{{- end }}
{{- include "bigfleet.podMonitor" $it }}
{{- include "bigfleet.demandDefaults" $it }}
{{- end }}
