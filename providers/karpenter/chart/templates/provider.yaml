{{- if .Values.provider.enabled }}
{{- $labels := dict "app.kubernetes.io/name" .Chart.Name "app.kubernetes.io/instance" .Release.Name }}
{{- $metadata := dict "name" .Release.Name "namespace" .Release.Namespace "labels" $labels }}
{{- $repository := required "image.repository is empty: build the provider's image, and name its repository" .Values.image.repository }}
{{- if not (or .Values.clusterID .Values.furtherClusters) }}
  {{- fail "the provider would serve no cluster: set clusterID to that of this cluster's operator" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{ toJson $metadata }}
data: {prices: {{ toJson .Values.prices }}}
---
apiVersion: v1
kind: Service
metadata: {{ merge (dict "annotations" .Values.service.annotations) $metadata | toJson }}
spec:
  type: {{ .Values.service.type }}
  selector: {{ toJson $labels }}
  ports: [{name: grpc, port: 9000}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {{ toJson $metadata }}
spec:
  # Two processes would offer different slots.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ toJson $labels }}
      annotations: {{ merge (dict "checksum/prices" (sha256sum .Values.prices)) .Values.podAnnotations | toJson }}
    spec:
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
          command: [/bigfleet-provider-karpenter]
          args:
            - --addr=:9000
            - --provider=karpenter
            - --reconcile-interval=30s
            - {{ print "--max-slots=" (int .Values.maxSlots) | quote }}
            {{- with .Values.karpenter }}
            - {{ printf "--karpenter-service=%s/%s:%d" .namespace .service (int .port) | quote }}
            {{- end }}
            {{- with .Values.clusterID }}
            - {{ print "--cluster-id=" . | quote }}
            {{- end }}
            {{- if .Values.furtherClusters }}
            - {{ print "--clusters-namespace=" .Release.Namespace "-clusters" | quote }}
            {{- end }}
            {{- if .Values.prices }}
            - --prices=/prices/prices
            {{- end }}
            {{- if .Values.tls.enabled }}
            - --tls-cert=/tls/tls.crt
            - --tls-key=/tls/tls.key
            - --tls-ca=/tls/ca.crt
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: 9000}
            - {name: metrics, containerPort: 9090}
          startupProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 2, failureThreshold: 60}
          livenessProbe: {httpGet: {path: /healthz, port: metrics}}
          readinessProbe: {httpGet: {path: /readyz, port: metrics}}
          resources: {{ toJson .Values.resources }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: prices, mountPath: /prices, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      volumes:
        - {name: prices, configMap: {name: {{ quote .Release.Name }}}}
        {{- if .Values.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ .Values.tls.secretName | default (print .Release.Name "-tls") | quote }}
            defaultMode: 288 # 0440
        {{- end }}
{{- end }}
