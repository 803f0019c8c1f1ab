{{- if include "bigfleet.enabled" . }}
{{- include "bigfleet.nameAfterRelease" . }}
{{- $it := list $ "bigfleet-baremetal" .Values }}
{{- $_ := required "image.repository is empty: build deploy/examples/rack/Dockerfile, and name its repository" .Values.image.repository }}
{{- if not (and .Values.inventory.hooks .Values.inventory.machines) }}
  {{- fail "inventory has no hooks or no machines: list both, as in docs/rack.md" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  # One process holds the store.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "bigfleet.selector" $it | nindent 6 }}
  template:
    metadata:
      {{- include "bigfleet.podMetadata" (append $it dict) | nindent 6 }}
    spec:
      {{- include "bigfleet.pod" $it | nindent 6 }}
      serviceAccountName: {{ include "bigfleet.serviceAccountName" $it }}
      automountServiceAccountToken: false
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          command: [/bigfleet]
          args:
            - provider
            - baremetal
            - --inventory=/etc/bigfleet/inventory.yaml
            - --state=/var/lib/bigfleet/state
            {{- include "bigfleet.providerArgs" $it | nindent 12 }}
          ports:
            {{- include "bigfleet.providerPorts" $it | nindent 12 }}
          volumeMounts:
            - {name: files, mountPath: /etc/bigfleet, readOnly: true}
            - {name: state, mountPath: /var/lib/bigfleet}
            - {name: scratch, mountPath: /tmp}
            {{- include "bigfleet.providerMounts" $it | nindent 12 }}
        {{- include "bigfleet.items" (append $it "extraContainers") | nindent 8 }}
      volumes:
        {{- include "bigfleet.providerVolumes" $it | nindent 8 }}
        - name: files
          configMap:
            name: {{ include "bigfleet.name" $it }}
        - name: state
          persistentVolumeClaim:
            claimName: {{ include "bigfleet.name" $it }}
        # Hooks get bootstrap data, which must not reach a disk.
        - name: scratch
          emptyDir: {medium: Memory, sizeLimit: 64Mi}
{{- include "bigfleet.providerObjects" $it }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
data: {{ merge (dict "inventory.yaml" (toYaml .Values.inventory)) .Values.files | toJson }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "bigfleet.metadataWith" (list $ "bigfleet-baremetal" (dict "annotations" (dict "helm.sh/resource-policy" "keep"))) | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: {{ quote .Values.storage.size }}}}
  {{- with .Values.storage.storageClassName }}
  storageClassName: {{ quote . }}
  {{- end }}
{{- end }}
