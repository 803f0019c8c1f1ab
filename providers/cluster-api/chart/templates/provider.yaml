{{- $labels := dict "app.kubernetes.io/name" .Chart.Name "app.kubernetes.io/instance" .Release.Name }}
{{- $metadata := dict "name" .Release.Name "namespace" .Release.Namespace "labels" $labels }}
{{- $repository := required "image.repository is empty: build the provider's image, and name its repository" .Values.image.repository }}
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
  # Two processes would offer different slots, and each would allow a node class's maximum.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ toJson $labels }}
      annotations: {{ toJson .Values.podAnnotations }}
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
          command: [/bigfleet-provider-cluster-api]
          args:
            - --addr=:9000
            - {{ print "--provider=" (.Values.providerName | default (print .Release.Namespace "." .Release.Name)) | quote }}
            - {{ print "--namespace=" .Values.watchNamespace | quote }}
            - {{ print "--provisioning-timeout=" .Values.provisioningTimeout | quote }}
            - {{ print "--reconcile-interval=" .Values.reconcileInterval | quote }}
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
          {{- if .Values.tls.enabled }}
          volumeMounts: [{name: tls, mountPath: /tls, readOnly: true}]
      volumes:
        - name: tls
          secret:
            secretName: {{ .Values.tls.secretName | default (print .Release.Name "-tls") | quote }}
            defaultMode: 288 # 0440
          {{- end }}
