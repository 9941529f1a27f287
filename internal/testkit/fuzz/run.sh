#!/usr/bin/env bash
# Runs fuzz tests, each from the inputs that its earlier runs have found.
#
#   run.sh TIME [PATTERN]
#
# TIME is the duration of each test, such as 10m. PATTERN selects tests by their names in times.txt. The tests with the
# least time so far run first. Afterwards corpus/ has the new inputs, and times.txt the total processor time and number
# of inputs. Commit both. Go stores a failing input in testdata/fuzz of its package, and "go test" then repeats it.
# A failure sets the time of its test to zero, so times.txt has the time since the last failure.
set -euo pipefail
duration=${1:?usage: run.sh TIME [PATTERN]} pattern=${2:-.}
cd "$(dirname "$0")/../.."
export KLAMM_TESTS=full # all seeds
corpus=$PWD/testkit/fuzz/corpus times=$PWD/testkit/fuzz/times.txt
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# recorded prints the seconds and the inputs of a test so far.
recorded() { awk -v name="$1" '$1 == name { seconds = $2; inputs = $3 } END { print seconds + 0, inputs == "" ? 0 : inputs }' "$times"; }

# store sets the seconds and the inputs of a test.
store() {
	{ awk -v name="$1" '$1 != name' "$times"; printf '%-56s %8d %13d\n' "$@"; } | LC_ALL=C sort >"$work/times"
	cp "$work/times" "$times"
}

# record adds seconds and inputs to those of a test.
record() {
	local seconds inputs
	read -r seconds inputs < <(recorded "$1")
	store "$1" $((seconds + $2)) $((inputs + $3))
}

# fuzz runs one test, given as package/Name.
fuzz() {
	local package=${1%/*} name=${1##*/} archive=$corpus/${1//\//-}.tar.gz status=0 TIMEFORMAT='%0U %0S' user system
	rm -rf "$work/cache" && mkdir -p "$work/cache/$name"
	[ ! -e "$archive" ] || tar -xzf "$archive" -C "$work/cache/$name"
	go test -c -fuzz "^$name\$" -o "$work/test" "./$package"
	# By default Go spends up to a minute on shortening each new input, and tries no other meanwhile.
	{ time (cd "$package" && "$work/test" -test.run '^$' -test.fuzz "^$name\$" -test.fuzztime "$duration" -test.fuzzminimizetime 20x \
		-test.fuzzcachedir "$work/cache" >"$work/log" 2>&1 </dev/null); } 2>"$work/time" || status=$?
	tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -C "$work/cache/$name" -c . | gzip -9n >"$archive"
	if [ $status != 0 ]; then
		tail -n 60 "$work/log"
		store "$1" 0 0
		return $status
	fi
	read -r user system <"$work/time"
	if ! grep -q 'execs: ' "$work/log"; then
		echo "the time was too short for the inputs of earlier runs, so it does not count"
		return
	fi
	record "$1" $((user + system)) "$(grep -o 'execs: [0-9]*' "$work/log" | tail -n 1 | cut -d ' ' -f 2)"
	grep 'execs: ' "$work/log" | tail -n 1
}

for test in $(grep -rEo '^func Fuzz[A-Za-z0-9]+' --include='*_test.go' . | sed 's|^\./||; s|/[^/]*_test.go:func |/|' | grep -E "$pattern"); do
	echo "$(recorded "$test") $test"
done | sort -n | while read -r _ _ test; do
	echo "$test"
	fuzz "$test"
done
