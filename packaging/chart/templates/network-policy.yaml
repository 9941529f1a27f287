{{- /* helm upgrade --reuse-values has no networkPolicy if the chart of 0.3.0 has made the release. */}}
{{- $policy := .Values.networkPolicy | default dict }}
{{- if $policy.enabled }}
{{- if and .Values.monitor.enabled (not $policy.web) }}
{{- fail "the NetworkPolicy would keep Prometheus from the metrics: add its pods to networkPolicy.web" }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "klamm.name" . }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "klamm.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: # the other brokers, and the job that scales
        - podSelector:
            matchLabels: {{- include "klamm.labels" . | nindent 14 }}
    - ports: [{port: 9092}{{ if include "klamm.registry" . }}, {port: 8081}{{ end }}]
      {{- with $policy.clients }}
      from: {{ toJson . }}
      {{- end }}
    {{- if ne .Values.external.type "none" }}
    - ports: [{port: 9094}]
    {{- end }}
    {{- with $policy.web }}
    - ports: [{port: 8080}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
