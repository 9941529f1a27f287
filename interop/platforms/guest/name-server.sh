#!/usr/bin/env bash
# name-server.sh ADDRESS stands in for CoreDNS, which Debian lacks. It serves the names of services and of their ready pods.
set -euo pipefail
address=$1
cd /etc/kubernetes
get() { curl -fsS --cacert cert --cert cert --key key "https://$address:6443/$1"; }

hosts() {
	get api/v1/services | jq -r '.items[] | select(.spec.clusterIP != "None")
		| "\(.spec.clusterIP) \(.metadata.name).\(.metadata.namespace).svc.cluster.local"'
	get apis/discovery.k8s.io/v1/endpointslices | jq -r '.items[]
		| "\(.metadata.labels["kubernetes.io/service-name"]).\(.metadata.namespace).svc.cluster.local" as $service
		| .endpoints[]? | select(.hostname and .conditions.ready) | "\(.addresses[0]) \(.hostname).\($service) \($service)"'
}

dnsmasq --keep-in-foreground --no-resolv --no-hosts --local=/#/ --addn-hosts="$PWD/hosts" &
while sleep 3; do
	hosts >hosts.new
	if ! cmp -s hosts.new hosts; then
		mv hosts.new hosts
		kill -HUP $!
	fi
done
