{{- if include "bigfleet.enabled" . }}
{{- $it := list $ "bigfleet-dashboard" .Values }}
{{- $auth := .Values.auth }}
{{- $authSecret := get (dict "token" $auth.tokenSecretName "mtls" $auth.serverSecretName) $auth.mode }}
{{- $account := .Values.serviceAccount | default dict }}
{{- $createsAccount := ternary $account.create (not (empty $account.annotations)) (kindIs "bool" $account.create) }}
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
      {{- if or $createsAccount $account.name }}
      serviceAccountName: {{ include "bigfleet.serviceAccountName" $it }}
      {{- end }}
      automountServiceAccountToken: false
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          args:
            - dashboard
            - --listen=:{{ .Values.port }}
            - --metrics-addr=:{{ .Values.metricsPort }}
            {{- if .Values.coordinatorAddr }}
            - {{ print "--coordinator-addr=" .Values.coordinatorAddr | quote }}
            {{- else if not .Values.shardAddrs }}
            - --coordinator-addr=bigfleet-coordinator.{{ include "bigfleet.namespace" . }}.svc:7790
            {{- end }}
            - {{ print "--shard-addr=" (join "," .Values.shardAddrs) | quote }}
            - {{ print "--base-path=" .Values.basePath | quote }}
            - {{ print "--grafana-url=" .Values.grafanaUrl | quote }}
            - {{ print "--trusted-proxy=" (join "," .Values.trustedProxies) | quote }}
            - --auth={{ $auth.mode }}
            {{- if eq $auth.mode "token" }}
            - --auth-token-file=/etc/bigfleet/auth/token
            {{- else if eq $auth.mode "proxy" }}
            - {{ print "--auth-proxy-header=" $auth.proxyHeader | quote }}
            {{- else if eq $auth.mode "mtls" }}
            {{- include "bigfleet.tlsArgs" "/etc/bigfleet/auth" | replace "--tls" "--serve-tls" | nindent 12 }}
            {{- else }}
            - --insecure-no-auth
            {{- end }}
            {{- if .Values.tls.enabled }}
            {{- include "bigfleet.tlsArgs" "/etc/bigfleet/tls" | nindent 12 }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: http, containerPort: {{ .Values.port }}}
            - {name: metrics, containerPort: {{ .Values.metricsPort }}}
          volumeMounts:
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/bigfleet/tls, readOnly: true}
            {{- end }}
            {{- if $authSecret }}
            - {name: auth, mountPath: /etc/bigfleet/auth, readOnly: true}
            {{- end }}
            {{- include "bigfleet.items" (append $it "extraVolumeMounts") | nindent 12 }}
        {{- include "bigfleet.items" (append $it "extraContainers") | nindent 8 }}
      volumes:
        {{- include "bigfleet.items" (append $it "extraVolumes") | nindent 8 }}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret: {secretName: {{ quote .Values.tls.secretName }}, defaultMode: 0440}
        {{- end }}
        {{- if $authSecret }}
        - name: auth
          secret: {secretName: {{ quote $authSecret }}, defaultMode: 0440}
        {{- end }}
{{- include "bigfleet.podMonitor" $it }}
{{- if $createsAccount }}
{{- include "bigfleet.serviceAccount" $it }}
automountServiceAccountToken: false
{{- end }}
{{- end }}
