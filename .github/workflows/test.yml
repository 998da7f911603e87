# Runs the README's test command on each system.
# Once a week, it runs that command with the latest versions of all dependencies instead,
# and also govulncheck and each part of the full run.
# This workflow has never run: it has only been checked with actionlint.
name: test

on:
  push:
  pull_request:
  schedule:
    - cron: "17 5 * * 1"

permissions:
  contents: read

jobs:
  test:
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          # go.mod names the oldest release that works, not the latest patch.
          go-version: "1.27"
          check-latest: true
      - run: go test ./...

  latest:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          # The latest version of a dependency may require the newest Go.
          go-version: stable
          check-latest: true
      - run: go get -u -t ./... && go mod tidy
      # The skipped test compares the Dockerfile with the version of Go in go.mod, which go get may have raised.
      - run: go test ./... -skip '^TestBuildsUseLatestPatchOfGo$'

  vulnerabilities:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          check-latest: true
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./...

  # The script names the parts, so that the matrix cannot lack one.
  parts:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 10
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        shell: bash
        run: |
          names=$(.ci/run parts | jq -cnR '[inputs | split(" ")[0]]')
          echo "names=$names" >>"$GITHUB_OUTPUT"

  full:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # The script installs Debian's packages as root. Tests mount loop devices, and leave orphans for init to reap.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          # The previous release's examples come from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
      # The checkout belongs to the runner's user.
      - run: git config --system --add safe.directory '*'
      - run: .ci/run part "$PART"
        env:
          PART: ${{ matrix.part }}
