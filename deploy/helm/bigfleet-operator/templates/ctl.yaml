{{- /* The operator listens on loopback, so only a port-forward reaches it. The Service tells `kubectl bigfleet` the port. */}}
{{- if and (include "bigfleet.enabled" .) (include "bigfleet.ctlPort" .) }}
{{- $it := list $ "bigfleet-operator" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "bigfleet.metadata" $it | nindent 2 }}
spec:
  clusterIP: None
  selector:
    {{- include "bigfleet.selector" $it | nindent 4 }}
  ports:
    - {name: grpc, port: {{ include "bigfleet.ctlPort" . }}}
{{- if .Values.rbac.create }}
---
# What `kubectl bigfleet` needs to ask about this cluster. Bind it to users or groups; see docs/security.md.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "bigfleet.metadata" (list $ "bigfleet-operator-viewer") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [services, pods]
    verbs: [get, list]
  # A Deployment's pods have no fixed names. A port-forward over WebSockets begins with a GET.
  - apiGroups: [""]
    resources: [pods/portforward]
    verbs: [get, create]
{{- end }}
{{- end }}
