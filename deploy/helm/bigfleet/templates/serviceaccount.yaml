{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "bigfleet.metadata" (list $ .Values.serviceAccount.name) | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
