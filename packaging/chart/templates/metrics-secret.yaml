{{- if and (include "klamm.metricsSecret" .) (not .Values.monitor.tokenSecret) }}
{{- $name := include "klamm.metricsSecret" . }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
data:
  token: {{ lookup "v1" "Secret" .Release.Namespace $name | dig "data" "token" (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
