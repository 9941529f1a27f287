#!/usr/bin/env bash
# Installs an earlier release, and upgrades it while it runs. It leaves the topic orders for the next tests.
# shellcheck source=checks.sh
. "$(dirname "$0")/checks.sh"

step "the old package serves"
dpkg --install /inputs/old.deb
echo log.retention.hours=72 >>/etc/klamm/server.properties
systemctl enable --now klamm
await curl -f http://127.0.0.1:8080/readyz
klamm topic create orders
printf 'one\ntwo\n' | klamm produce orders
prints one klamm consume orders --group billing --from-beginning --max-messages 1
old=$(systemctl show -P MainPID klamm)

step "the upgrade leaves the old broker running, and keeps its settings"
dpkg --install /inputs/new.deb
prints notify systemctl show -P Type klamm
prints active systemctl is-active klamm
prints enabled systemctl is-enabled klamm
prints "$old" systemctl show -P MainPID klamm
grep -qx log.retention.hours=72 /etc/klamm/server.properties

step "after a restart, the new release has the records and the offsets"
systemctl restart klamm
prints /usr/bin/klamm readlink "/proc/$(systemctl show -P MainPID klamm)/exe"
prints $'one\ntwo' klamm consume orders
prints two klamm consume orders --group billing --from-beginning --max-messages 1

step "a purge stops the broker and keeps its data for a new installation"
dpkg --purge klamm
fails systemctl is-active klamm
dpkg --install /inputs/new.deb
systemctl enable --now klamm
prints $'one\ntwo' klamm consume orders
