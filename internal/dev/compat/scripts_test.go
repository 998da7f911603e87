package compat

import (
	"fmt"
	"strings"
	"testing"

	"example.com/jlq/internal/dev/testplan"
)

// doubtfulLimit gives a backup a limit that cannot be told from an earlier one of its source. Nobody reads the
// output of the mirrors before and just after the upgrade.
const doubtfulLimit = `
	old config --segment-records 10 --max-age 30d log
	seq 20 | old append log
	cp -a log backup
	old config --keep-records 10 backup
	old config --max-age 30d log
	old mirror log backup
	jlq mirror log backup
	seq 40 | jlq append log
	jlq mirror log backup 2>report
	trimmed() { [ "$(jlq count backup)" -lt 60 ]; }
`

// userScripts holds shell scripts by name. In them, jlq is the version under test, and old is the release,
// whose output is discarded.
var userScripts = map[string]string{
	"exec stdin": `
		printf '"%*s"\n' 10 '' 100000 '' 3000000 '' >in
		jlq append log in
		jlq consume -g g --exec 'if [ -p /dev/stdin ]; then cat; fi' log >out
		cmp -s in out && echo complete || echo incomplete`,
	"limit in mirror": doubtfulLimit + `
		trimmed || grep -q keep-records report && echo applied or reported || echo ignored`,
	"limit in config": doubtfulLimit + `
		trimmed || jlq config backup | grep -q 'keep-records.*mirror' && echo applied or marked || echo ignored`,
	"repair without index": `
		seq 1000 1299 | old append --segment-records 100 whole
		for size in 100 102; do
			cp -a whole log$size
			for base in 00000000000000000000 00000000000000000100; do
				head -c $size whole/$base.jsonl >log$size/$base.jsonl
			done
			rm log$size/*100.index
			jlq repair --execute log$size >/dev/null || echo exit $?
			cksum log$size/*.jsonl
		done`,
	"repair of audit log without index": `
		old audit keygen example.com/shop key
		seq 1000 1199 | old append --signing-key key --segment-records 100 log
		first=log/00000000000000000000
		head -c 102 $first.jsonl >cut
		cp cut $first.jsonl
		rm $first.index log/partition.json
		jlq repair --renumber --execute log >/dev/null || echo exit $?
		cksum $first.jsonl`,
	"tail beside archive": `
		echo '{"n":1}' | gzip >app.log.1.gz
		printf '%s\n' '{"n":2}' '{"n":' '{"n":3}' '{"n":4}' >app.log
		for option in --on-bad=fail --on-bad=skip --fail-on-warning; do
			jlq tail -n 1 --where '.n > 0' $option 'app.log*' || echo exit $?
		done`,
	"jq rounding": `
		printf '%s\n' 9007199254740993 -1767225600123456789 123456789012345678901234567890 1.5 >in
		jlq cat --jq '[. == (floor, ceil, round, trunc, rint, nearbyint), abs == fabs] | all' in`,
	"jq floor": `
		printf '%s\n' 1767225600123456789 1e17 2.0 >in
		jlq cat --jq floor in`,
	"jq base64d": `
		printf '"%s"\n' YQ==YQ== 'YQ==\n' 'YWI=; path' = '' YWJj >in
		jlq cat --jq 'try (@base64d + format("base64d")) catch "error"' in`,
}

// compareScripts returns the scripts that print something else with the current binary than with the old one.
// The name of a difference ends with the words of the new output, so that a release file allows only that output.
func compareScripts(t *testing.T, old, current string) (found []difference) {
	testplan.NeedUnix(t, "it runs shell scripts")
	const functions = `OLD=$1 JLQ=$2; old() { "$OLD" "$@" >/dev/null; }; jlq() { "$JLQ" "$@"; }`
	for name, script := range userScripts {
		words := func(binary string) string {
			out := tool(t, t.TempDir(), "sh", "-ec", functions+script, "sh", old, binary)
			return strings.Join(strings.Fields(out), " ")
		}
		if want, got := words(old), words(current); got != want {
			found = append(found, difference{fmt.Sprintf("script %s: %s", name, got), "the release printed: " + want})
		}
	}
	return found
}
