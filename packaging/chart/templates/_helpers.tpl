{{/* The name of the StatefulSet, and the beginning of all other names. */}}
{{- define "klamm.name" -}}
{{- contains "klamm" .Release.Name | ternary .Release.Name (printf "%s-klamm" .Release.Name) | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{- define "klamm.account" -}}
{{ (.Values.serviceAccount).name | default (include "klamm.name" .) | quote }}
{{- end -}}

{{/* The host of a broker is the name of its pod in this domain. */}}
{{- define "klamm.domain" -}}
{{ include "klamm.name" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "klamm.labels" -}}
app.kubernetes.io/name: klamm
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "klamm.selector" -}}
{{ include "klamm.labels" . }}
app.kubernetes.io/component: broker
{{- end -}}

{{/* The security protocol of the listeners for clients. */}}
{{- define "klamm.protocol" -}}
{{ if .Values.sasl.enabled }}SASL_{{ end }}{{ if .Values.tls.secret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end -}}

{{/* Not empty if the console is on. The reused values of a release of 0.3.0 have no console. */}}
{{- define "klamm.console" -}}
{{ if dig "enabled" true (.Values.console | default dict) }}on{{ end }}
{{- end -}}

{{/* Not empty if the schema registry is on. The reused values of earlier releases have none. */}}
{{- define "klamm.registry" -}}
{{ if (.Values.schemaRegistry).enabled }}on{{ end }}
{{- end -}}

{{/* The number of brokers before this upgrade. It is that of the values if helm cannot ask the cluster. */}}
{{- define "klamm.replicasBefore" -}}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace (include "klamm.name" .) | dig "spec" "replicas" .Values.replicas | int -}}
{{- end -}}

{{/* What the pods of brokers and of jobs share. */}}
{{- define "klamm.pod" -}}
enableServiceLinks: false # a service named kafka would add variables that look like settings
automountServiceAccountToken: false
{{- with .Values.podSecurityContext }}
securityContext: {{ toJson . }}
{{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end -}}

{{- define "klamm.container" -}}
image: {{ required "set image to the image that you have built with `make image` and pushed: no public registry has klamm" .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{- define "klamm.toolResources" -}}
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 1Gi}
{{- end -}}

{{/* With these variables, mounts and volumes, klamm's commands reach the brokers and have all rights. */}}
{{- define "klamm.toolEnv" -}}
- {name: XDG_CONFIG_HOME, value: /etc/klamm/config}
- {name: KLAMM_CONTEXT, value: cluster}
{{- end -}}

{{- define "klamm.toolMounts" -}}
- {name: config, mountPath: /etc/klamm/config/klamm, readOnly: true}
- {name: cluster, mountPath: /etc/klamm/cluster, readOnly: true}
{{- end -}}

{{- define "klamm.toolVolumes" -}}
- name: config
  configMap: {name: {{ include "klamm.name" . }}}
- name: cluster
  secret: {secretName: {{ .Values.clusterSecret | default (printf "%s-cluster" (include "klamm.name" .)) | quote }}, defaultMode: 288}
{{- end -}}

{{/* The secret with web.metrics.token. Empty if the metrics need no token, or if config or env has one. */}}
{{- define "klamm.metricsSecret" -}}
{{- $v := .Values -}}
{{- $hasOwn := hasKey $v.config "web.metrics.token" -}}
{{- range $v.env }}{{ if hasSuffix "_WEB_METRICS_TOKEN" .name }}{{ $hasOwn = true }}{{ end }}{{ end -}}
{{- if $v.monitor.tokenSecret -}}
{{ $v.monitor.tokenSecret }}
{{- else if and (not $hasOwn) (or $v.sasl.enabled (eq $v.tls.clientAuth "required") $v.authorization.enabled) -}}
{{ include "klamm.name" . }}-metrics
{{- end -}}
{{- end -}}
