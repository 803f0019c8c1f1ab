{{- if .Values.shard.enabled }}
{{- $values := .Values.shard }}
{{- $it := list $ "bigfleet-shard" $values }}
{{- $namespace := include "bigfleet.namespace" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  serviceName: bigfleet-shard-headless
  replicas: {{ int $values.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "bigfleet.selector" $it | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "bigfleet.labels" $it | nindent 8 }}
      {{- with $values.provider.addrs }}
      annotations:
        checksum/providers: {{ toJson . | sha256sum }}
      {{- end }}
    spec:
      {{- include "bigfleet.pod" $it | nindent 6 }}
      serviceAccountName: {{ .Values.serviceAccount.name }}
      automountServiceAccountToken: false
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          args:
            - shard
            - --id=$(POD_NAME)
            - {{ print "--data-dir=" $values.dataDir | quote }}
            - --listen=:{{ $values.service.grpcPort }}
            - --metrics-addr=:{{ $values.service.metricsPort }}
            {{- if $values.provider.addrs }}
            - --config=/etc/bigfleet/providers/$(POD_NAME).yaml
            {{- else }}
            - {{ print "--provider-addr=" ($values.provider.addr | default (printf "bigfleet-fakecloud.%s.svc:9000" $namespace)) | quote }}
            {{- end }}
            {{- with $values.provider.id }}
            - --provider-id={{ . }}
            {{- end }}
            {{- if $values.provider.plaintext }}
            - --provider-plaintext
            {{- else if .Values.tls.enabled }}
            - --require-tls
            {{- end }}
            {{- if .Values.coordinator.enabled }}
            - --coordinator-addr=bigfleet-coordinator.{{ $namespace }}.svc:{{ .Values.coordinator.service.grpcPort }}
            - --advertise-addr=$(POD_NAME).bigfleet-shard-headless.{{ $namespace }}.svc:{{ $values.service.grpcPort }}
            - --require-assignment={{ gt (int $values.replicas) 1 }}
            {{- end }}
            - --actuation-paused={{ $values.actuationPaused }}
            - --dry-run={{ $values.dryRun }}
            {{- with $values.configureDelay }}
            - {{ print "--configure-delay=" . | quote }}
            {{- end }}
            - --reclaim-cap-fraction={{ $values.reclaimCapFraction }}
            - --empty-rollup-guard={{ $values.emptyRollupGuard }}
            {{- with $values.auditLog }}
            - {{ print "--audit-log=" . | quote }}
            {{- end }}
            {{- include "bigfleet.serverTlsArgs" $it | nindent 12 }}
            {{- range $values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: {{ $values.service.grpcPort }}}
            - {name: metrics, containerPort: {{ $values.service.metricsPort }}}
          volumeMounts:
            - {name: data, mountPath: {{ quote $values.dataDir }}}
            {{- if $values.provider.addrs }}
            - {name: providers, mountPath: /etc/bigfleet/providers, readOnly: true}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/bigfleet/tls, readOnly: true}
            {{- end }}
      volumes:
        {{- if $values.provider.addrs }}
        - name: providers
          configMap:
            name: bigfleet-shard-providers
        {{- end }}
        {{- if .Values.tls.enabled }}
        {{- include "bigfleet.tlsVolume" $it | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- include "bigfleet.claim" $it | nindent 4 }}
{{- with $values.provider.addrs }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-shard-providers") | nindent 2 }}
data:
  {{- range $ordinal, $address := . }}
  bigfleet-shard-{{ $ordinal }}.yaml: {{ dict "provider-addr" $address | toJson | quote }}
  {{- end }}
{{- end }}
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
    - ports:
        - port: grpc
      {{- with .Values.networkPolicy.shardPeers }}
      from: {{ toJson (append . (dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "bigfleet-dashboard")))) }}
      {{- end }}
    {{- include "bigfleet.metricsIngress" . | nindent 4 }}
{{- end }}
{{- include "bigfleet.podMonitor" $it }}
{{- end }}
