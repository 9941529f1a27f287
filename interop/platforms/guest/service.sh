#!/usr/bin/env bash
# What systemctl and the journal say about good starts and bad ones.
# shellcheck source=checks.sh
. "$(dirname "$0")/checks.sh"
settings=/etc/klamm/server.properties
good=$(cat $settings)
add_settings() { printf '%s\n' "$good" "$@" >$settings; }

step "a good start serves at once, and the journal has its levels"
add_settings no.such.key=1
systemctl restart klamm
prints started systemctl show -P StatusText klamm
run=_PID=$(systemctl show -P MainPID klamm)
prints '*no.such.key*' journal "$run" --priority warning..warning
prints '*is ready after*' journal "$run" --priority info..info
prints '' journal "$run" --priority err
fails journal "$run" --grep Ctrl-C

step "a bad setting fails systemctl, and the reason is an error"
add_settings num.partitions=many
fails systemctl restart klamm
fails systemctl is-active klamm
prints '*num.partitions*' journal --priority err

step "systemd keeps trying until the cause is gone"
add_settings
await systemctl is-active klamm

step "the wrong store fails systemctl"
add_settings etcd.data.dir=/var/lib/klamm/other/empty
fails systemctl restart klamm
prints '*does not contain cluster*' journal --priority err
systemctl stop klamm

step "the first host of a cluster does not wait for the others, but needs its port for etcd"
member=(log.dirs=/var/lib/klamm/other/log etcd.data.dir=/var/lib/klamm/other/etcd)
add_settings "${member[@]}" etcd.cluster=1@127.0.0.1:2380,2@127.0.0.2:2380,3@127.0.0.3:2380
timeout 20 systemctl start klamm
prints 'starting: the broker waits for a quorum*' systemctl show -P StatusText klamm
systemctl stop klamm
systemd-run --quiet --unit squatter --socket-property ListenStream=127.0.0.1:2380 sleep infinity
fails systemctl start klamm
prints '*2380*address already in use*' journal --priority err
systemctl stop klamm squatter.socket
rm -r /var/lib/klamm/other

step "the broker gets variables that only root can read"
add_settings
install -m 600 <(echo KAFKA_NUM_PARTITIONS=7) /etc/klamm/environment
systemctl start klamm
klamm topic create seven
prints '*PartitionCount: 7*' klamm kafka-topics.sh --bootstrap-server 127.0.0.1:9092 --describe --topic seven
rm /etc/klamm/environment

step "a killed broker returns"
systemctl kill --signal KILL klamm
await curl -f http://127.0.0.1:8080/readyz
prints $'one\ntwo' klamm consume orders
