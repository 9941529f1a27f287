#!/usr/bin/env bash
# dist.sh SYSTEM/ARCHITECTURE... replaces dist/ by archives, packages and checksums. "make dist" builds its tools first.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
read -r _ version _ < <(bin/klamm version)
version=${version#v}
rm -rf dist && mkdir dist

for target in "$@"; do
	export GOOS=${target%/*} GOARCH=${target#*/}
	name=klamm-$version-$GOOS-$GOARCH
	make --no-print-directory install BINARY="$work/klamm" PREFIX="$work/$name" DESTDIR=
	tar -C "$work" -czf "dist/$name.tar.gz" "$name"
	if [ "$GOOS" = linux ]; then
		gzip -9n "$work/$name"/share/man/man1/*
		for format in deb rpm; do
			VERSION=$version FILES=$work/$name bin/nfpm package --config packaging/nfpm.yaml --packager $format --target dist
		done
	fi
done

(cd dist && if command -v sha256sum >/dev/null; then sha256sum -- *; else shasum -a 256 -- *; fi) >"$work/sums"
cp "$work/sums" dist/SHA256SUMS
