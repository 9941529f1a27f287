#!/usr/bin/env bash
# run.sh TIME [PATTERN] runs each fuzz test for TIME, such as 10m. PATTERN selects tests by package and name, as in
# security/certs/FuzzStores. Go keeps the inputs that it finds in its build cache, and later runs continue from them.
# It stores a failing input in testdata/fuzz of its package. Commit that one with the fix: "go test" repeats it.
set -euo pipefail
duration=${1:?usage: run.sh TIME [PATTERN]} pattern=${2:-.}
cd "$(dirname "$0")/../.."
export KLAMM_TESTS=full # all seeds

tests=$(grep -rEo '^func Fuzz[A-Za-z0-9]+' --include='*_test.go' . | sed 's|/[^/]*_test.go:func |/|' | grep -E "$pattern" | sort) ||
	{ echo "no fuzz test matches $pattern" >&2; exit 2; }
for test in $tests; do
	echo "${test#./}"
	# By default Go spends up to a minute on shortening each new input, and tries no other meanwhile.
	go test "${test%/*}" -run '^$' -fuzz "^${test##*/}\$" -fuzztime "$duration" -fuzzminimizetime 20x | tail -n 60
done
