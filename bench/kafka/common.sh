# Functions for the scripts of this folder, which start Apache Kafka for the benchmark.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
heap="-Xmx1G -Xms1G"               # as Kafka's kafka-server-start.sh
zookeeper_heap="-Xmx512M -Xms512M" # as Kafka's zookeeper-server-start.sh
performance="-server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 -XX:+ExplicitGCInvokesConcurrent
  -XX:MaxInlineLevel=15 -Djava.awt.headless=true" # as Kafka's kafka-run-class.sh
ulimit -n 500000 2>/dev/null || ulimit -n "$(ulimit -Hn)"

launch() { # FOLDER HEAP CLASS CONFIG: starts a server. The folder gets its pid and its log
  # shellcheck disable=SC2086 # the options are several words
  setsid java $2 $performance -Dkafka.logs.dir="$1/logs" -Dlog4j.configuration="file:$here/log4j.properties" \
    -cp "$class_path" "$3" "$4" >"$1/out.log" 2>&1 </dev/null &
  echo $! >"$1/pid"
}

await() { # FOLDER PORT: waits until the server accepts connections
  local end=$((SECONDS + 300)) # a broker with 10,000 partitions opens its port only after it has loaded them
  until (exec 3<>"/dev/tcp/127.0.0.1/$2") 2>/dev/null; do
    if [ $SECONDS -ge $end ]; then
      echo "the server in $1 did not start:" && tail -n 5 "$1/out.log"
      return 1
    fi
    sleep 0.05
  done
}

stop() { # FOLDER...: stops servers together, and kills those that are still running after 20 seconds
  local dir pid end=$((SECONDS + 20))
  for dir in "$@"; do
    [ ! -f "$dir/pid" ] || kill "$(cat "$dir/pid")" 2>/dev/null || true
  done
  for dir in "$@"; do
    [ -f "$dir/pid" ] || continue
    pid=$(cat "$dir/pid")
    while kill -0 "$pid" 2>/dev/null; do
      [ $SECONDS -lt $end ] || kill -9 "$pid" 2>/dev/null || true
      sleep 0.05
    done
    rm -f "$dir/pid"
  done
}
