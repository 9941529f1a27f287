# shellcheck shell=bash
# What the tests share. Any command that fails ends a test.
set -Eeuo pipefail
trap 'echo "FAILED at $0:$LINENO: $BASH_COMMAND" >&2' ERR

step() { echo "== $*"; }

fail() {
	echo "FAILED: $*" >&2
	exit 1
}

# prints PATTERN COMMAND... wants the command to succeed, and its whole output to match the shell pattern.
prints() {
	local output
	output=$("${@:2}") || fail "${*:2} exited with $?: $output"
	# shellcheck disable=SC2053
	[[ $output == $1 ]] || fail "${*:2} printed \"$output\", want \"$1\""
}

# fails COMMAND... wants the command to fail.
fails() { if "$@"; then fail "$* succeeded"; fi; }

# await COMMAND... waits up to five minutes for the state in which the command succeeds.
await() {
	local deadline=$((SECONDS + 300)) output
	until output=$("$@" 2>&1); do
		[ $SECONDS -lt $deadline ] || fail "$* still says: $output"
		sleep 2
	done
}

# journal OPTION... prints what the unit's processes have logged in this boot.
journal() {
	journalctl --sync
	journalctl --boot --identifier klamm --output cat "$@"
}

# code_block PAGE TEXT prints the first code block of a page that contains the text.
code_block() {
	awk -v text="$2" '
		/^```/ { if (inside && index(block, text)) { printf "%s", block; found = 1; exit } inside = !inside; block = ""; next }
		{ block = block $0 "\n" }
		END { exit !found }' "$1"
}

# drop_in NAME TEXT gives the unit the drop-in of the installed manual that contains the text.
drop_in() {
	code_block /usr/share/doc/klamm/docs/reference/systemd.md "$2" |
		install -D -m 644 /dev/stdin "/etc/systemd/system/klamm.service.d/$1.conf"
	systemctl daemon-reload
}
