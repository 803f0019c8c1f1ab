apiVersion: v1
kind: Pod
metadata:
  name: {{ print .Release.Name "-preflight" | quote }}
  namespace: {{ quote .Release.Namespace }}
  annotations: {{ merge (dict "helm.sh/hook" "test") .Values.podAnnotations | toJson }}
spec:
  restartPolicy: Never
  {{- include "ec2.pod" (list . true) | nindent 2 }}
