{{- /*
Refuses a name under which the provider would lose sight of running Machines. Whoever creates the role may list them.
`lookup` finds nothing in `helm template`, so there the provider's log is the only warning.
*/}}
{{- if and .Values.rbac.create (.Capabilities.APIVersions.Has "cluster.x-k8s.io/v1beta2/Machine") }}
{{- $name := .Values.providerName | default (print .Release.Namespace "." .Release.Name) }}
{{- $owners := dict }}
{{- range (lookup "cluster.x-k8s.io/v1beta2" "Machine" .Values.watchNamespace "").items }}
  {{- with get (.metadata.labels | default dict) "bigfleet-provider" }}
    {{- $_ := set $owners . true }}
  {{- end }}
{{- end }}
{{- $others := keys (omit $owners $name) | sortAlpha | join ", " }}
{{- if and .Release.IsInstall $others (not .Values.providerName) (not (hasKey $owners $name)) }}
  {{- fail (printf "there are Machines of the provider %s, and this release would be the provider %s. If it replaces that release, set providerName to the old name. If it is a separate installation, set providerName=%s" $others $name $name) }}
{{- end }}
{{- with lookup "apps/v1" "Deployment" .Release.Namespace .Release.Name }}
  {{- range .spec.template.spec.containers }}
    {{- $former := .args | default list | first | toString | trimPrefix "--provider=" }}
    {{- if and (ne $former $name) (hasKey $owners $former) (not (hasKey $owners $name)) }}
      {{- fail (printf "the provider %s still has Machines, which the provider %s would not see; set providerName=%s until they are gone" $former $name $former) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
