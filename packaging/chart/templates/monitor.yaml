{{- if .Values.monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "klamm.name" . }}
  labels: {{ include "klamm.labels" . | fromYaml | merge (deepCopy .Values.monitor.labels) | toJson }}
spec:
  jobLabel: app.kubernetes.io/name # klamm's alert rules expect the job klamm
  selector:
    matchLabels: {{- include "klamm.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - {port: web, path: /metrics, interval: {{ .Values.monitor.interval }}}
{{- end }}
