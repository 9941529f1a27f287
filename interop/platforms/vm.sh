#!/usr/bin/env bash
# A Debian 13 guest under qemu's software emulation. It has no network device: ssh runs over a serial port.
#
#   vm.sh build          makes the guest's clean disk, unless this version of the script has made it
#   vm.sh start          boots the guest, with a read-only copy of $VM/inputs in /inputs
#   vm.sh run [COMMAND]  runs a command or a shell in it, as root
#   vm.sh stop           shuts it down
#   vm.sh reset          switches it off, and discards what it has written
set -euo pipefail
version=$(sha256sum <"$0")
mkdir -p "${VM:?name a folder for the guest}/inputs"
cd "$VM"

packages=(
	linux-image-cloud-amd64 zstd systemd-sysv udev dbus kmod e2fsprogs openssh-server sudo iproute2 iptables curl jq make
	docker.io docker-cli docker-buildx docker-compose containernetworking-plugins dnsmasq-base etcd-server openssl
)

# configure turns the installed packages in tree/ into the guest.
configure() {
	echo guest >tree/etc/hostname
	echo '127.0.0.1 localhost guest' >tree/etc/hosts
	: >tree/etc/resolv.conf
	: >tree/etc/apt/sources.list
	echo '/dev/vdb /inputs ext4 ro' >tree/etc/fstab
	rm -f key key.pub
	ssh-keygen -q -t ed25519 -N '' -f key
	install -D key.pub tree/root/.ssh/authorized_keys
	cat >tree/etc/systemd/system/serial-ssh.service <<-'END'
		[Unit]
		After=systemd-user-sessions.service
		[Service]
		ExecStart=sh -c 'exec /usr/sbin/sshd -i -o LoginGraceTime=0 <>/dev/virtio-ports/ssh >&0'
		RuntimeDirectory=sshd
		Restart=always
		RestartSec=3
		[Install]
		WantedBy=multi-user.target
	END
	# Emulation is slow, so each test starts the services that it needs.
	rm -r tree/etc/systemd/system/{multi-user,sockets,timers,getty}.target.wants
	chroot tree systemctl --quiet enable serial-ssh
	chroot tree systemctl --quiet mask getty.target systemd-firstboot ldconfig
}

build() {
	[ "$(cat version 2>/dev/null)" != "$version" ] || return 0
	rm -rf --one-file-system version tree clean.img root.qcow2
	unshare --mount mmdebstrap --variant=apt --include="${packages[*]}" --dpkgopt=force-unsafe-io trixie tree
	configure
	cp tree/boot/vmlinuz-* kernel
	cp tree/boot/initrd.img-* initrd
	mke2fs -qF -t ext4 -d tree clean.img 20G
	echo "$version" >version
	rm -rf --one-file-system tree
}

remote() {
	ssh -F none -i key -S ssh.socket -o 'ProxyCommand=socat - UNIX-CONNECT:serial.socket' -o BatchMode=yes \
		-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR root@guest "$@"
}

monitor() { socat - UNIX-CONNECT:monitor.socket <<<"$1" &>/dev/null; }
running() { monitor 'info status'; }

start() {
	if running; then
		echo "the guest in $VM runs already" >&2
		return 1
	fi
	[ -e root.qcow2 ] || qemu-img create -q -f qcow2 -F raw -b clean.img root.qcow2
	truncate -s 2G spare.img
	rm -f inputs.img ssh.socket
	mke2fs -qF -t ext4 -d inputs inputs.img 8G >/dev/null
	# With -icount, the guest's clock counts instructions. So a slow or busy host causes no timeouts in the guest.
	qemu-system-x86_64 -accel tcg -icount shift=0 -cpu Nehalem -m 5G -nodefaults -nic none -display none -daemonize \
		-kernel kernel -initrd initrd -serial file:console.log -monitor unix:monitor.socket,server=on,wait=off \
		-append 'root=/dev/vda rw console=ttyS0 mitigations=off cryptomgr.notests init_on_alloc=0 norandmaps tsc=reliable' \
		-drive file=root.qcow2,if=virtio,cache=unsafe \
		-drive file=inputs.img,if=virtio,format=raw,readonly=on \
		-drive file=spare.img,if=virtio,format=raw,cache=unsafe \
		-device virtio-rng -device virtio-serial \
		-chardev socket,id=ssh,path=serial.socket,server=on,wait=off -device virtserialport,chardev=ssh,name=ssh
	# The port carries one connection, which all commands share.
	if ! remote -MNf -o ConnectTimeout=1200 &>ssh.log; then
		echo "the guest does not answer: see console.log and ssh.log in $VM" >&2
		return 1
	fi
}

case ${1:-} in
build) build ;;
start) start ;;
run) remote "${@:2}" ;;
stop)
	remote systemctl --no-block poweroff || true # the connection may end before the answer
	while running; do sleep 1; done
	;;
reset)
	while monitor quit; do sleep 1; done
	rm -f root.qcow2 spare.img
	;;
*)
	echo "usage: VM=FOLDER vm.sh build | start | run [COMMAND] | stop | reset" >&2
	exit 2
	;;
esac
