{{- /* Values that fit the schema, but not each other or the running cluster. */}}
{{- $v := .Values }}
{{- if lt (int $v.replicas) (int $v.members) }}
{{- fail (printf "replicas must be at least %d, because so many brokers run an etcd member; for a new cluster of one broker, also set members=1" (int $v.members)) }}
{{- end }}
{{- $members := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "klamm.name" .) | dig "metadata" "annotations" "klamm/members" $v.members | int }}
{{- if ne $members (int $v.members) }}
{{- fail (printf "members must stay %d: the chart cannot change the members of a running etcd" $members) }}
{{- end }}
{{- if and $v.sasl.usersSecret (not $v.sasl.enabled) }}
{{- fail "sasl.usersSecret needs sasl.enabled=true, or clients would not have to log in" }}
{{- end }}
{{- if and (ne $v.tls.clientAuth "none") (not $v.tls.secret) }}
{{- fail "tls.clientAuth needs tls.secret" }}
{{- end }}
{{- if and (eq $v.external.type "LoadBalancer") (not (contains "{id}" $v.external.host)) }}
{{- fail "each broker needs the name of its own load balancer: set external.host to a name such as kafka-{id}.example.net" }}
{{- end }}
{{- if and (ne $v.external.type "none") (not (or $v.sasl.enabled (eq $v.tls.clientAuth "required") $v.external.withoutLogin)) }}
{{- fail "everybody who reaches the external addresses could read and delete all topics: set sasl.enabled=true or tls.clientAuth=required, or accept it with external.withoutLogin=true" }}
{{- end }}
{{- if and ($v.bucket).restoreFrom (not ($v.bucket).restoreAt) }}
{{- fail "bucket.restoreFrom needs bucket.restoreAt, or the brokers would start an empty cluster" }}
{{- end }}
{{- $hasKey := or ($v.bucket).keySecret (get $v.config "bucket.key.file") }}
{{- if and ($v.bucket).url (or $v.sasl.enabled (eq $v.tls.clientAuth "required") $v.authorization.enabled) (not $hasKey) (not ($v.bucket).withoutEncryption) }}
{{- fail "everybody who can read the bucket would get all records and password hashes: set bucket.keySecret, as in docs/reference/backup-encryption.md, or accept it with bucket.withoutEncryption=true" }}
{{- end }}
{{- $endsTLS := and $v.tls.secret (hasKey $v.config "web.tls.cert") (not (get $v.config "web.tls.cert")) }}
{{- if and $endsTLS (include "klamm.console" .) (not (hasKey $v.config "web.without.tls")) }}
{{- fail "without web.tls.cert, the console has the TLS of clients: for an ingress that needs plain HTTP, add web.without.tls: true to config" }}
{{- end }}
