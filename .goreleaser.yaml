# Releases: goreleaser release --clean. Every build is the same from the same
# source: no paths, no build time; files have the time of the commit.
version: 2
project_name: jlq

before:
  hooks:
    - go mod download
    - go run ./packaging/extras dist-extras

builds:
  - id: jlq
    main: ./cmd/jlq
    binary: jlq
    env:
      - CGO_ENABLED=0
    flags:
      - -trimpath
    ldflags:
      - -s -w -buildid= -X main.release=v{{ .Version }}
    mod_timestamp: "{{ .CommitTimestamp }}"
    targets:
      - linux_amd64
      - linux_arm64
      - darwin_amd64
      - darwin_arm64
      - windows_amd64
      - windows_arm64

archives:
  - id: jlq
    name_template: "jlq_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    wrap_in_directory: true
    formats: [tar.gz]
    format_overrides:
      - goos: windows
        formats: [zip]
    builds_info:
      mtime: "{{ .CommitDate }}"
    files:
      - src: LICENSE
        info: { mtime: "{{ .CommitDate }}" }
      - src: dist-extras/THIRD_PARTY_LICENSES
        strip_parent: true
        info: { mtime: "{{ .CommitDate }}" }
      - src: README.md
        info: { mtime: "{{ .CommitDate }}" }
      - src: dist-extras/completions/*
        dst: completions
        info: { mtime: "{{ .CommitDate }}" }
      - src: dist-extras/man/*
        dst: man
        info: { mtime: "{{ .CommitDate }}" }

nfpms:
  - id: jlq
    package_name: jlq
    file_name_template: "{{ .ConventionalFileName }}"
    formats: [deb, rpm]
    maintainer: jlq maintainers <jlq@example.com>
    description: Store, query and follow JSON-lines logs.
    license: Apache-2.0
    section: utils
    mtime: "{{ .CommitDate }}"
    contents:
      - src: LICENSE
        dst: /usr/share/doc/jlq/copyright
      - src: dist-extras/THIRD_PARTY_LICENSES
        dst: /usr/share/doc/jlq/THIRD_PARTY_LICENSES
      - src: dist-extras/completions/jlq.bash
        dst: /usr/share/bash-completion/completions/jlq
      - src: dist-extras/completions/_jlq
        dst: /usr/share/zsh/vendor-completions/_jlq
        packager: deb
      - src: dist-extras/completions/_jlq
        dst: /usr/share/zsh/site-functions/_jlq
        packager: rpm
      - src: dist-extras/completions/jlq.fish
        dst: /usr/share/fish/vendor_completions.d/jlq.fish
      - src: dist-extras/man/*.1
        dst: /usr/share/man/man1/

checksum:
  name_template: checksums.txt
  algorithm: sha256

source:
  enabled: true

changelog:
  use: git
  sort: asc
  filters:
    exclude: ["^docs:", "^bench:", "^ci:"]

snapshot:
  version_template: "{{ incpatch .Version }}-next"
