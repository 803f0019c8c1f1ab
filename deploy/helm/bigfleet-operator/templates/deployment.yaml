{{- if include "bigfleet.enabled" . }}
{{- $it := list $ "bigfleet-operator" .Values }}
{{- $join := include "bigfleet.joinSecret" . }}
{{- $hasTLSSecret := and .Values.tls.enabled (not $join) }}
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
      {{- /* The template and the default pool are read at start. */}}
      {{- $checksum := dict "checksum/bootstrap" (include "bigfleet.bootstrapTemplate" . | sha256sum) }}
      {{- if include "bigfleet.passesPool" . }}
        {{- $_ := set $checksum "checksum/default-pool" (toJson .Values.defaultPool | sha256sum) }}
      {{- end }}
      {{- with .Values.joinToken }}
        {{- $_ := set $checksum "checksum/join-token" (sha256sum .) }}
      {{- end }}
      {{- include "bigfleet.podMetadata" (append $it $checksum) | nindent 6 }}
    spec:
      {{- include "bigfleet.pod" $it | nindent 6 }}
      serviceAccountName: {{ include "bigfleet.serviceAccountName" $it }}
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          args:
            - operator
            {{- with .Values.clusterID }}
            - {{ print "--cluster-id=" . | quote }}
            {{- end }}
            {{- with .Values.shardAddress }}
            - {{ print "--shard-addr=" . | quote }}
            {{- end }}
            {{- if $join }}
            - --join-token-file=/etc/bigfleet/join/token
            {{- end }}
            - --pod-name=$(POD_NAME)
            - --force-delete-at-deadline={{ .Values.forceDeleteAtDeadline }}
            {{- if include "bigfleet.readsPods" . }}
            - --pod-demand
            {{- include "bigfleet.demandArgs" . | nindent 12 }}
            {{- end }}
            {{- if eq (toString .Values.reportNames) "false" }}
            - --report-names=false
            {{- end }}
            {{- with include "bigfleet.poolMode" . }}
            - --pools={{ . }}
            {{- end }}
            {{- if include "bigfleet.passesPool" . }}
            - --default-pool-file=/etc/bigfleet/default-pool/pool.json
            {{- end }}
            {{- range include "bigfleet.featuresOff" . | fromJsonArray }}
            - {{ . }}
            {{- end }}
            {{- if include "bigfleet.steers" . }}
            - --steering=true
            {{- end }}
            {{- if .Values.capacityBuffers }}
            - --capacity-buffers=true
            {{- end }}
            {{- if .Values.provisioningRequests }}
            - --provisioning-requests=true
            {{- end }}
            {{- if $hasTLSSecret }}
            - --require-tls
            {{- include "bigfleet.tlsArgs" "/etc/bigfleet/tls" | nindent 12 }}
            {{- end }}
            {{- if include "bigfleet.renewsCertificate" . }}
            - --renew-certificate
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
            {{- with .Values.bootstrap.providers }}
            - {{ print "--providers=" (join "," .) | quote }}
            {{- end }}
            {{- with .Values.bootstrap.nodeTaints }}
            - {{ print "--node-taints=" (join "," .) | quote }}
            {{- end }}
            {{- with .Values.bootstrap.revision }}
            - {{ print "--bootstrap-revision=" . | quote }}
            {{- end }}
            {{- if .Values.disruption }}
            - --disruption-file=/etc/bigfleet/disruption/disruption.yaml
            {{- end }}
            {{- with include "bigfleet.karpenterService" . | fromYaml }}
            - {{ printf "--karpenter-service=%s/%s:%d" .namespace .service (int .port) | quote }}
            {{- end }}
            {{- with include "bigfleet.ctlPort" . }}
            - --ctl-addr=127.0.0.1:{{ . }}
            {{- end }}
            - --metrics-addr=:{{ .Values.metricsPort }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: {{ .Values.metricsPort }}}
          volumeMounts:
            {{- if .Values.disruption }}
            - {name: disruption, mountPath: /etc/bigfleet/disruption, readOnly: true}
            {{- end }}
            {{- if include "bigfleet.readsPods" . }}
            - {name: defaults, mountPath: /etc/bigfleet/defaults, readOnly: true}
            {{- end }}
            {{- if include "bigfleet.passesPool" . }}
            - {name: default-pool, mountPath: /etc/bigfleet/default-pool, readOnly: true}
            {{- end }}
            {{- if include "bigfleet.bootstrapTemplate" . }}
            - {name: bootstrap, mountPath: /etc/bigfleet/bootstrap, readOnly: true}
            {{- end }}
            {{- if $hasTLSSecret }}
            - {name: tls, mountPath: /etc/bigfleet/tls, readOnly: true}
            {{- end }}
            {{- if $join }}
            - {name: join, mountPath: /etc/bigfleet/join, readOnly: true}
            - {name: scratch, mountPath: /tmp}
            {{- end }}
            {{- include "bigfleet.items" (append $it "extraVolumeMounts") | nindent 12 }}
        {{- include "bigfleet.items" (append $it "extraContainers") | nindent 8 }}
      volumes:
        {{- include "bigfleet.items" (append $it "extraVolumes") | nindent 8 }}
        {{- if .Values.disruption }}
        - name: disruption
          configMap:
            name: {{ include "bigfleet.name" $it }}-disruption
        {{- end }}
        {{- if include "bigfleet.readsPods" . }}
        - name: defaults
          configMap:
            name: {{ include "bigfleet.name" $it }}-defaults
        {{- end }}
        {{- if include "bigfleet.passesPool" . }}
        - name: default-pool
          configMap:
            name: {{ include "bigfleet.name" $it }}-default-pool
        {{- end }}
        {{- if include "bigfleet.bootstrapTemplate" . }}
        - name: bootstrap
          configMap:
            name: {{ include "bigfleet.name" $it }}-bootstrap
        {{- end }}
        {{- if $hasTLSSecret }}
        - name: tls
          secret:
            secretName: {{ .Values.tls.secretName }}
            defaultMode: 0440
        {{- end }}
        {{- with $join }}
        - name: join
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
            # It may be deleted once the cluster has joined.
            optional: true
        # Keys pass through it, and must not reach a disk.
        - name: scratch
          emptyDir: {medium: Memory, sizeLimit: 8Mi}
        {{- end }}
{{- if gt (int .Values.replicas) 1 }}
{{- include "bigfleet.disruptionBudget" $it }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
{{- include "bigfleet.networkPolicy" $it }}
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
{{- if include "bigfleet.readsPods" . }}
{{- include "bigfleet.demandDefaults" (list $ "bigfleet-operator-defaults") }}
{{- end }}
{{- with .Values.disruption }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-operator-disruption") | nindent 2 }}
data:
  disruption.yaml: {{ toYaml . | toJson }}
{{- end }}
{{- with .Values.joinToken }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-operator-join-token") | nindent 2 }}
data:
  token: {{ b64enc . }}
{{- end }}
{{- if .Values.tls.key }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "bigfleet.metadataWith" (list $ "bigfleet-operator" (dict "name" .Values.tls.secretName)) | nindent 2 }}
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc .Values.tls.cert }}
  tls.key: {{ b64enc .Values.tls.key }}
  ca.crt: {{ b64enc .Values.tls.ca }}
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
{{- end }}
