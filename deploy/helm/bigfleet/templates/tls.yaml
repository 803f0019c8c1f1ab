{{- if include "bigfleet.enabled" . }}
{{- if .Values.tls.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-revocations") | nindent 2 }}
data:
  denylist: {{ join "\n" .Values.tls.deniedIdentities | quote }}
  {{- with .Values.tls.crl }}
  crl.pem: {{ quote . }}
  {{- end }}
{{- end }}
{{- if and .Values.tls.enabled .Values.tls.certManager.enabled }}
{{- $namespace := include "bigfleet.namespace" . }}
{{- $issuer := .Values.tls.certManager.issuerRef }}
{{- if not $issuer.name }}
{{- $issuer = dict "name" (include "bigfleet.name" (list $ "bigfleet-ca")) "kind" "Issuer" }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-ca") | nindent 2 }}
spec:
  isCA: true
  commonName: BigFleet CA
  secretName: {{ $issuer.name }}
  duration: 87600h
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Never}
  issuerRef: {name: {{ include "bigfleet.name" (list $ "bigfleet-self-signed") }}, kind: Issuer}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-ca") | nindent 2 }}
spec:
  ca:
    secretName: {{ $issuer.name }}
{{- end }}
{{- /* By Secret: the identity, and the Services through which it is reached. */}}
{{- $leaves := dict }}
{{- range $role, $suffix := dict "coordinator" "" "shard" "-headless" }}
{{- $values := get $.Values $role }}
{{- $it := list $ (print "bigfleet-" $role) $values }}
{{- $name := include "bigfleet.name" $it }}
{{- range $ordinal := until (ternary (int $values.replicas) 0 $values.enabled) }}
{{- $id := printf "%s-%d" $name $ordinal }}
{{- $leaf := dict "identity" (print $role "/" $id) "services" (list (print $id "." $name $suffix) $name $id) }}
{{- if ($values.standby).enabled }}
{{- $_ := set $leaf "services" (append $leaf.services (printf "%s-standby-%d.%s%s" $name $ordinal $name $suffix)) }}
{{- end }}
{{- if include "bigfleet.perOrdinal" $it }}
{{- $_ := set $leaves (print (include "bigfleet.secret" $it) "-" $ordinal) $leaf }}
{{- else }}
{{- $_ := set $leaves (include "bigfleet.secret" $it) (ternary $leaf (set (deepCopy $leaf) "identity" "admin") (eq $role "shard")) }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.fakecloud.enabled }}
{{- $name := include "bigfleet.name" (list $ "bigfleet-fakecloud") }}
{{- $_ := set $leaves (print $name "-tls") (dict "identity" (print "provider/" $name) "services" (list $name)) }}
{{- end }}
{{- range $secret, $leaf := $leaves }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "bigfleet.metadataWith" (list $ "bigfleet" (dict "name" $secret)) | nindent 2 }}
spec:
  secretName: {{ $secret }}
  duration: {{ $.Values.tls.certManager.duration }}
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  usages: [digital signature, server auth, client auth]
  issuerRef: {{ toJson $issuer }}
  uris: ["bigfleet://{{ $leaf.identity }}"]
  ipAddresses: ["127.0.0.1"]
  dnsNames:
    - localhost
    {{- range $leaf.services }}
    - {{ . }}.{{ $namespace }}.svc
    - {{ . }}.{{ $namespace }}.svc.cluster.local
    {{- end }}
    {{- if hasPrefix "shard/" $leaf.identity }}
    {{- range $.Values.tls.certManager.shardHosts }}
    - {{ quote . }}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
