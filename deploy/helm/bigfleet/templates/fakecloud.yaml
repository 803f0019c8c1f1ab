{{- if include "bigfleet.enabled" . }}
{{- if .Values.fakecloud.enabled }}
{{- $it := list $ "bigfleet-fakecloud" (merge (dict "tls" (dict "secretName" (include "bigfleet.name" (list $ "bigfleet-fakecloud-tls"))) "storage" (dict "size" "1Gi" "storageClassName" .Values.shard.storage.storageClassName)) .Values.fakecloud) }}
{{- $tls := and .Values.tls.enabled (not .Values.shard.provider.plaintext) }}
apiVersion: v1
kind: Service
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  selector:
    {{- include "bigfleet.selector" $it | nindent 4 }}
  ports:
    - {name: grpc, port: 9000}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  serviceName: {{ include "bigfleet.name" $it }}
  replicas: 1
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
            - provider
            - fakecloud
            - --addr=:9000
            - --metrics-addr=:9090
            - --state=/var/lib/bigfleet/provider
            - --seed-profile={{ .Values.fakecloud.seedProfile }}
            {{- with .Values.fakecloud.prices }}
            - {{ print "--prices=" . | quote }}
            {{- end }}
            {{- if $tls }}
            {{- include "bigfleet.serverTlsArgs" $it | nindent 12 }}
            {{- end }}
            {{- range .Values.fakecloud.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: 9000}
            - {name: metrics, containerPort: 9090}
          volumeMounts:
            - {name: data, mountPath: /var/lib/bigfleet}
            {{- if $tls }}
            - {name: tls, mountPath: /etc/bigfleet/tls, readOnly: true}
            {{- end }}
            {{- include "bigfleet.items" (append $it "extraVolumeMounts") | nindent 12 }}
        {{- include "bigfleet.items" (append $it "extraContainers") | nindent 8 }}
      volumes:
        {{- include "bigfleet.items" (append $it "extraVolumes") | nindent 8 }}
        {{- if $tls }}
        {{- include "bigfleet.tlsVolume" $it | nindent 8 }}
        {{- end }}
  {{- if include "bigfleet.hasClaims" . }}
  volumeClaimTemplates:
    {{- include "bigfleet.claim" $it | nindent 4 }}
  {{- else }}
        - {name: data, emptyDir: {}}
  {{- end }}
{{- if .Values.networkPolicy.enabled }}
{{- include "bigfleet.networkPolicy" $it }}
    - ports:
        - port: grpc
      from:
        - podSelector:
            matchLabels:
              {{- include "bigfleet.selector" (list $ "bigfleet-shard") | nindent 14 }}
{{- end }}
{{- include "bigfleet.podMonitor" $it }}
{{- end }}
{{- end }}
