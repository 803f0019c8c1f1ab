{{- if .Values.fakecloud.enabled }}
{{- $it := list $ "bigfleet-fakecloud" (merge (dict "tls" (dict "secretName" "bigfleet-fakecloud-tls") "storage" (dict "size" "1Gi" "storageClassName" .Values.shard.storage.storageClassName)) .Values.fakecloud) }}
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
  serviceName: bigfleet-fakecloud
  replicas: 1
  podManagementPolicy: Parallel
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
      {{- if $tls }}
      volumes:
        {{- include "bigfleet.tlsVolume" $it | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    {{- include "bigfleet.claim" $it | nindent 4 }}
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
      from:
        - podSelector:
            matchLabels:
              {{- include "bigfleet.selector" (list $ "bigfleet-shard") | nindent 14 }}
    {{- include "bigfleet.metricsIngress" . | nindent 4 }}
{{- end }}
{{- include "bigfleet.podMonitor" $it }}
{{- end }}
