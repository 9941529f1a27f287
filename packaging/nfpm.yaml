# The Debian and RPM packages. dist.sh sets the variables; FILES is a folder that install.sh has filled.
name: klamm
version: ${VERSION}
arch: ${GOARCH}
section: net
maintainer: klamm
description: |
  Kafka broker, controller and tools in one binary
  klamm serves Kafka's clients without a JVM, and keeps its state in an embedded etcd or in ZooKeeper.
contents:
  - {src: "${FILES}/bin/klamm", dst: /usr/bin/klamm, expand: true}
  - {src: "${FILES}/share/doc/klamm", dst: /usr/share/doc/klamm, type: tree, expand: true}
  - {src: "${FILES}/share/man/man1/*", dst: /usr/share/man/man1/, expand: true}
  - {src: "${FILES}/share/bash-completion/completions/klamm", dst: /usr/share/bash-completion/completions/klamm, expand: true}
  - {src: "${FILES}/share/fish/vendor_completions.d/klamm.fish", dst: /usr/share/fish/vendor_completions.d/klamm.fish, expand: true}
  - {src: "${FILES}/share/zsh/site-functions/_klamm", dst: /usr/share/zsh/vendor-completions/_klamm, packager: deb, expand: true}
  - {src: "${FILES}/share/zsh/site-functions/_klamm", dst: /usr/share/zsh/site-functions/_klamm, packager: rpm, expand: true}
  - {src: packaging/klamm.service, dst: /usr/lib/systemd/system/klamm.service, file_info: {mode: 0644}}
  # Nearly every user edits server.properties. If it were a conffile, dpkg would stop an upgrade that changes it with a
  # question, and a wrong answer would replace broker.id and log.dirs. So after-install.sh copies it. It may get passwords.
  - {src: packaging/server.properties, dst: /usr/share/klamm/server.properties, packager: deb, file_info: {mode: 0644}}
  - {dst: /etc/klamm, type: dir, packager: deb, file_info: {mode: 0755}}
  - {src: packaging/server.properties, dst: /etc/klamm/server.properties, type: config|noreplace, packager: rpm, file_info: {mode: 0640, group: klamm}}
  - {dst: /var/lib/klamm, type: dir, file_info: {mode: 0700, owner: klamm, group: klamm}}
scripts:
  preinstall: packaging/before-install.sh
  postinstall: packaging/after-install.sh
  preremove: packaging/before-removal.sh
  postremove: packaging/after-removal.sh
deb:
  predepends: [passwd]
overrides:
  rpm:
    depends: [/usr/sbin/useradd]
