# Runs the README's test command on each system, with two releases of Go.
# Once a week, it runs that command with the latest versions of all dependencies instead.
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
        # The oldest release that go.mod accepts, and the newest one.
        go: ["1.26", stable]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          # go.mod names the oldest release that works, not the latest patch.
          go-version: ${{ matrix.go }}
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
