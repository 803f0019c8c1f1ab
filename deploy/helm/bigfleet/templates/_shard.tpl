{{/* A StatefulSet of shards. Takes (list $ SUFFIX), where SUFFIX is "" or "-standby". */}}
{{- define "bigfleet.shardSet" -}}
{{- $root := index . 0 }}
{{- $suffix := index . 1 }}
{{- $values := deepCopy $root.Values.shard }}
{{- $it := list $root "bigfleet-shard" $values }}
{{- $namespace := include "bigfleet.namespace" $root }}
{{- $name := include "bigfleet.name" $it }}
{{- $policy := include "bigfleet.policyConfigMap" $root }}
{{- $paired := not (empty ($values.standby).enabled) }}
{{- $id := ternary (print $name "-$(POD_INDEX)") "$(POD_NAME)" $paired }}
{{- if $paired }}
  {{- include "bigfleet.addPairValues" $it }}
{{- end }}
{{- /* The first set's selector matches the standby set's pods too, but a StatefulSet manages only the pods it owns. */}}
{{- $labels := empty $suffix | ternary dict (dict "bigfleet.lucy.sh/shard-set" "standby") }}
{{- $_ := set $values "podLabels" (mergeOverwrite ($values.podLabels | default dict) $labels) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "bigfleet.metadataWith" (list $root "bigfleet-shard" (dict "name" (print $name $suffix))) | nindent 2 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ int $values.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "bigfleet.selector" $it | nindent 6 }}
      {{- with $labels }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
  template:
    metadata:
      {{- $checksum := dict "checksum/providers" (toJson $values.provider.addrs | sha256sum) }}
      {{- include "bigfleet.podMetadata" (append $it (empty $values.provider.addrs | ternary dict $checksum)) | nindent 6 }}
    spec:
      {{- include "bigfleet.pod" $it | nindent 6 }}
      serviceAccountName: {{ include "bigfleet.serviceAccountName" (list $root "bigfleet") }}
      automountServiceAccountToken: {{ $paired }}
      containers:
        - {{- include "bigfleet.container" $it | nindent 10 }}
          args:
            - shard
            - --id={{ $id }}
            - {{ print "--data-dir=" $values.dataDir | quote }}
            - --listen=:{{ $values.service.grpcPort }}
            - --metrics-addr=:{{ $values.service.metricsPort }}
            {{- if $values.provider.addrs }}
            - --config=/etc/bigfleet/providers/{{ $id }}.yaml
            {{- else if or $values.provider.addr $root.Values.fakecloud.enabled }}
            - {{ print "--provider-addr=" ($values.provider.addr | default (printf "%s.%s.svc:9000" (include "bigfleet.name" (list $root "bigfleet-fakecloud")) $namespace)) | quote }}
            {{- end }}
            {{- $plaintext := false }}
            {{- range $provider, $options := $values.providers }}
            - {{ printf "--provider=%s=%s" $provider $options.addr | quote }}
            {{- range $key, $value := omit $options "addr" }}
            - {{ printf "--provider-option=%s.%s=%v" $provider (kebabcase $key) $value | quote }}
            {{- end }}
            {{- $plaintext = or $plaintext $options.plaintext }}
            {{- end }}
            {{- with $values.provider.id }}
            - --provider-id={{ . }}
            {{- end }}
            {{- if $values.provider.plaintext }}
            - --provider-plaintext
            {{- else if and $root.Values.tls.enabled (not $plaintext) }}
            - --require-tls
            {{- end }}
            {{- if $root.Values.coordinator.enabled }}
            - --coordinator-addr={{ include "bigfleet.name" (list $root "bigfleet-coordinator") }}.{{ $namespace }}.svc:{{ $root.Values.coordinator.service.grpcPort }}
            {{- end }}
            {{- if or $root.Values.coordinator.enabled $paired }}
            - --advertise-addr=$(POD_NAME).{{ $name }}-headless.{{ $namespace }}.svc:{{ $values.service.grpcPort }}
            {{- end }}
            {{- if $root.Values.coordinator.enabled }}
            - --require-assignment={{ gt (int $values.replicas) 1 }}
            {{- end }}
            {{- if $paired }}
            - --leader-elect
            {{- with $values.standby.leaseDuration }}
            - --leader-elect-lease-duration={{ . }}
            {{- end }}
            {{- end }}
            {{- if $policy }}
            - --policy-file=/etc/bigfleet/policy/policy.yaml
            {{- end }}
            - --actuation-paused={{ $values.actuationPaused }}
            - --dry-run={{ $values.dryRun }}
            {{- with $values.configureDelay }}
            - {{ print "--configure-delay=" . | quote }}
            {{- end }}
            - --reclaim-cap-fraction={{ $values.reclaimCapFraction }}
            - --empty-rollup-guard={{ $values.emptyRollupGuard }}
            {{- with $values.auditLog }}
            - {{ print "--audit-log=" . | quote }}
            {{- end }}
            {{- with $values.certificateIssuerAddr }}
            - {{ print "--certificate-issuer-addr=" . | quote }}
            - --cluster-keys-file=/etc/bigfleet/tls/cluster-keys.json
            {{- end }}
            {{- include "bigfleet.serverTlsArgs" $it | nindent 12 }}
            {{- range $values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: {{ $values.service.grpcPort }}}
            - {name: metrics, containerPort: {{ $values.service.metricsPort }}}
          volumeMounts:
            - {name: data, mountPath: {{ quote $values.dataDir }}}
            {{- if $values.provider.addrs }}
            - {name: providers, mountPath: /etc/bigfleet/providers, readOnly: true}
            {{- end }}
            {{- if $policy }}
            - {name: policy, mountPath: /etc/bigfleet/policy, readOnly: true}
            {{- end }}
            {{- if $root.Values.tls.enabled }}
            - {name: tls, mountPath: /etc/bigfleet/tls, readOnly: true}
            {{- end }}
            {{- include "bigfleet.items" (append $it "extraVolumeMounts") | nindent 12 }}
        {{- include "bigfleet.items" (append $it "extraContainers") | nindent 8 }}
      volumes:
        {{- include "bigfleet.items" (append $it "extraVolumes") | nindent 8 }}
        {{- if $values.provider.addrs }}
        - name: providers
          configMap:
            name: {{ $name }}-providers
        {{- end }}
        {{- with $policy }}
        - name: policy
          configMap:
            name: {{ quote . }}
        {{- end }}
        {{- if $root.Values.tls.enabled }}
        {{- include "bigfleet.tlsVolume" $it | nindent 8 }}
        {{- end }}
  {{- if include "bigfleet.hasClaims" $root }}
  volumeClaimTemplates:
    {{- include "bigfleet.claim" $it | nindent 4 }}
  {{- else }}
        - {name: data, emptyDir: {}}
  {{- end }}
{{- end }}

{{/* Adds to VALUES what the pods of a shard with a standby need. Takes (list $ NAME VALUES). */}}
{{- define "bigfleet.addPairValues" -}}
{{- $values := index . 2 }}
{{- $pod := include "bigfleet.podValues" . | fromJson }}
{{- $label := "apps.kubernetes.io/pod-index" }}

{{- $index := dict "name" "POD_INDEX" "valueFrom" (dict "fieldRef" (dict "fieldPath" (printf "metadata.labels['%s']" $label))) }}
{{- $_ := set $values "extraEnv" (prepend ($values.extraEnv | default list) $index) }}

{{- /* A standby never passes /readyz, which would block rollouts and `helm --wait`. */}}
{{- $probe := $values.readinessProbe | default dict }}
{{- range $key, $value := dict "httpGet" (dict "path" "/healthz" "port" "metrics") "periodSeconds" 2 "timeoutSeconds" 2 }}
  {{- if not (hasKey $pod.readinessProbe $key) }}{{ $_ := set $probe $key $value }}{{ end }}
{{- end }}
{{- $_ := set $values "readinessProbe" $probe }}

{{- /* matchLabelKeys separates only the two pods of one shard, so two nodes are enough for any number of shards. */}}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $shards := dict "matchLabels" (include "bigfleet.selector" . | fromYaml) }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $shards "matchLabelKeys" (list $label) }}
{{- $terms := append (get ($pod.affinity.podAntiAffinity | default dict) $required | default list) $apart }}
{{- $_ := set $values "affinity" (mergeOverwrite $pod.affinity (dict "podAntiAffinity" (dict $required $terms))) }}
{{- end }}

{{/* The name of the ConfigMap with the fleet policy, or empty if there is no policy. Takes $. */}}
{{- define "bigfleet.policyConfigMap" -}}
{{- if .Values.shard.policy }}
{{- include "bigfleet.name" (list . "bigfleet-shard-policy") }}
{{- else }}
{{- .Values.shard.existingPolicyConfigMap | default "" }}
{{- end }}
{{- end }}

{{/* The policy file. Takes $. */}}
{{- define "bigfleet.policy" -}}
{{- $policy := deepCopy .Values.shard.policy }}
{{- /* With a coordinator and fleet limits, a shard without a share buys nothing. Without shares, each would count the whole commitments. */}}
{{- if and .Values.coordinator.enabled (or ($policy.fleet).limits $policy.commitments $policy.reservations) (not ($policy.fleet).shares) }}
  {{- $shares := dict }}
  {{- range until (int .Values.shard.replicas) }}
    {{- $_ := set $shares (include "bigfleet.name" (list $ (print "bigfleet-shard-" .))) 1 }}
  {{- end }}
  {{- $_ := set $policy "fleet" (set ($policy.fleet | default dict) "shares" $shares) }}
{{- end -}}
{{ toYaml (set $policy "format" "bigfleet.policy/v1") }}
{{- end }}

{{/* The paragraphs of NOTES.txt about the policy and the standby. Takes $. */}}
{{- define "bigfleet.shardNotes" -}}
{{- if not (include "bigfleet.policyConfigMap" .) }}

No fleet policy is set, so only each cluster's own pools limit its machines, and nothing limits its priorities. Set
shard.policy; see docs/policy.md.
{{- end }}
{{- if (.Values.shard.standby).enabled }}

Each shard has a standby, which stays Pending unless it can run on another node. See docs/standby.md.
{{- end }}
{{- end }}
