{{/* The pod of the provider or of its preflight check. Takes $ and whether it is the check. */}}
{{- define "ec2.pod" -}}
{{- $isCheck := last . }}
{{- with first . -}}
{{- $repository := required "image.repository is empty: build the provider's image, and name its repository" .Values.image.repository }}
{{- $name := required "providerName is empty: give a name that no other installation in the AWS account has" .Values.providerName }}
{{- $region := required "region is empty: name the AWS region of the clusters" .Values.region }}
{{- $hasTLS := and .Values.tls.enabled (not $isCheck) -}}
serviceAccountName: {{ quote .Release.Name }}
{{- $placement := pick .Values "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "affinity" }}
{{- /* A system node is often the only one that no autoscaler removes. Under --reuse-values the value is missing. */}}
{{- if ne (toString .Values.tolerateCriticalAddons) "false" }}
{{- $_ := set $placement "tolerations" (append (.Values.tolerations | default list) (dict "key" "CriticalAddonsOnly" "operator" "Exists") | uniq) }}
{{- end }}
{{- range $key, $value := $placement }}
{{ $key }}: {{ toJson $value }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
containers:
  - name: provider
    image: {{ printf "%s:%s" $repository (.Values.image.tag | default (print "v" .Chart.AppVersion)) | quote }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    command: [/bigfleet-provider-ec2]
    args:
      - {{ print "--provider=" $name | quote }}
      - {{ print "--reconcile-interval=" .Values.reconcileInterval | quote }}
      {{- if $isCheck }}
      - --preflight
      {{- else }}
      - --addr=:9000
      {{- end }}
      {{- if $hasTLS }}
      - --tls-cert=/tls/tls.crt
      - --tls-key=/tls/tls.key
      - --tls-ca=/tls/ca.crt
      {{- end }}
      {{- range .Values.extraArgs }}
      - {{ quote . }}
      {{- end }}
    env: {{ prepend .Values.extraEnv (dict "name" "AWS_REGION" "value" $region) | toJson }}
    {{- if not $isCheck }}
    ports:
      - {name: grpc, containerPort: 9000}
      - {name: metrics, containerPort: 9090}
    startupProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 2, failureThreshold: 90}
    livenessProbe: {httpGet: {path: /healthz, port: metrics}}
    readinessProbe: {httpGet: {path: /readyz, port: metrics}}
    {{- end }}
    resources: {{ toJson .Values.resources }}
    terminationMessagePolicy: FallbackToLogsOnError
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: {drop: [ALL]}
    volumeMounts:
      - {name: config, mountPath: /etc/bigfleet, readOnly: true}
      {{- if .Values.kubeconfigSecret }}
      - {name: clusters, mountPath: /clusters, readOnly: true}
      {{- end }}
      {{- if $hasTLS }}
      - {name: tls, mountPath: /tls, readOnly: true}
      {{- end }}
volumes:
  - {name: config, configMap: {name: {{ quote .Release.Name }}}}
  {{- with .Values.kubeconfigSecret }}
  - name: clusters
    secret:
      secretName: {{ quote . }}
      defaultMode: 288 # 0440
  {{- end }}
  {{- if $hasTLS }}
  - name: tls
    secret:
      secretName: {{ .Values.tls.secretName | default (print .Release.Name "-tls") | quote }}
      defaultMode: 288 # 0440
  {{- end }}
{{- end }}
{{- end }}
