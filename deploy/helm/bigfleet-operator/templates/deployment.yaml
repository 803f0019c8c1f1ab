{{- $it := list $ "bigfleet-operator" .Values }}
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
      annotations:
        # The template is read at start.
        checksum/bootstrap: {{ include "bigfleet.bootstrapTemplate" . | sha256sum | quote }}
    spec:
      {{- include "bigfleet.pod" $it | nindent 6 }}
      serviceAccountName: {{ .Values.serviceAccount.name }}
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          args:
            - operator
            - {{ print "--cluster-id=" .Values.clusterID | quote }}
            - {{ print "--shard-addr=" .Values.shardAddress | quote }}
            - --pod-name=$(POD_NAME)
            - --force-delete-at-deadline={{ .Values.forceDeleteAtDeadline }}
            {{- if .Values.tls.enabled }}
            - --require-tls
            {{- include "bigfleet.tlsArgs" "/etc/bigfleet/tls" | nindent 12 }}
            {{- end }}
            {{- with .Values.shardID }}
            - --shard-id={{ . }}
            {{- end }}
            {{- if include "bigfleet.bootstrapTemplate" . }}
            - --bootstrap-template-file=/etc/bigfleet/bootstrap/bootstrap.tmpl
            - --bootstrap-ttl={{ .Values.bootstrap.ttl }}
            {{- end }}
            {{- with include "bigfleet.tokenGroup" . }}
            - --mint-bootstrap-tokens
            - --bootstrap-token-groups={{ . }}
            {{- end }}
            {{- with .Values.bootstrap.apiServerEndpoint }}
            - {{ print "--api-server-endpoint=" . | quote }}
            {{- end }}
            {{- with .Values.bootstrap.nodeTaints }}
            - {{ print "--node-taints=" (join "," .) | quote }}
            {{- end }}
            - --metrics-addr=:{{ .Values.metricsPort }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: {{ .Values.metricsPort }}}
          volumeMounts:
            {{- if include "bigfleet.bootstrapTemplate" . }}
            - {name: bootstrap, mountPath: /etc/bigfleet/bootstrap, readOnly: true}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/bigfleet/tls, readOnly: true}
            {{- end }}
      volumes:
        {{- if include "bigfleet.bootstrapTemplate" . }}
        - name: bootstrap
          configMap:
            name: bigfleet-operator-bootstrap
        {{- end }}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ .Values.tls.secretName }}
            defaultMode: 0440
        {{- end }}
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
{{- include "bigfleet.prometheusRule" $it }}
{{- with include "bigfleet.bootstrapTemplate" . }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-operator-bootstrap") | nindent 2 }}
data:
  bootstrap.tmpl: {{ toJson . }}
{{- end }}
{{- if .Values.tls.certManager.enabled }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  secretName: {{ .Values.tls.secretName }}
  duration: {{ .Values.tls.certManager.duration }}
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  usages: [digital signature, client auth]
  issuerRef: {{ toJson .Values.tls.certManager.issuerRef }}
  uris: ["bigfleet://cluster/{{ .Values.clusterID }}"]
{{- end }}
