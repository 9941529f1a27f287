#!/usr/bin/env bash
# Runs in the boot after add-disk.sh.
# shellcheck source=checks.sh
. "$(dirname "$0")/checks.sh"

step "the broker has waited for its late disk"
await systemctl is-active klamm
waited=$(systemctl show -P ExecMainExitTimestampMonotonic slow-disk)
[ "$waited" -gt 0 ] || fail "the broker has started, but the delay of the disk has not ended"
prints kept klamm consume late
prints '' journal --priority err
