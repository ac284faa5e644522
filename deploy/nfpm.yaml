# The .deb and the .rpm, as nfpm makes them: make package. Variables are set by
# hack/package.sh; paths are the repository's.
name: kuberelay
arch: ${ARCH}
platform: linux
version: ${PACKAGE_VERSION}
version_schema: none
release: "1"
section: net
priority: optional
maintainer: ${MAINTAINER}
vendor: kuberelay
homepage: https://github.com/kuberelay/kuberelay
license: Apache-2.0
description: |
  one endpoint for all API servers of Kubernetes clusters
  kuberelay is kubectl proxy for a cluster with more than one API server: it
  checks their health, and fails over when one of them dies, hangs or restarts.
  As a service it is an endpoint for a team: it identifies each client, calls
  the cluster as that user, enforces policies and writes an audit log.

# Each file has its mode here, because those of a checkout depend on the umask.
contents:
- {src: dist/stage/kuberelay, dst: /usr/bin/kuberelay, file_info: {mode: 0755}}
- {src: kuberelay, dst: /usr/bin/kubectl-relay, type: symlink}

- {src: systemd/kuberelay.service, dst: /usr/lib/systemd/system/kuberelay.service, file_info: {mode: 0644}}
- {src: systemd/kuberelay@.service, dst: /usr/lib/systemd/system/kuberelay@.service, file_info: {mode: 0644}}
- {src: systemd/kuberelay.socket, dst: /usr/lib/systemd/system/kuberelay.socket, file_info: {mode: 0644}}
- {src: systemd/kuberelay-tls.socket, dst: /usr/lib/systemd/system/kuberelay-tls.socket, file_info: {mode: 0644}}
- {src: systemd/kuberelay-api.socket, dst: /usr/lib/systemd/system/kuberelay-api.socket, file_info: {mode: 0644}}
- {src: systemd/kuberelay@.socket, dst: /usr/lib/systemd/system/kuberelay@.socket, file_info: {mode: 0644}}
- {src: systemd/user/kuberelay-proxy@.service, dst: /usr/lib/systemd/user/kuberelay-proxy@.service, file_info: {mode: 0644}}
- {src: systemd/user/kuberelay-proxy@.socket, dst: /usr/lib/systemd/user/kuberelay-proxy@.socket, file_info: {mode: 0644}}
- {src: systemd/kuberelay.sysusers, dst: /usr/lib/sysusers.d/kuberelay.conf, file_info: {mode: 0644}}
- {src: systemd/kuberelay.tmpfiles, dst: /usr/lib/tmpfiles.d/kuberelay.conf, file_info: {mode: 0644}}

# Owned by the administrator: kept unchanged on upgrades and removal.
- {src: deploy/config.yaml.example, dst: /etc/kuberelay/config.yaml.example, type: config|noreplace, file_info: {mode: 0644}}
- {src: deploy/package/logrotate, dst: /etc/logrotate.d/kuberelay, type: config|noreplace, file_info: {mode: 0644}}

- {src: dist/stage/man/*.gz, dst: /usr/share/man/man1/, file_info: {mode: 0644}}
- {src: kuberelay-proxy.1.gz, dst: /usr/share/man/man1/kubectl-relay.1.gz, type: symlink, file_info: {mode: 0777}}
- {src: dist/stage/completion/kuberelay.bash, dst: /usr/share/bash-completion/completions/kuberelay, file_info: {mode: 0644}}
- {src: dist/stage/completion/kuberelay.fish, dst: /usr/share/fish/vendor_completions.d/kuberelay.fish, file_info: {mode: 0644}}
- {src: dist/stage/completion/_kuberelay, dst: /usr/share/zsh/vendor-completions/_kuberelay, file_info: {mode: 0644}, packager: deb}
- {src: dist/stage/completion/_kuberelay, dst: /usr/share/zsh/site-functions/_kuberelay, file_info: {mode: 0644}, packager: rpm}

- {dst: /usr/share/doc/kuberelay, type: dir, packager: rpm}
- {dst: /usr/share/doc/kuberelay/examples, type: dir, packager: rpm}
- {src: systemd/exec-plugins.conf, dst: /usr/share/doc/kuberelay/examples/exec-plugins.conf, file_info: {mode: 0644}}
- {src: deploy/keepalived/keepalived.conf, dst: /usr/share/doc/kuberelay/examples/keepalived.conf, file_info: {mode: 0644}}
- {src: deploy/keepalived/check-kuberelay, dst: /usr/share/doc/kuberelay/examples/check-kuberelay, file_info: {mode: 0755}}
# The same paths as in the repository, so that links between them work.
- {dst: /usr/share/doc/kuberelay/docs, type: dir, packager: rpm}
- {dst: /usr/share/doc/kuberelay/deploy, type: dir, packager: rpm}
- {dst: /usr/share/doc/kuberelay/deploy/prometheus, type: dir, packager: rpm}
- {dst: /usr/share/doc/kuberelay/deploy/grafana, type: dir, packager: rpm}
- {dst: /usr/share/doc/kuberelay/docs/adr, type: dir, packager: rpm}
- {src: docs/*.md, dst: /usr/share/doc/kuberelay/docs/, file_info: {mode: 0644}}
- {src: docs/*.png, dst: /usr/share/doc/kuberelay/docs/, file_info: {mode: 0644}}
- {src: docs/*.svg, dst: /usr/share/doc/kuberelay/docs/, file_info: {mode: 0644}}
- {src: docs/adr/*.md, dst: /usr/share/doc/kuberelay/docs/adr/, file_info: {mode: 0644}}
- {src: README.md, dst: /usr/share/doc/kuberelay/README.md, file_info: {mode: 0644}}
- {src: SECURITY.md, dst: /usr/share/doc/kuberelay/SECURITY.md, file_info: {mode: 0644}}
- {src: CONTRIBUTING.md, dst: /usr/share/doc/kuberelay/CONTRIBUTING.md, file_info: {mode: 0644}}
- {src: CHANGELOG.md, dst: /usr/share/doc/kuberelay/CHANGELOG.md, file_info: {mode: 0644}}
- {src: LICENSE, dst: /usr/share/doc/kuberelay/LICENSE, file_info: {mode: 0644}}
- {src: dist/stage/THIRD-PARTY-NOTICES, dst: /usr/share/doc/kuberelay/THIRD-PARTY-NOTICES, file_info: {mode: 0644}}
- {src: deploy/prometheus/kuberelay.rules.yml, dst: /usr/share/doc/kuberelay/deploy/prometheus/kuberelay.rules.yml, file_info: {mode: 0644}}
# Prometheus reads this copy. Minimal systems do not install /usr/share/doc, and Prometheus ignores a missing rule file.
- {dst: /usr/share/kuberelay, type: dir, packager: rpm}
- {src: deploy/prometheus/kuberelay.rules.yml, dst: /usr/share/kuberelay/kuberelay.rules.yml, file_info: {mode: 0644}}
- {src: deploy/grafana/kuberelay.json, dst: /usr/share/doc/kuberelay/deploy/grafana/kuberelay.json, file_info: {mode: 0644}}
- {src: deploy/package/copyright, dst: /usr/share/doc/kuberelay/copyright, packager: deb, file_info: {mode: 0644}}
- {src: dist/stage/changelog.gz, dst: /usr/share/doc/kuberelay/changelog.gz, file_info: {mode: 0644}}
- {src: dist/stage/changelog.Debian.gz, dst: /usr/share/doc/kuberelay/changelog.Debian.gz, packager: deb, file_info: {mode: 0644}}
- {src: deploy/package/lintian-overrides, dst: /usr/share/lintian/overrides/kuberelay, packager: deb, file_info: {mode: 0644}}

overrides:
  deb:
    depends: [systemd]
    recommends: [ca-certificates]
    suggests: [logrotate]
    scripts:
      postinstall: deploy/package/deb/postinst
      preremove: deploy/package/deb/prerm
      postremove: deploy/package/deb/postrm
  rpm:
    depends: [systemd]
    recommends: [ca-certificates]
    suggests: [logrotate]
    scripts:
      postinstall: deploy/package/rpm/post
      preremove: deploy/package/rpm/preun
      postremove: deploy/package/rpm/postun

deb:
  compression: xz
rpm:
  buildhost: localhost # not this machine's name, so that each one makes the same file
  group: System Environment/Daemons
  summary: one endpoint for all API servers of Kubernetes clusters
