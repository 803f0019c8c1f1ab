{{- if include "bigfleet.enabled" . }}
{{- if .Values.coordinator.enabled }}
{{- $values := .Values.coordinator }}
{{- $it := list $ "bigfleet-coordinator" $values }}
{{- $host := printf "%s.%s.svc" (include "bigfleet.name" $it) (include "bigfleet.namespace" .) }}
{{- $replicas := int $values.replicas }}
apiVersion: v1
kind: Service
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  clusterIP: None
  # No replica is ready before they have found each other.
  publishNotReadyAddresses: true
  selector:
    {{- include "bigfleet.selector" $it | nindent 4 }}
  ports:
    - {name: grpc, port: {{ $values.service.grpcPort }}}
    - {name: raft, port: {{ $values.service.raftPort }}}
    - {name: metrics, port: {{ $values.service.metricsPort }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  serviceName: {{ include "bigfleet.name" $it }}
  replicas: {{ $replicas }}
  # In order, a full restart would wait for ever for the first replica to be ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "bigfleet.selector" $it | nindent 6 }}
  template:
    metadata:
      {{- include "bigfleet.podMetadata" (append $it dict) | nindent 6 }}
    spec:
      {{- include "bigfleet.pod" $it | nindent 6 }}
      serviceAccountName: {{ include "bigfleet.serviceAccountName" (list $ "bigfleet") }}
      automountServiceAccountToken: false
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          args:
            - coordinator
            - --id=$(POD_NAME)
            - {{ print "--data-dir=" $values.dataDir | quote }}
            - --listen=:{{ $values.service.grpcPort }}
            - --raft-bind=:{{ $values.service.raftPort }}
            - --metrics-addr=:{{ $values.service.metricsPort }}
            - --raft-advertise=$(POD_NAME).{{ $host }}:{{ $values.service.raftPort }}
            - --join-addr={{ $host }}:{{ $values.service.grpcPort }}
            - --bootstrap={{ $values.bootstrap }}
            - --bootstrap-expect={{ $replicas }}
            {{- if $values.snapshotExport.existingClaim }}
            - --snapshot-export-dir=/var/lib/bigfleet-export
            {{- end }}
            {{- include "bigfleet.serverTlsArgs" $it | nindent 12 }}
            {{- range $values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: {{ $values.service.grpcPort }}}
            - {name: raft, containerPort: {{ $values.service.raftPort }}}
            - {name: metrics, containerPort: {{ $values.service.metricsPort }}}
          volumeMounts:
            - {name: data, mountPath: {{ quote $values.dataDir }}}
            {{- if $values.snapshotExport.existingClaim }}
            - {name: export, mountPath: /var/lib/bigfleet-export}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/bigfleet/tls, readOnly: true}
            {{- end }}
            {{- include "bigfleet.items" (append $it "extraVolumeMounts") | nindent 12 }}
        {{- include "bigfleet.items" (append $it "extraContainers") | nindent 8 }}
      volumes:
        {{- include "bigfleet.items" (append $it "extraVolumes") | nindent 8 }}
        {{- with $values.snapshotExport.existingClaim }}
        - name: export
          persistentVolumeClaim:
            claimName: {{ quote . }}
        {{- end }}
        {{- if .Values.tls.enabled }}
        {{- include "bigfleet.tlsVolume" $it | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- include "bigfleet.claim" $it | nindent 4 }}
{{- if gt $replicas 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  minAvailable: {{ add1 (div $replicas 2) }}
  selector:
    matchLabels:
      {{- include "bigfleet.selector" $it | nindent 6 }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
{{- include "bigfleet.networkPolicy" $it }}
    - ports:
        - port: raft
        - port: grpc
      from:
        - podSelector:
            matchLabels:
              {{- include "bigfleet.selector" $it | nindent 14 }}
    - ports:
        - port: grpc
      from:
        - podSelector:
            matchLabels:
              {{- include "bigfleet.selector" (list $ "bigfleet-shard") | nindent 14 }}
        {{- range concat (include "bigfleet.localPeers" . | fromJsonArray) (.Values.networkPolicy.coordinatorPeers | default list) }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
{{- include "bigfleet.podMonitor" $it }}
{{- end }}
{{- end }}
