#!/bin/sh
# dpkg passes "remove" and rpm passes 0, unless this is an upgrade. The records and their owner always stay.
set -e
case $1 in
remove | 0) [ ! -d /run/systemd/system ] || systemctl disable --now klamm.service ;;
esac
