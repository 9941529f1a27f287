#!/usr/bin/env bash
# run.sh [PART...] tests klamm under real systemd, Docker and Kubernetes, and on arm64. It needs root on Debian for
# amd64. docs/internals/platforms.md describes the parts.
set -euo pipefail
cd "$(dirname "$0")/../.."
export VM=${VM:-${XDG_CACHE_HOME:-$HOME/.cache}/klamm/platforms}
here=$PWD/interop/platforms
inputs=$VM/inputs
# shellcheck source=inputs.sh
. "$here/inputs.sh"

vm() { bash "$here/vm.sh" "$@"; }

# in_guest runs the test of that name in guest/.
in_guest() { vm run timeout 30m bash "/inputs/guest/$1.sh" </dev/null; }

boot_clean() {
	cp -r "$here/guest" "$inputs"
	vm reset
	vm build
	vm start
}

test_package() {
	build_packages
	boot_clean
	in_guest upgrade
	in_guest service
	in_guest sudo
	in_guest add-disk
	vm stop
	vm start
	in_guest late-disk
}

test_containers() {
	build_base_images
	fetch_kubernetes
	boot_clean
	in_guest docker
	in_guest start-kubernetes
	in_guest chart
}

test_arm64() {
	GOARCH=arm64 make --no-print-directory build BINARY="$work/klamm-arm64"
	# The example uses the default ports, and may leave processes behind.
	unshare --net --pid --mount-proc --kill-child bash "$here/arm64.sh" "$work/klamm-arm64" "$work/example"
}

[ $# -gt 0 ] || set -- arm64 package containers
for part in "$@"; do
	declare -F "test_$part" >/dev/null || { echo "$part is no part; choose from arm64, package and containers" >&2; exit 2; }
done
[ "$(id -u)" = 0 ] || { echo "these tests need root, to install qemu and to build the guest" >&2; exit 1; }

tools=(qemu-system-x86 qemu-user qemu-utils mmdebstrap e2fsprogs openssh-client socat iproute2 curl)
if ! dpkg --status "${tools[@]}" &>/dev/null; then
	apt-get update -qq
	apt-get install -y -qq --no-install-recommends "${tools[@]}"
fi

mkdir -p "$inputs"
work=$(mktemp -d)
trap 'rm -rf "$work"; [ -n "${KEEP:-}" ] || vm reset' EXIT
for part in "$@"; do
	began=$SECONDS
	"test_$part"
	echo "== $part passed in $((SECONDS - began)) s"
done
