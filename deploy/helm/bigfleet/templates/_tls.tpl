{{/* Each of these takes (list $ NAME VALUES). */}}

{{/* Not empty when each replica has a Secret of its own. */}}
{{- define "bigfleet.perOrdinal" -}}
{{- $tls := (index . 2).tls }}
{{- if or $tls.perOrdinal (not $tls.secretName) }}yes{{ end }}
{{- end }}

{{/* The Secret's name, or the prefix of the replicas' Secrets. */}}
{{- define "bigfleet.secret" -}}
{{ (index . 2).tls.secretName | default (print (include "bigfleet.name" .) "-tls") }}
{{- end }}

{{- define "bigfleet.serverTlsArgs" -}}
{{- $tls := (index . 0).Values.tls }}
{{- if $tls.enabled -}}
{{ include "bigfleet.tlsArgs" (ternary "/etc/bigfleet/tls/{id}" "/etc/bigfleet/tls" (not (empty (include "bigfleet.perOrdinal" .)))) }}
- --identity-denylist=/etc/bigfleet/tls/denylist
{{- if $tls.crl }}
- --tls-crl=/etc/bigfleet/tls/crl.pem
{{- end }}
{{- end }}
{{- end }}

{{/* The pods of a StatefulSet share one template, so each mounts all replicas' Secrets and reads its own. */}}
{{- define "bigfleet.tlsVolume" -}}
{{- $name := include "bigfleet.name" . }}
{{- $secret := include "bigfleet.secret" . -}}
- name: tls
  projected:
    defaultMode: 0440
    sources:
      - configMap:
          name: {{ include "bigfleet.name" (list (index . 0) "bigfleet-revocations") }}
      {{- if (index . 2).certificateIssuerAddr }}
      - secret:
          name: {{ include "bigfleet.name" (list (index . 0) "bigfleet-cluster-keys") }}
          optional: true
      {{- end }}
      {{- if include "bigfleet.perOrdinal" . }}
      {{- range $ordinal := until (int (index . 2).replicas) }}
      - secret:
          name: {{ $secret }}-{{ $ordinal }}
          items:
            {{- range list "tls.crt" "tls.key" "ca.crt" }}
            - {key: {{ . }}, path: {{ $name }}-{{ $ordinal }}/{{ . }}}
            {{- end }}
      {{- end }}
      {{- else }}
      - secret:
          name: {{ $secret }}
      {{- end }}
{{- end }}

{{/* The Secret with the readonly certificate. bigfleet-stack sets the name, and the default is that of `bigfleet certs`. Takes $. */}}
{{- define "bigfleet.readonlySecret" -}}
{{ .ReadonlySecret | default "bigfleet-dashboard-tls" }}
{{- end }}

{{/* The NetworkPolicy peers in this namespace that may always reach shards and the coordinator, as JSON. Takes $. */}}
{{- define "bigfleet.localPeers" -}}
[{"podSelector": {"matchLabels": {"app.kubernetes.io/name": "bigfleet-dashboard"}}},
 {"podSelector": {"matchLabels": {"app.kubernetes.io/part-of": "bigfleet", "app.kubernetes.io/component": "dashboard"}}}]
{{- end }}
