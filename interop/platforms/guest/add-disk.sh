#!/usr/bin/env bash
# Adds a log dir as the manual says, on a disk that will be late at the next boot. late-disk.sh continues.
# shellcheck source=checks.sh
. "$(dirname "$0")/checks.sh"

step "a second disk gets partitions"
mkfs.ext4 -q /dev/vdc
cat >/etc/systemd/system/slow-disk.service <<'END'
[Service]
Type=oneshot
ExecStart=sleep 20
END
echo '/dev/vdc /srv/disk ext4 nofail,x-systemd.requires=slow-disk.service' >>/etc/fstab
drop_in disk ReadWritePaths=/srv/disk
mount --mkdir /srv/disk
install -d -m 700 -o klamm -g klamm /srv/disk/log
sed -i 's|^log.dirs=.*|&,/srv/disk/log|' /etc/klamm/server.properties
systemctl restart klamm
klamm topic create late
echo kept | klamm produce late
test -d /srv/disk/log/late-0
