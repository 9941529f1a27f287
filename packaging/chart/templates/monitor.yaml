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
    - port: web
      path: /metrics
      interval: {{ .Values.monitor.interval }}
      {{- with include "klamm.metricsSecret" . }}
      authorization: {credentials: {name: {{ quote . }}, key: token}}
      {{- end }}
      {{- if and .Values.tls.secret (ne (toString (get .Values.config "web.without.tls")) "true") }}
      {{- /* Prometheus connects to the address of a pod. ACME issuers write no ca.crt, and need none. */}}
      {{- $tls := dict "serverName" (printf "%s-0.%s" (include "klamm.name" .) (include "klamm.domain" .)) }}
      {{- $secret := lookup "v1" "Secret" .Release.Namespace .Values.tls.secret }}
      {{- if or (not $secret) (dig "data" "ca.crt" "" $secret) }}
      {{- $_ := set $tls "ca" (dict "secret" (dict "name" .Values.tls.secret "key" "ca.crt")) }}
      {{- end }}
      scheme: https
      tlsConfig: {{ .Values.monitor.tlsConfig | default $tls | toJson }}
      {{- end }}
{{- end }}
