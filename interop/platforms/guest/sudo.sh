#!/usr/bin/env bash
# Commands under root, on the directories of the unit's user.
# shellcheck source=checks.sh
. "$(dirname "$0")/checks.sh"
settings=/etc/klamm/server.properties
files_of_root() { find /var/lib/klamm /mnt/backup /dev/shm -mindepth 1 -user root; }
is_backed_up() { klamm backup list file:///mnt/backup payments -o json | jq -e "any(.points[]; .end == $1)"; }

step "a broker under root leaves its logs, its store and its backup to klamm"
systemctl stop klamm
install -d -m 700 -o klamm -g klamm /mnt/backup
drop_in backup ReadWritePaths=/mnt/backup
printf '%s\n' bucket.url=file:///mnt/backup bucket.interval.ms=1000 >>$settings
systemd-run --quiet --unit by-root --service-type notify klamm serve $settings
klamm topic create payments
echo paid | klamm produce payments
await is_backed_up 1
systemctl stop by-root
prints '' files_of_root

step "the unit continues that backup"
systemctl start klamm
echo refunded | klamm produce payments
await is_backed_up 2
systemctl stop klamm

step "the unit starts after a restore under root"
rm -r /var/lib/klamm/*
klamm cluster restore file:///mnt/backup --config $settings
prints '' files_of_root
systemctl start klamm
prints $'paid\nrefunded' klamm consume payments
systemctl stop klamm

for file in etcd/klamm.lock log/.klamm_replicas log/meta.properties; do
	step "a start that fails at root's $file prints the repair"
	chown root: /var/lib/klamm/$file
	fails systemctl start klamm
	systemctl stop klamm
	advice=$(journal --priority err --grep "$file belongs to root" --lines 1)
	eval "${advice##*run: }"
	prints '' files_of_root
done
