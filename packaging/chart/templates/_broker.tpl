{{/* The template of a broker's pod. Each change of it restarts all brokers. */}}
{{- define "klamm.broker" }}
{{- $name := include "klamm.name" . }}
{{- $v := .Values }}
{{- $selector := dict "matchLabels" (include "klamm.selector" . | fromYaml) }}
{{- $hasNodePorts := eq $v.external.type "NodePort" }}
metadata:
  labels: {{ merge (dict) $selector.matchLabels $v.podLabels | toJson }}
  annotations:
    klamm/settings: {{ print (include "klamm.settings" .) (ternary $v.external.firstNodePort "" $hasNodePorts) | sha256sum | quote }}
    {{- with ($v.serviceAccount).annotations }}
    klamm/account: {{ toJson . | sha256sum | quote }} # only a new pod gets a new role
    {{- end }}
    {{- with $v.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- include "klamm.pod" . | nindent 2 }}
  serviceAccountName: {{ include "klamm.account" . }}
  terminationGracePeriodSeconds: {{ add $v.stopWaitSeconds 60 }} # a broker stops within 45 s
  {{- $apart := dict "labelSelector" $selector "topologyKey" "kubernetes.io/hostname" }}
  {{- if eq $v.antiAffinity "required" }}
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $apart }}]
  {{- else if eq $v.antiAffinity "preferred" }}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $apart }}}]
  {{- end }}
  {{- if $v.rackLabel }}
  topologySpreadConstraints:
    - {topologyKey: {{ quote $v.rackLabel }}, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, labelSelector: {{ toJson $selector }}}
  {{- end }}
  {{- if or $v.rackLabel ($v.bucket).restoreAt }}
  initContainers:
  {{- end }}
  {{- if $v.rackLabel }}
    - name: rack
      {{- include "klamm.container" . | nindent 6 }}
      {{- include "klamm.toolResources" . | nindent 6 }}
      args: [image, node-label, $(NODE_NAME), {{ quote $v.rackLabel }}, /etc/klamm/rack/rack]
      env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
      volumeMounts:
        - {name: rack, mountPath: /etc/klamm/rack}
        - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
  {{- end }}
  {{- with ($v.bucket).restoreAt }}
    - name: restore
      {{- include "klamm.container" $ | nindent 6 }}
      args: [cluster, restore, {{ required "bucket.restoreAt needs bucket.url" (or $v.bucket.restoreFrom $v.bucket.url) | quote }}, --if-empty, --at, {{ quote . }},
        --config, /etc/klamm/config/klamm/server.properties, --brokers, {{ until (int $v.replicas) | join "," | quote }}]
      {{- include "klamm.brokerInputs" $ | nindent 6 }}
  {{- end }}
  containers:
    - name: klamm
      {{- include "klamm.container" . | nindent 6 }}
      args: [/etc/kafka/docker/run, /etc/klamm/config/klamm/server.properties]
      {{- include "klamm.brokerInputs" . | nindent 6 }}
      ports:
        - {name: client, containerPort: 9092}
        - {name: broker, containerPort: 9093}
        {{- if ne $v.external.type "none" }}
        - {name: external, containerPort: 9094}
        {{- end }}
        - {name: etcd, containerPort: 2380}
        - {name: web, containerPort: 8080}
        {{- if include "klamm.registry" . }}
        - {name: registry, containerPort: 8081}
        {{- end }}
      # /healthz answers from the first moment, also while the logs are checked, so there is no startup probe.
      livenessProbe:
        httpGet: {path: /healthz, port: web}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      # An update continues when the broker has caught up. The loss of another broker does not fail this probe.
      readinessProbe:
        httpGet: {path: /insyncz, port: web}
        periodSeconds: 2
        timeoutSeconds: 5
      lifecycle:
        preStop:
          exec:
            command: [sh, -c, "klamm broker can-stop $KAFKA_BROKER_ID --accept-unavoidable --wait --timeout {{ int $v.stopWaitSeconds }}s"]
  volumes:
    # It outlasts a crash of the container, and has the proof that the crash has cost no records.
    - {name: shm, emptyDir: {medium: Memory}}
    {{- include "klamm.toolVolumes" . | nindent 4 }}
    {{- with $v.tls.secret }}
    - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 288}}
    {{- end }}
    {{- with ($v.bucket).secret }}
    - {name: bucket-access, secret: {secretName: {{ quote . }}, defaultMode: 288}}
    {{- end }}
    {{- with ($v.bucket).keySecret }}
    - {name: bucket-key, secret: {secretName: {{ quote . }}, defaultMode: 288}}
    {{- end }}
    {{- with $v.sasl.usersSecret }}
    - {name: users, secret: {secretName: {{ quote . }}, defaultMode: 288}}
    {{- end }}
    {{- if $v.rackLabel }}
    - {name: rack, emptyDir: {}}
    - name: account
      projected:
        sources:
          - serviceAccountToken: {path: token}
          - configMap: {name: kube-root-ca.crt}
    {{- end }}
    {{- if $hasNodePorts }}
    - {name: ports, configMap: {name: {{ $name }}-ports}}
    {{- end }}
    {{- with $v.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}

{{/* What a container needs to read the configuration of its broker. */}}
{{- define "klamm.brokerInputs" -}}
{{- $v := .Values -}}
env:
  - {name: KAFKA_BROKER_ID, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
  - {name: NODE_ADDRESS, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
  - {name: KAFKA_ADVERTISED_LISTENERS, value: {{ include "klamm.advertised" . | quote }}}
  {{- include "klamm.toolEnv" . | nindent 2 }}
  {{- with ($v.bucket).secret }}
  - {name: AWS_ACCESS_KEY_ID_FILE, value: /etc/klamm/bucket-access/AWS_ACCESS_KEY_ID}
  - {name: AWS_SECRET_ACCESS_KEY_FILE, value: /etc/klamm/bucket-access/AWS_SECRET_ACCESS_KEY}
  {{- end }}
  {{- /* It is not in server.properties, which also reaches the pods of the former revision, without this secret. */}}
  {{- with include "klamm.metricsSecret" . }}
  - {name: KLAMM_WEB_METRICS_TOKEN, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: token}}}
  {{- end }}
  {{- with $v.env }}{{ toYaml . | nindent 2 }}{{ end }}
resources: {{ toJson $v.resources }}
volumeMounts:
  - {name: data, mountPath: /data}
  - {name: shm, mountPath: /dev/shm}
  {{- include "klamm.toolMounts" . | nindent 2 }}
  {{- if $v.tls.secret }}
  - {name: tls, mountPath: /etc/klamm/tls, readOnly: true}
  {{- end }}
  {{- if ($v.bucket).secret }}
  - {name: bucket-access, mountPath: /etc/klamm/bucket-access, readOnly: true}
  {{- end }}
  {{- if ($v.bucket).keySecret }}
  - {name: bucket-key, mountPath: /etc/klamm/bucket-key, readOnly: true}
  {{- end }}
  {{- if $v.sasl.usersSecret }}
  - {name: users, mountPath: /etc/klamm/users, readOnly: true}
  {{- end }}
  {{- if $v.rackLabel }}
  - {name: rack, mountPath: /etc/klamm/rack, readOnly: true}
  {{- end }}
  {{- if eq $v.external.type "NodePort" }}
  - {name: ports, mountPath: /etc/klamm/ports, readOnly: true}
  {{- end }}
  {{- with $v.extraVolumeMounts }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{- define "klamm.brokerChecksum" -}}
{{ include "klamm.broker" . | fromYaml | toJson | sha256sum }}
{{- end -}}
