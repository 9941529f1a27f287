{{- $name := include "klamm.name" . }}
{{- $v := .Values }}
{{- $selector := dict "matchLabels" (include "klamm.selector" . | fromYaml) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
  annotations:
    klamm/members: {{ quote $v.members }}
    klamm/pod: {{ include "klamm.brokerChecksum" . | quote }}
spec:
  replicas: {{ int $v.replicas }}
  serviceName: {{ $name }}-brokers
  podManagementPolicy: Parallel # one pod alone is never ready; restarts.yaml guards the updates
  selector: {{ toJson $selector }}
  template: {{- include "klamm.broker" . | trim | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $v.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $v.storage.size }}}
