{{- if include "bigfleet.enabled" . }}
{{- include "bigfleet.nameAfterRelease" . }}
{{- $it := list $ "bigfleet-karpenter" .Values }}
{{- if eq (toString (.Values.provider).enabled) "false" }}
  {{- fail "provider.enabled=false is no longer needed, because the operator's chart lets the provider reach this cluster: upgrade that chart, and uninstall this release" }}
{{- end }}
{{- $_ := required "image.repository is empty: run `cargo xtask dist --push REGISTRY/bigfleet --provider karpenter`, then add --set image.repository=REGISTRY/bigfleet-karpenter" .Values.image.repository }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  # Two processes would offer different slots.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "bigfleet.selector" $it | nindent 6 }}
  template:
    metadata:
      {{- include "bigfleet.podMetadata" (append $it (dict "checksum/prices" (sha256sum .Values.prices))) | nindent 6 }}
    spec:
      {{- include "bigfleet.pod" $it | nindent 6 }}
      serviceAccountName: {{ include "bigfleet.serviceAccountName" $it }}
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          command: [/bigfleet-provider-karpenter]
          args:
            - --provider=karpenter
            - --reconcile-interval=30s
            - {{ print "--max-slots=" (int .Values.maxSlots) | quote }}
            {{- with .Values.karpenter }}
            - {{ printf "--karpenter-service=%s/%s:%d" .namespace .service (int .port) | quote }}
            {{- end }}
            {{- with .Values.clusterID }}
            - {{ print "--cluster-id=" . | quote }}
            {{- end }}
            {{- if .Values.prices }}
            - --prices=/prices/prices
            {{- end }}
            {{- include "bigfleet.providerArgs" $it | nindent 12 }}
          ports:
            {{- include "bigfleet.providerPorts" $it | nindent 12 }}
          volumeMounts:
            - {name: prices, mountPath: /prices, readOnly: true}
            {{- include "bigfleet.providerMounts" $it | nindent 12 }}
        {{- include "bigfleet.items" (append $it "extraContainers") | nindent 8 }}
      volumes:
        {{- include "bigfleet.providerVolumes" $it | nindent 8 }}
        - name: prices
          configMap:
            name: {{ include "bigfleet.name" $it }}
{{- include "bigfleet.providerObjects" $it }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
data:
  prices: {{ toJson .Values.prices }}
{{- if and .Values.rbac.create .Values.clusterID }}
{{- include "bigfleet.karpenterRoles" (list $ "bigfleet-karpenter" .Values.karpenter) }}
{{- end }}
{{- end }}
