#!/usr/bin/env bash
# Demonstrates jlq on the sample log: append, inspect the files, fetch one record
# and follow the tail. It works in a temporary directory and removes it afterwards.
# Set JLQ to the absolute path of a jlq binary to use it instead of building one.
set -euo pipefail
exec 2>&1 # keep messages below the command that prints them
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if [ -n "${JLQ:-}" ]; then
	mkdir "$work/bin"
	cp "$JLQ" "$work/bin/jlq"
else
	echo "Building jlq. The first build downloads and compiles its dependencies, which takes a few minutes."
	go build -o "$work/bin/jlq" ./cmd/jlq
fi
cp testdata/sample/shop.jsonl "$work/"
cd "$work"
PATH="$work/bin:$PATH"

say() { printf '\n# %s\n' "$*"; }
run() { printf '$ %s\n' "$*"; eval "$*"; }

say "append 3,000 records to a new partition; each survives a power loss when the command ends"
run 'jlq append shop shop.jsonl'
say "the files are plain: an editor, grep and head work on them"
run 'ls -l shop'
run 'grep -c "order placed" shop/*.jsonl'
say "record 1234, through the index: one lookup, however long the log is"
run 'jlq get shop 1234'
say "the last two records, and the record count"
run 'jlq tail -n 2 shop'
run 'jlq count shop'
say "follow the tail while another process appends"
run 'jlq tail -f -o 3000 shop >followed & follower=$!'
run $'echo \'{"level":"info","msg":"hello"}\' | jlq append shop'
run 'until grep -q hello followed; do sleep 0.1; done; kill -INT $follower; wait $follower || true; cat followed'
say "any JSON-lines file is a log too"
run 'jlq get shop.jsonl 0'
say "check the log for damage"
run 'jlq verify shop'
