{{- if not .Values.clusterSecret }}
{{- $name := printf "%s-cluster" (include "klamm.name" .) }}
{{- $data := lookup "v1" "Secret" .Release.Namespace $name | dig "data" nil }}
{{- if not $data }}
{{- $authority := genCA $name 7300 }}
{{- $cert := genSignedCert (include "klamm.name" .) nil (list (printf "*.%s" (include "klamm.domain" .))) 7300 $authority }}
{{- $data = dict "ca.crt" (b64enc $authority.Cert) "tls.crt" (b64enc $cert.Cert) "tls.key" (b64enc $cert.Key) }}
{{- end }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}
