#!/usr/bin/env bash
# Runs go test with these arguments beside a busy loop on each core. "make stress" calls it.
set -euo pipefail
go test "$@" -run '^$' >/dev/null # the compiler need not compete

loops=()
trap 'kill "${loops[@]}"' EXIT
for _ in $(seq "$(getconf _NPROCESSORS_ONLN)"); do
	while :; do :; done &
	loops+=($!)
done
go test -failfast -timeout 0 "$@"
