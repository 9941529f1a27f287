# shellcheck shell=bash disable=SC2154 # run.sh sets inputs and work
# The guest has no network and is too slow to compile, so these functions prepare its inputs on the host.

old_release=0.6.0
old_commit=d324d901

# copy_source copies the working tree, without what git ignores, to a folder.
copy_source() {
	rm -rf "$1"
	mkdir -p "$1"
	git ls-files -z --cached --others --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -xC "$1"
}

# package builds the source in a folder, and moves its Debian package to a file.
package() {
	make -sC "$1" dist TARGETS=linux/amd64
	mv "$1"/dist/*.deb "$2"
}

build_packages() {
	if [ ! -e "$VM/klamm-$old_release.deb" ]; then
		git archive --prefix=old/ $old_commit | tar -xC "$work"
		package "$work/old" "$VM/klamm-$old_release.deb"
	fi
	cp "$VM/klamm-$old_release.deb" "$inputs/old.deb"
	copy_source "$work/new"
	package "$work/new" "$inputs/new.deb"
}

# build_base_images writes base.tar and golang.tar, which stand in for the two base images of the Dockerfile.
build_base_images() {
	copy_source "$inputs/source"
	if [ ! -e "$inputs/base.tar" ]; then
		# It has the packages of the Dockerfile already, and no source of others.
		# shellcheck disable=SC2016 # mmdebstrap sets $1
		unshare --mount mmdebstrap --variant=apt --include=ca-certificates,curl,netcat-openbsd,procps,wget,make \
			--customize-hook='cd "$1" && rm -r etc/apt/sources.list usr/share/doc usr/share/locale usr/share/man' \
			bookworm "$work/base.tar"
		mv "$work/base.tar" "$inputs"
	fi

	local tree=$work/go cache
	mkdir -p "$tree"/{usr/local/go,root/.cache/go-build}
	tar -chC "$(go env GOROOT)" --exclude={./test,./api,./src/cmd} . | tar -xC "$tree/usr/local/go"
	go mod download
	GOPROXY=file://$(go env GOMODCACHE)/cache/download GOMODCACHE=$tree/root/go/pkg/mod go mod download

	# Of the host's build cache it gets the compiled packages (HASH-d), and the entries that name them (*-a).
	cache=$(go env GOCACHE)
	CGO_ENABLED=0 go list -C "$inputs/source" -buildvcs=false -trimpath -export -deps -f '{{.Export}}' ./cmd/klamm |
		sed "s|^$cache/||" >"$work/compiled"
	(
		cd "$cache" || exit
		grep -rlF --include='*-a' -f <(grep -oE '[0-9a-f]{64}' "$work/compiled") . | cat - "$work/compiled" |
			xargs cp --parents -t "$tree/root/.cache/go-build"
	)
	tar -xf "$inputs/base.tar" -C "$tree"
	tar -cf "$inputs/golang.tar" -C "$tree" --exclude={testdata,'*_test.go'} .
}

fetch_kubernetes() {
	[ ! -e "$inputs/kubernetes" ] || return 0
	micromamba create -y -q -p "$work/kubernetes" --override-channels -c conda-forge --no-deps \
		kubernetes-helm=4.2.0 kubernetes-{server,node,client}=1.34.3
	mv "$work/kubernetes/bin" "$inputs/kubernetes"
}
