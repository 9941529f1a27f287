#!/usr/bin/env bash
# install.sh BINARY PREFIX puts klamm and the files that belong to it below PREFIX. BINARY is for the system in GOOS and
# GOARCH. Man pages and completions come from bin/klamm, which runs on this machine.
set -euo pipefail
umask 022
binary=$1 prefix=$2
share=$prefix/share doc=$prefix/share/doc/klamm

# notices prints the licences of Go and of each module that is linked into the binary.
notices() {
	local modules module folder file found
	modules=$(CGO_ENABLED=0 go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}' ./cmd/klamm | sort -u)
	echo "klamm contains the following software of others."
	while read -r module folder; do
		found=
		while read -r file; do
			printf '\n==== %s: %s ====\n\n' "$module" "${file#"$folder"/}"
			cat "$file"
			found=yes
		done < <(find -H "$folder" -type f \( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' -o -name PATENTS \) \
			! -name '*.go' ! -path '*/testdata/*' | sort)
		[ -n "$found" ] || { echo "$module has no licence file in $folder" >&2; return 1; }
	done <<<"$modules"
	# Some distributions keep Go's licence elsewhere. The modules of the Go project have the same.
	printf '\n==== %s: LICENSE ====\n\n' "$(go env GOVERSION)"
	cat "$(go env GOROOT)/LICENSE" 2>/dev/null || cat "$(go list -m -f '{{.Dir}}' golang.org/x/sys)/LICENSE"
}

mkdir -p "$prefix/bin" "$doc" "$share"/{man/man1,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
install -m 755 "$binary" "$prefix/bin/klamm"
bin/klamm man "$share/man/man1" >/dev/null
bin/klamm completion bash >"$share/bash-completion/completions/klamm"
bin/klamm completion zsh >"$share/zsh/site-functions/_klamm"
bin/klamm completion fish >"$share/fish/vendor_completions.d/klamm.fish"
cp -R README.md CHANGELOG.md docs packaging/server.properties packaging/klamm.service "$doc"
rm "$doc/docs/docs.go"
notices >"$doc/NOTICES"
