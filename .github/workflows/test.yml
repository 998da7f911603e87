# Runs the README's test command on each system, with two releases of Go.
# This workflow has never run: it has only been checked with actionlint.
name: test

on: [push, pull_request]

permissions:
  contents: read

jobs:
  test:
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
