#!/usr/bin/env bash
# arm64.sh BINARY FOLDER runs the README's example under qemu-user. run.sh gives it a network of its own.
# shellcheck source=guest/checks.sh
. "$(dirname "$0")/guest/checks.sh"
example=$(code_block README.md 'go build' | grep -v '^go build')
mkdir -p "$2/bin"
cd "$2" || exit
printf '#!/bin/bash\nexec qemu-aarch64 %q "$@"\n' "$1" | install /dev/stdin bin/klamm
export HOME=$PWD XDG_CONFIG_HOME=$PWD
unset "${!KLAMM_@}" "${!KAFKA_@}"
ip link set lo up

start_broker() {
	bin/klamm serve --log-level warn &
	broker=$!
	await curl -f --noproxy '*' http://127.0.0.1:8080/readyz
}

stop_broker() {
	kill $broker
	wait $broker
}

step "the README's example on arm64"
start_broker
timeout 10m bash -e -c "$example" 2>&1 | tee output
records=$(bin/klamm consume orders --from-beginning)
grep -qF "Wrote $(wc -l <<<"$records") records" output || fail "the topic differs from what was written: $records"

step "its records outlast a restart"
stop_broker
start_broker
prints "$records" bin/klamm consume orders --from-beginning
stop_broker
