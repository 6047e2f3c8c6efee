# The deb and rpm package. scripts/release.sh runs nfpm in a folder with the archive's files and the scripts here.
name: sluice
arch: ${GOARCH}
version: ${VERSION}
section: net
maintainer: The Sluice project
description: API gateway compatible with Kong
homepage: https://github.com/sluice-gateway/sluice
license: Apache-2.0
depends: [ca-certificates]
recommends: [logrotate]
rpm:
  buildhost: localhost # the real name would make builds differ
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh
contents:
  - {src: sluice, dst: /usr/bin/sluice}
  - {src: systemd/sluice.service, dst: /usr/lib/systemd/system/sluice.service}
  # postinstall.sh creates /etc/sluice/sluice.conf. The ghost keeps rpm from removing the file of a version that shipped it.
  - {src: sluice.conf, dst: /usr/share/sluice/sluice.conf}
  - {dst: /etc/sluice/sluice.conf, type: ghost}
  - {src: sluice-controlplane, dst: /usr/bin/sluice-controlplane}
  - {src: systemd/sluice-controlplane.service, dst: /usr/lib/systemd/system/sluice-controlplane.service}
  - {src: controlplane.conf, dst: /etc/sluice/controlplane.conf, type: config|noreplace}
  - {src: sluice-dataplane, dst: /usr/bin/sluice-dataplane}
  - {src: systemd/sluice-dataplane.service, dst: /usr/lib/systemd/system/sluice-dataplane.service}
  - {src: dataplane.conf, dst: /etc/sluice/dataplane.conf, type: config|noreplace}
  - {src: logrotate.conf, dst: /etc/logrotate.d/sluice, type: config|noreplace}
  - {src: rotate-logs.sh, dst: /usr/libexec/sluice/rotate-logs, file_info: {mode: 0755}}
  - {src: sluice-logrotate.service, dst: /usr/lib/systemd/system/sluice-logrotate.service}
  - {src: sluice-logrotate.timer, dst: /usr/lib/systemd/system/sluice-logrotate.timer}
  - {src: ../sluice-logrotate.timer, dst: /usr/lib/systemd/system/timers.target.wants/sluice-logrotate.timer, type: symlink}
  - {src: ../sluice-logrotate.service, dst: /usr/lib/systemd/system/logrotate.service.wants/sluice-logrotate.service, type: symlink}
  - {src: README.md, dst: /usr/share/doc/sluice/README.md}
  - {src: CHANGELOG.md, dst: /usr/share/doc/sluice/CHANGELOG.md}
  - {src: THIRD_PARTY_NOTICES, dst: /usr/share/doc/sluice/THIRD_PARTY_NOTICES}
  - {src: LICENSE, dst: /usr/share/doc/sluice/copyright}
