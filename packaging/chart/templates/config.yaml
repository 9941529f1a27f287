{{- $name := include "klamm.name" . }}
{{- $brokers := list }}
{{- range until (int .Values.members) }}
{{- $brokers = append $brokers (printf "%s-%d.%s:9093" $name . (include "klamm.domain" $)) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
data:
  server.properties: |
    {{- include "klamm.settings" . | trim | nindent 4 }}
  admin.properties: |
    bootstrap.servers={{ join "," $brokers }}
    security.protocol=SSL
    ssl.keystore.location=/etc/klamm/cluster
    ssl.truststore.location=/etc/klamm/cluster/ca.crt
  contexts.yaml: |
    contexts:
      cluster:
        brokers: {{ join "," $brokers }}
        commandConfig: /etc/klamm/config/klamm/admin.properties
