# The values that every chart takes. `cargo xtask e2e-install` looks for each in every workload.
enabled: true
nameOverride: short
fullnameOverride: full
commonLabels: {team: platform}
commonAnnotations: {owner: platform}
global: {imagePullSecrets: [{name: shared}], anything: 1}
image: {repository: r/b, tag: t, digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}
imagePullSecrets: [{name: own}]
serviceAccount: {annotations: {role: r}}
avoidManagedNodes: true
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}, {matchExpressions: [{key: b, operator: Exists}]}]
nodeSelector: {pool: system}
tolerations: [{key: system, operator: Exists}]
podLabels: {tier: one, app.kubernetes.io/name: ignored}
podAnnotations: {note: text}
podSecurityContext: {runAsUser: 1000}
securityContext: {readOnlyRootFilesystem: false}
readinessProbe: {periodSeconds: 7}
topologySpreadConstraints: [{topologyKey: rack, maxSkew: 1, whenUnsatisfiable: DoNotSchedule}]
extraEnv: [{name: A, value: b}]
extraEnvFrom: [{configMapRef: {name: c}}]
extraVolumes: [{name: extra, emptyDir: {}}]
extraVolumeMounts: [{name: extra, mountPath: /extra}]
extraContainers: [{name: side, image: s}]
initContainers: [{name: init, image: i}]
terminationGracePeriodSeconds: 45
