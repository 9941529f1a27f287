# Clients begin here, and then connect to the names of the pods.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "klamm.name" . }}
  labels: {{- include "klamm.labels" . | nindent 4 }}
spec:
  selector: {{- include "klamm.selector" . | nindent 4 }}
  ports:
    - {name: tcp-client, port: 9092, targetPort: client}
    # With TLS the port serves both HTTP and HTTPS, so a mesh must not take its protocol from its name.
    - {name: http-web, port: 8080, targetPort: web{{ if .Values.tls.secret }}, appProtocol: tcp{{ end }}}
    {{- if include "klamm.registry" . }}
    - {name: tcp-registry, port: 8081, targetPort: registry}
    {{- end }}
  sessionAffinity: ClientIP # each broker has its own sessions of the console
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "klamm.name" . }}-brokers
  labels: {{- include "klamm.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # brokers need each other to become ready
  selector: {{- include "klamm.selector" . | nindent 4 }}
  ports:
    - {name: tcp-client, port: 9092, targetPort: client}
    - {name: tcp-broker, port: 9093, targetPort: broker}
    - {name: tcp-etcd, port: 2380, targetPort: etcd}
