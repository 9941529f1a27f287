{{- $name := include "klamm.name" . }}
{{- $external := .Values.external }}
{{- if ne $external.type "none" }}
{{- range until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ . }}
  labels: {{- include "klamm.labels" $ | nindent 4 }}
  annotations: {{ toJson $external.annotations | replace "{id}" (toString .) }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: true # a broker leads partitions before it is in sync in all
  selector:
    {{- include "klamm.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ . }}
  ports:
    - name: tcp-external
      port: {{ int $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort . }}
      {{- end }}
{{- end }}
{{- end }}
{{- if eq $external.type "NodePort" }}
---
# The port of each broker, because the variables of a pod cannot add.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-ports
  labels: {{- include "klamm.labels" . | nindent 4 }}
data:
  {{- range until (int .Values.replicas) }}
  {{ quote . }}: {{ add $external.firstNodePort . | quote }}
  {{- end }}
{{- end }}
