#!/usr/bin/env bash
# Starts Apache Kafka 4.4.0 in KRaft mode, with nodes that are both broker and controller. Node I, counted from 1, listens on PORT+I, and its
# controller on PORT+10+I.
#
#   kraft.sh start N DIR PORT        N nodes
#   kraft.sh start-node I DIR PORT   one node of "start" again
#   kraft.sh stop DIR                all nodes
#
# EXTRA has more lines for their configuration, separated by \n.
set -euo pipefail
source "$(dirname "$0")/common.sh"
class_path="$(bash "$here/../../interop/jars.sh" 4.4.0)/*"

configure() { # I DIR PORT N
  local voters=
  for ((k = 1; k <= $4; k++)); do voters=$voters${voters:+,}$k@127.0.0.1:$(($3 + 10 + k)); done
  mkdir -p "$2/n$1/logs"
  cat >"$2/n$1/server.properties" <<END
process.roles=broker,controller
node.id=$1
controller.quorum.voters=$voters
listeners=PLAINTEXT://127.0.0.1:$(($3 + $1)),CONTROLLER://127.0.0.1:$(($3 + 10 + $1))
advertised.listeners=PLAINTEXT://127.0.0.1:$(($3 + $1))
inter.broker.listener.name=PLAINTEXT
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
log.dirs=$2/n$1/data
offsets.topic.replication.factor=$4
transaction.state.log.replication.factor=$4
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=$4
share.coordinator.state.topic.min.isr=1
num.partitions=1
group.initial.rebalance.delay.ms=0
$(printf '%b' "${EXTRA:-}")
END
  java -Xmx256M -Dkafka.logs.dir="$2/n$1/logs" -cp "$class_path" kafka.tools.StorageTool \
    format -t klammBenchmark0000000w -c "$2/n$1/server.properties" >"$2/n$1/format.log" 2>&1 || { cat "$2/n$1/format.log" && return 1; }
}

start_node() { # I DIR
  launch "$2/n$1" "$heap" kafka.Kafka "$2/n$1/server.properties"
}

case ${1:-} in
start)
  for ((i = 1; i <= $2; i++)); do configure $i "$3" "$4" "$2"; done
  for ((i = 1; i <= $2; i++)); do start_node $i "$3"; done
  for ((i = 1; i <= $2; i++)); do await "$3/n$i" $(($4 + i)); done
  ;;
start-node) start_node "$2" "$3" && await "$3/n$2" $(($4 + $2)) ;;
stop) stop "$2"/n* ;;
*) echo "see the comment in $0" && exit 2 ;;
esac
