{{/* server.properties. It must not depend on replicas, or scaling would restart all brokers. */}}
{{- define "klamm.settings" -}}
{{- $v := .Values }}
{{- $members := list }}
{{- range until (int $v.members) }}
{{- $members = append $members (printf "%d@%s-%d.%s:2380" . (include "klamm.name" $) . (include "klamm.domain" $)) }}
{{- end }}
{{- $external := ne $v.external.type "none" }}
{{- $protocol := include "klamm.protocol" . }}
{{- $own := dict
  "listeners" (print "CLIENT://:9092,BROKER://:9093" (ternary ",EXTERNAL://:9094" "" $external))
  "listener.security.protocol.map" (printf "CLIENT:%s,BROKER:SSL,EXTERNAL:%s" $protocol $protocol)
  "inter.broker.listener.name" "BROKER"
  "listener.name.broker.ssl.keystore.location" "/etc/klamm/cluster"
  "listener.name.broker.ssl.truststore.location" "/etc/klamm/cluster/ca.crt"
  "listener.name.broker.ssl.client.auth" "required"
  "listener.name.broker.ssl.principal.mapping.rules" "RULE:^.*$/klamm-broker/"
  "log.dirs" "/data/log"
  "etcd.data.dir" "/data/etcd"
  "etcd.cluster" (join "," $members)
  "etcd.tls.ca" "/etc/klamm/cluster/ca.crt"
  "etcd.tls.cert" "/etc/klamm/cluster/tls.crt"
  "etcd.tls.key" "/etc/klamm/cluster/tls.key"
  "web.listen" "0.0.0.0:8080"
}}
{{- if $v.tls.secret }}
{{- $own = merge $own (dict "ssl.keystore.location" "/etc/klamm/tls" "listener.name.client.ssl.client.auth" $v.tls.clientAuth) }}
{{- if $external }}{{ $_ := set $own "listener.name.external.ssl.client.auth" $v.tls.clientAuth }}{{ end }}
{{- end }}
{{- if $v.authorization.enabled }}
{{- $own = merge $own (dict "authorizer.class.name" "kafka.security.authorizer.AclAuthorizer"
  "super.users" (prepend $v.authorization.superUsers "User:klamm-broker" | join ";")) }}
{{- end }}
{{- if ($v.bucket).url }}
{{- range $key, $value := dict "bucket.url" ($v.bucket).url "bucket.interval.ms" ($v.bucket).intervalMs "bucket.history.ms" ($v.bucket).historyMs }}
{{- $_ := set $own $key $value }}
{{- end }}
{{- if ($v.bucket).instanceCredentials }}{{ $_ := set $own "bucket.credentials" "instance" }}{{ end }}
{{- /* The brokers' own listener always demands certificates, so checks.yaml decides whether a key is needed. */}}
{{- if not ($v.bucket).keySecret }}{{ $_ := set $own "bucket.without.encryption" true }}{{ end }}
{{- end }}
{{- if ($v.bucket).keySecret }}{{ $_ := set $own "bucket.key.file" "/etc/klamm/bucket-key/keys" }}{{ end }}
{{- if not (include "klamm.console" .) }}{{ $_ := set $own "web.console" "off" }}{{ end }}
{{- if include "klamm.registry" . }}{{ $_ := set $own "schema.registry.listen" "0.0.0.0:8081" }}{{ end }}
{{- if $v.rackLabel }}{{ $_ := set $own "broker.rack" "${directory:/etc/klamm/rack:rack}" }}{{ end }}

{{- $all := dict "etcd.member.replace" (gt (int $v.members) 1) }}
{{- /* With one member, the defaults follow the number of brokers. */}}
{{- if gt (int $v.members) 1 }}
{{- $all = merge $all (dict
  "default.replication.factor" 3
  "offsets.topic.replication.factor" 3
  "transaction.state.log.replication.factor" 3
  "share.coordinator.state.topic.replication.factor" 3
  "min.insync.replicas" 2
  "transaction.state.log.min.isr" 2
  "share.coordinator.state.topic.min.isr" 2
) }}
{{- end }}
{{- if $v.tls.secret }}
{{- $_ := set $all "web.tls.cert" "/etc/klamm/tls/tls.crt" }}
{{- $_ := set $all "web.tls.key" "/etc/klamm/tls/tls.key" }}
{{- end }}
{{- /* Only the certificates of clients need ca.crt, which ACME issuers do not write. */}}
{{- if ne $v.tls.clientAuth "none" }}{{ $_ := set $all "ssl.truststore.location" "/etc/klamm/tls/ca.crt" }}{{ end }}
{{- if $v.sasl.enabled }}{{ $_ := set $all "sasl.enabled.mechanisms" "SCRAM-SHA-512,SCRAM-SHA-256" }}{{ end }}
{{- if $v.rackLabel }}{{ $_ := set $all "replica.selector.class" "org.apache.kafka.common.replica.RackAwareReplicaSelector" }}{{ end }}
{{- range $key, $value := $v.config }}
{{- if or (hasKey $own $key) (has $key (list "broker.id" "node.id" "advertised.listeners" "process.roles" "zookeeper.connect" "authorizer.class.name")) }}
{{- fail (printf "remove %s from config: the chart sets it, or has a value of its own for it" $key) }}
{{- end }}
{{- if and (kindIs "float64" $value) (ge (float64 $value) 9007199254740992.0) }}
{{- fail (printf "put the value of %s in config into quotes: helm rounds numbers of this size" $key) }}
{{- end }}
{{- $_ := set $all $key $value }}
{{- end }}
{{- range $key, $value := $own }}{{ $_ := set $all $key $value }}{{ end }}
{{- range $key, $value := $all }}
{{- /* toJson writes large numbers without an exponent. */}}
{{ $key }}={{ if kindIs "string" $value }}{{ $value | replace "\\" "\\\\" | replace "\n" "\\n" }}{{ else }}{{ toJson $value }}{{ end }}
{{- end }}
{{- end -}}

{{/* advertised.listeners, with references to the variables of a pod. */}}
{{- define "klamm.advertised" -}}
{{- $host := printf "%s-$(KAFKA_BROKER_ID).%s" (include "klamm.name" .) (include "klamm.domain" .) -}}
CLIENT://{{ $host }}:9092,BROKER://{{ $host }}:9093
{{- with .Values.external }}
{{- if ne .type "none" -}}
,EXTERNAL://{{ .host | replace "{id}" "$(KAFKA_BROKER_ID)" | default "[$(NODE_ADDRESS)]" }}:
{{- if eq .type "NodePort" }}${directory:/etc/klamm/ports:$(KAFKA_BROKER_ID)}{{ else }}{{ int .port }}{{ end }}
{{- end }}
{{- end }}
{{- end -}}
