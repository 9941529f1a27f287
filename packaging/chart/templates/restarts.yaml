{{- /*
An update goes from the last pod to the first. With the policy Parallel it only waits for the pods that it has passed, and
the disruption budget does not apply to it. A refusal here comes before helm has changed anything.
*/}}
{{- $name := include "klamm.name" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $restarts := ne (dig "metadata" "annotations" "klamm/pod" "" $set) (include "klamm.brokerChecksum" .) }}
{{- if and $set $restarts (ne (toString .Values.forceRevision) (toString .Release.Revision)) }}
{{- $force := printf "To upgrade anyway, add --set forceRevision=%d" .Release.Revision }}
{{- $before := include "klamm.replicasBefore" . | int }}
{{- $down := list }}
{{- $podOn := dict }}
{{- range until (min $before .Values.replicas | int) }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) }}
{{- with dig "spec" "nodeName" "" $pod }}
{{- if and (hasKey $podOn .) (eq $.Values.antiAffinity "required") }}
{{- fail (printf "%s and %s share the node %s, so a stopped one may find no node that antiAffinity: required allows. To leave them there, add --set antiAffinity=preferred. %s" (get $podOn .) $pod.metadata.name . $force) }}
{{- end }}
{{- $_ := set $podOn . $pod.metadata.name }}
{{- end }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $isReady = true }}{{ end }}
{{- end }}
{{- if not $isReady }}
{{- $down = append $down (printf "%s-%d" $name .) }}
{{- else if $down }}
{{- fail (printf "this upgrade would stop %s-%d while %s is not ready, so partitions and etcd could fail. Wait for that pod, or repair it. %s" $name . (join ", " $down) $force) }}
{{- else if gt (int $.Values.replicas) $before }}
{{- fail (printf "this upgrade adds brokers and restarts the others. If the restart failed, a rollback would remove brokers that have replicas. Change replicas in an upgrade of its own. %s" $force) }}
{{- end }}
{{- end }}
{{- end }}
