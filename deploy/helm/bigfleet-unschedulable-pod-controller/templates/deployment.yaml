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
      labels:
        {{- include "bigfleet.labels" $it | nindent 8 }}
    spec:
      {{- include "bigfleet.pod" $it | nindent 6 }}
      serviceAccountName: {{ .Values.serviceAccount.name }}
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          args:
            - pod-controller
            - --priority-class-defaults=/etc/bigfleet/defaults/priority-class-defaults.yaml
            {{- with .Values.excludeNamespaces }}
            - {{ print "--exclude-namespaces=" (join "," .) | quote }}
            {{- end }}
            - --metrics-addr=:{{ .Values.metricsPort }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: {{ .Values.metricsPort }}}
          volumeMounts:
            - {name: defaults, mountPath: /etc/bigfleet/defaults, readOnly: true}
      volumes:
        - name: defaults
          configMap:
            name: bigfleet-unschedulable-pod-controller
{{- if gt (int .Values.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "bigfleet.selector" $it | nindent 6 }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "bigfleet.selector" $it | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- include "bigfleet.metricsIngress" . | nindent 4 }}
{{- end }}
{{- include "bigfleet.podMonitor" $it }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
data:
  priority-class-defaults.yaml: {{ toYaml .Values.priorityClassDefaults | quote }}
