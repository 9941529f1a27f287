{{- /* A job empties brokers before their pods go, or gives new ones their share. Each step can be repeated. */}}
{{- $name := include "klamm.name" . }}
{{- $before := include "klamm.replicasBefore" . | int }}
{{- $after := int .Values.replicas }}
{{- $moves := list "--yes" "--wait" "--throttle" .Values.scaling.throttle }}
{{- $steps := list }}
{{- range untilStep $after $before 1 | reverse }}
{{- $steps = append $steps (dict "name" (print "remove-" .) "args" (concat (list "broker" "remove" (toString .)) $moves)) }}
{{- end }}
{{- range untilStep $before $after 1 }}
{{- $broker := printf "%s-%d.%s:9093" $name . (include "klamm.domain" $) }}
{{- $steps = append $steps (dict "name" (print "await-" .) "args" (list "cluster" "health" "--wait" "--timeout" "1h" "--brokers" $broker)) }}
{{- /* The id is retired if an earlier upgrade has removed it. */}}
{{- $steps = append $steps (dict "name" (print "admit-" .) "args" (list "broker" "remove" (toString .) "--cancel" "--yes")) }}
{{- end }}
{{- if and (gt $after $before) .Values.scaling.balance }}
{{- $steps = append $steps (dict "name" "balance" "args" (concat (list "cluster" "balance") $moves)) }}
{{- end }}
{{- if $steps }}
{{- $labels := set (include "klamm.labels" . | fromYaml) "app.kubernetes.io/component" "scaling" }}
apiVersion: batch/v1
kind: Job
metadata:
  labels: {{ toJson $labels }}
  {{- if lt $after $before }}
  name: {{ $name }}-scaling
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
  {{- else }}
  {{- /* As a hook, a long balance would fail the release, and an automatic rollback would remove the new brokers. */}}
  name: {{ $name }}-scaling-{{ .Release.Revision }}
  {{- end }}
spec:
  backoffLimit: 2
  {{- if lt $after $before }}
  ttlSecondsAfterFinished: 86400
  {{- end }}
  template:
    metadata:
      labels: {{ merge (dict) $labels .Values.podLabels | toJson }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "klamm.pod" . | nindent 6 }}
      restartPolicy: Never
      volumes: {{- include "klamm.toolVolumes" . | nindent 8 }}
      {{- range $list, $some := dict "initContainers" (initial $steps) "containers" (list (last $steps)) }}
      {{ $list }}:
        {{- range $some }}
        - name: {{ .name }}
          {{- include "klamm.container" $ | nindent 10 }}
          {{- include "klamm.toolResources" $ | nindent 10 }}
          args: {{ toJson .args }}
          env: {{- include "klamm.toolEnv" $ | nindent 12 }}
          volumeMounts: {{- include "klamm.toolMounts" $ | nindent 12 }}
        {{- end }}
      {{- end }}
{{- end }}
