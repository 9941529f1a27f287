#!/usr/bin/env bash
# test.sh PACKAGE installs a Debian package, starts the broker as its unit does, and deletes and restores a topic.
# It needs root. It runs with mounts and a network of its own, so the machine stays as it is.
set -euo pipefail
if [ "${1:?name a .deb file}" != --isolated ]; then
	work=$(mktemp -d)
	trap 'rmdir "$work"' EXIT
	unshare --mount --net bash "$0" --isolated "$1" "$work"
	exit
fi

work=$3
mount -t tmpfs none "$work"
cp "$2" "$work/klamm.deb"
cd "$work"
for folder in etc usr var; do
	mkdir -p $folder/upper $folder/work
	mount -t overlay none -o "lowerdir=/$folder,upperdir=$work/$folder/upper,workdir=$work/$folder/work" /$folder
done
mount -t tmpfs none /run # hides a running systemd
mount -t tmpfs none /dev/shm
ip link set lo up
rm -rf /etc/klamm /var/lib/klamm /etc/dpkg/dpkg.cfg.d/* # of this machine; container images leave out man pages
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=$work
unset "${!KLAMM_@}" "${!KAFKA_@}"

fail() {
	echo "$1" >&2
	exit 1
}

dpkg --force-confmiss --install klamm.deb
for file in man/man1/klamm.1.gz bash-completion/completions/klamm doc/klamm/NOTICES doc/klamm/docs/guide/runbook.md; do
	[ -s /usr/share/$file ] || fail "the package lacks /usr/share/$file"
done
[[ $(klamm version) == "klamm $(dpkg-query -W -f '${Version}' klamm) "* ]] || fail "the package and $(klamm version) have different versions"
unit=/usr/lib/systemd/system/klamm.service
if command -v systemd-analyze >/dev/null; then systemd-analyze verify --man=no $unit; fi

read -ra start < <(sed -n 's/^ExecStart=//p' $unit)
user=$(sed -n 's/^User=//p' $unit)
grep -qx StartLimitIntervalSec=0 $unit || fail "systemd would give up on a broker whose name does not resolve yet"

# By systemd.exec(5), ProtectSystem=strict makes /tmp read-only, unless PrivateTmp gives it a life of one run.
tmp=ro
if grep -q ^PrivateTmp= $unit; then tmp=rw; fi
echo log.dirs=/tmp/kafka-logs >/etc/klamm/short.properties
refusal=$(unshare --mount sh -c "mount -t tmpfs -o $tmp none /tmp && timeout 20 klamm serve /etc/klamm/short.properties" 2>&1 || true)
[[ $refusal == */tmp/kafka-logs*/var/lib/klamm* ]] || fail "with a log dir in /tmp, the unit's broker says: $refusal"

start_unit() {
	(cd / && exec setpriv --reuid "$user" --regid "$user" --init-groups "${start[@]}") &
	broker=$!
}
start_unit
trap 'kill $broker 2>/dev/null || true' EXIT

kafka_topics() { klamm kafka-topics.sh --bootstrap-server localhost:9092 "$@"; }
kafka_topics --list # waits for a broker that is starting
klamm topic create orders
echo hello | klamm produce orders
klamm topic delete orders --yes
[ -z "$(kafka_topics --list --exclude-internal)" ] || fail "the topic was not deleted"
klamm trash restore orders
[ "$(klamm consume orders)" = hello ] || fail "the restored topic lacks its record"
kill $broker
wait $broker

# A folder of "cluster init", copied as in the guide.
rm -r /var/lib/klamm/*
klamm cluster init prod --hosts localhost
tar -cC prod/localhost . | tar -xC /etc/klamm
chown -R klamm: /etc/klamm
start_unit
kafka_topics --list --command-config prod/admin.properties
klamm topic create orders --command-config prod/admin.properties
echo hello | klamm produce orders --command-config prod/admin.properties
kill $broker
wait $broker

dpkg --purge klamm
[ ! -e /usr/bin/klamm ] || fail "the removal has left the program"
[ ! -e /etc/klamm/server.properties ] || fail "the purge has left the settings"
[ -d /var/lib/klamm/log/orders-0 ] || fail "the removal has deleted records"
echo "the package works"
