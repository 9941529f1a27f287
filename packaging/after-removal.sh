#!/bin/sh
# A purge by dpkg removes the settings that after-install.sh has copied, as it would remove a conffile.
set -e
[ "$1" != purge ] || rm -f /etc/klamm/server.properties
