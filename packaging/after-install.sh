#!/bin/sh
# The broker is not started or restarted. A first start with the example would found a cluster of its own, and the brokers
# of a cluster must restart one by one.
set -e
# dpkg passes "configure" and the former version, if there is one.
if [ "$1" = configure ] && [ -z "${2:-}" ] && [ ! -e /etc/klamm/server.properties ]; then
	install -m 0640 -g klamm /usr/share/klamm/server.properties /etc/klamm/server.properties
fi
[ ! -d /run/systemd/system ] || systemctl daemon-reload
echo "To start klamm, check /etc/klamm/server.properties and run: systemctl enable --now klamm"
echo "A broker that runs keeps its old release until: systemctl restart klamm"
