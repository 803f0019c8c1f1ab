{{- $labels := dict "app.kubernetes.io/name" .Chart.Name "app.kubernetes.io/instance" .Release.Name }}
{{- $metadata := dict "name" .Release.Name "namespace" .Release.Namespace "labels" $labels }}
{{- if not .Values.nodeClasses }}
  {{- fail "nodeClasses is empty: add one, as in example-values.yaml" }}
{{- end }}
{{- $config := pick .Values "nodeClasses" "interruptionQueue" "onDemandPrices" | toPrettyJson }}
apiVersion: v1
kind: ConfigMap
metadata: {{ toJson $metadata }}
data:
  ec2.yaml: {{ toJson $config }}
---
apiVersion: v1
kind: Service
metadata: {{ merge (dict "annotations" .Values.service.annotations) $metadata | toJson }}
spec:
  type: {{ .Values.service.type }}
  selector: {{ toJson $labels }}
  ports: [{name: grpc, port: 9000}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {{ toJson $metadata }}
spec:
  # Two processes would offer different slots, and each would allow a node class's maximum.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ toJson $labels }}
      # The provider reads its configuration only when it starts.
      annotations: {{ merge (dict "checksum/config" (sha256sum $config)) .Values.podAnnotations | toJson }}
    spec:
      {{- include "ec2.pod" (list . false) | nindent 6 }}
