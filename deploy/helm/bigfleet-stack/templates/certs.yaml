{{- $parts := dict }}
{{- include "bigfleet.stack.parts" (list $ $parts) }}
{{- $root := $parts.bigfleet }}
{{- if include "bigfleet.enabled" $root }}
{{- $hub := $root.Values }}
{{- $operator := $parts.operator.Values }}
{{- $dashboard := $parts.dashboard.Values }}
{{- $prefix := include "bigfleet.name" (list $root "bigfleet") }}
{{- $it := list $root "bigfleet-certs" .Values.certs }}

{{- /* The identity for each Secret. The dashboard's also serves `kubectl bigfleet`. */}}
{{- $issued := dict }}
{{- if and $hub.tls.enabled (not $hub.tls.certManager.enabled) }}
  {{- $_ := set $issued $dashboard.tls.secretName "readonly" }}
  {{- if and $operator.enabled (not $operator.tls.key) }}
    {{- $_ := set $issued $operator.tls.secretName (print "cluster/" $operator.clusterID) }}
  {{- end }}
  {{- range $role := list "shard" "coordinator" }}
    {{- $values := get $hub $role }}
    {{- $server := list $root (print "bigfleet-" $role) $values }}
    {{- range $ordinal := until (ternary (int $values.replicas) 0 $values.enabled) }}
      {{- $identity := printf "%s/%s-%s-%d" $role $prefix $role $ordinal }}
      {{- if include "bigfleet.perOrdinal" $server }}
        {{- $_ := set $issued (printf "%s-%d" (include "bigfleet.secret" $server) $ordinal) $identity }}
      {{- else }}
        {{- $_ := set $issued (include "bigfleet.secret" $server) (ternary $identity "admin" (eq $role "shard")) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- range $hub.shard.providers }}{{ with .id }}
    {{- $_ := set $issued (print . "-tls") (print "provider/" .) }}
  {{- end }}{{ end }}
  {{- range compact (list $hub.shard.provider.id (ternary (print $prefix "-fakecloud") "" $hub.fakecloud.enabled)) }}
    {{- $_ := set $issued (print . "-tls") (print "provider/" .) }}
  {{- end }}
{{- end }}
{{- $token := ternary $dashboard.auth.tokenSecretName "" (and $dashboard.enabled (eq $dashboard.auth.mode "token")) }}

{{- if and .Values.certs.enabled (or $issued $token) }}
{{- /* Only this pod may read the CA, so it does not share the shard's service account. */}}
{{- $_ := set $hub.serviceAccount "name" "" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  replicas: 1
  # Two pods with different arguments would undo each other's work.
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
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          args:
            - certs
            - keep
            - --namespace={{ include "bigfleet.namespace" $root }}
            - --ca-secret={{ $prefix }}-ca
            {{- $pairs := list }}
            {{- range $secret, $identity := $issued }}
            {{- $pairs = append $pairs (print $secret "=" $identity) }}
            {{- end }}
            - {{ print "--secrets=" (join "," $pairs) | quote }}
            - {{ print "--token-secret=" $token | quote }}
            - --days={{ .Values.certs.days }}
            {{- if $issued }}
            - --listen=:7782
            - --keys-secret={{ $prefix }}-cluster-keys
            {{- end }}
            - --metrics-addr=:8782
            {{- range .Values.certs.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 8782}
            - {name: grpc, containerPort: 7782}
          volumeMounts:
            - {name: scratch, mountPath: /tmp}
            {{- include "bigfleet.items" (append $it "extraVolumeMounts") | nindent 12 }}
        {{- include "bigfleet.items" (append $it "extraContainers") | nindent 8 }}
      volumes:
        {{- include "bigfleet.items" (append $it "extraVolumes") | nindent 8 }}
        # Keys pass through it, and must not reach a disk.
        - name: scratch
          emptyDir: {medium: Memory, sizeLimit: 8Mi}
{{- if $issued }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  # One faulty Secret makes the pod unready, and must not stop the renewals of other clusters.
  publishNotReadyAddresses: true
  selector:
    {{- include "bigfleet.selector" $it | nindent 4 }}
  ports:
    - {name: grpc, port: 7782}
{{- end }}
{{- include "bigfleet.serviceAccount" $it }}
{{- if $hub.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
rules:
  # They are created by server-side apply, so the names restrict `create` too.
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ concat (list (print $prefix "-ca") (print $prefix "-cluster-keys") $token) (keys $issued) | compact | sortAlpha | toJson }}
    verbs: [get, create, patch]
{{- include "bigfleet.binding" (append (initial $it) "Role") }}
{{- end }}
{{- if $hub.networkPolicy.enabled }}
{{- include "bigfleet.networkPolicy" $it }}
    - ports:
        - port: grpc
      from:
        - podSelector:
            matchLabels:
              {{- include "bigfleet.selector" (list $root "bigfleet-shard") | nindent 14 }}
{{- end }}
{{- end }}

{{- if and $hub.tls.enabled $hub.tls.certManager.enabled }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "bigfleet.metadata" (list $root "bigfleet-readonly") | nindent 2 }}
spec:
  secretName: {{ $dashboard.tls.secretName }}
  secretTemplate:
    labels: {bigfleet.lucy.sh/identity: readonly}
  duration: {{ $hub.tls.certManager.duration }}
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  usages: [digital signature, client auth]
  issuerRef: {{ toJson $operator.tls.certManager.issuerRef }}
  uris: ["bigfleet://readonly"]
{{- if $parts.karpenterProvider.Values.enabled }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "bigfleet.metadata" (list $parts.karpenterProvider "bigfleet-karpenter") | nindent 2 }}
spec:
  secretName: {{ $parts.karpenterProvider.Values.tls.secretName | default (print $hub.shard.provider.id "-tls") }}
  duration: {{ $hub.tls.certManager.duration }}
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  usages: [digital signature, server auth]
  issuerRef: {{ toJson $operator.tls.certManager.issuerRef }}
  dnsNames: [{{ $hub.shard.provider.addr | splitList ":" | first | quote }}]
  uris: ["bigfleet://provider/{{ $hub.shard.provider.id }}"]
{{- end }}
{{- end }}
{{- end }}
