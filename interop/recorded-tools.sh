#!/usr/bin/env bash
# Runs the recorded steps of Kafka's tools 3.9.1 and 4.1.0 with klamm's tools, against Kafka 3.9.1 and against klamm.
# Usage: recorded-tools.sh KLAMM PEERS. PEERS is the folder with the recordings and the script that starts clusters.
set -euo pipefail
klamm=$(realpath "$1") peers=$(realpath "$2") port=${PORT:-21000} dir=$(mktemp -d) failed=0
trap 'bash "$peers/cluster.sh" stop "$dir/cluster" >/dev/null; rm -rf "$dir"' EXIT
mkdir "$dir/bin"
"$klamm" links "$dir/bin" >/dev/null
printf '#!/bin/bash\nexec bash %q "$@"\n' "$peers/tools/kafka-bin/bin/zookeeper-shell.sh" >"$dir/bin/zookeeper-shell.sh"
chmod +x "$dir/bin/zookeeper-shell.sh"

# Against Kafka, each tool starts when all brokers know the last change.
mkdir "$dir/Kafka" && ln -s bin "$dir/klamm"
for tool in "$dir"/bin/*; do
	printf '#!/bin/bash\npython3 %q %d %d %d >>%q && exec %q "$@"\n' "$(realpath "$(dirname "$0")")/await_agreement.py" \
		$((port + 10)) $((port + 20)) $((port + 30)) "$dir/waits" "$tool" >"$dir/Kafka/${tool##*/}"
done
chmod +x "$dir"/Kafka/*

# compare BROKERS RELEASE RECORDING ZOOKEEPER DIFFERENT runs the steps. Exactly the steps in DIFFERENT must differ.
compare() {
	local recording=$peers/baseline/GOLDEN.$3.txt different
	: >"$dir/rows"
	KLAMM_KAFKA_TOOLS=$2 KV=$3 ZK=$4 K=$dir/$1 OUT=$dir/out EXPECT=$recording TSV=$dir/rows LOG=$dir/log \
		BOOT=127.0.0.1:$((port + 10)),127.0.0.1:$((port + 20)),127.0.0.1:$((port + 30)) python3 "$peers/run/cli_golden.py"
	different=$(awk -F '\t' '$1 != "PASS" { print $2 }' "$dir/rows" | paste -sd ,)
	echo "texts of $2 against $1: $(grep -c ^PASS "$dir/rows") of $(wc -l <"$dir/rows") steps are equal. Different: ${different:-none}"
	if [ "$different" != "$5" ]; then
		diff -U1 -F '^###' "$recording" "$dir/out" || true
		failed=1
	fi
}

KLAMM= bash "$peers/cluster.sh" start cli-golden "$dir/cluster" "$port" >/dev/null
compare Kafka 3.9 39 "127.0.0.1:$port" ""
compare Kafka 4.1 43 "" ""
sort "$dir/waits" | uniq -c
bash "$peers/cluster.sh" stop "$dir/cluster" wipe >/dev/null

# describe BIN RELEASE RECORDING prints the requests and the features of klamm's brokers.
describe() {
	export KLAMM_KAFKA_TOOLS=$2 KV=$3
	"$1/kafka-broker-api-versions.sh" --bootstrap-server "127.0.0.1:$((port + 10))" | sort
	"$1/kafka-features.sh" --bootstrap-server "127.0.0.1:$((port + 10))" describe
}

# Three steps show the brokers' intended differences (docs/reference/compatibility.md). One of them runs ZooKeeper's own shell. For
# the other two, klamm's tools are compared with the originals.
KLAMM=$klamm KLAMM_ZK=1 bash "$peers/cluster.sh" start cli-golden "$dir/cluster" "$port" >/dev/null
for _ in $(seq 120); do
	[[ $(describe "$dir/bin" 3.9 39) == *"FinalizedVersionLevel: 2"* ]] && break || sleep 1
done
compare klamm 3.9 39 "127.0.0.1:$port" "api-versions,features describe,zk /brokers/ids/B"
compare klamm 4.1 43 "" "api-versions,features describe"
diff <(describe "$peers/tools/kafka-bin/bin" 3.9 39) <(describe "$dir/bin" 3.9 39) || failed=1
diff <(describe "$peers/tools/kafka-bin/bin" 4.1 43) <(describe "$dir/bin" 4.1 43) || failed=1
exit $failed
