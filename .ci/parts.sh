# shellcheck shell=bash disable=SC2154
# Divides a full run into parts, and records those that have passed. .ci/run sources this file.
# A part should take at most about an hour on two cores. To divide a slow one, add a row above it.

# These parts share the step test. A row has a name, a regexp for the directories of packages, and a
# regexp for top-level tests, without a slash. A test belongs to the first row that selects it.
# The last row selects everything, so that no new package or test is left out.
test_parts=(
	'partition-audit  ^partition$               ^Test(Crash|Fault)Audit'
	'partition-roll   ^partition$               ^TestCrashRoll'
	'partition        ^partition$               .'
	'faults-kill      ^internal/dev/faulttest$  ^Test(Kill|Retries)'
	'faults-append    ^internal/dev/faulttest$  ^Test(Append|Atomic|Audit|Compress)Faults'
	'faults-roll      ^internal/dev/faulttest$  ^Test(Roll|RollCommand|Trim|Retention)Faults'
	'faults-read      ^internal/dev/faulttest$  ^Test(Index|Read|Recover)Faults'
	'faults-model     ^internal/dev/faulttest$  ^TestOperationSequences'
	'faults           ^internal/dev/faulttest$  .'
	'power            ^internal/dev/faulttest/power$  .'
	'commands         ^(cmd|internal/dev)/      .'
	'reads            ^(query|reader|internal/(record|service))(/|$)  .'
	'services         ^(bucket|cluster|group|mirror|queue|server)(/|$)  .'
	'packages         .                         .'
)

# These parts run the other steps. A row has a name and its steps. The last row gets every step that no other names.
step_parts=(
	'race       race'
	'mutants    mutants'
	'versions   latest nats'
	'platforms  systems narrow'
	'inputs     fuzz outage'
	'zones      zones'
)
rest=checks
for name in $steps $static $light; do
	[[ " tools test ${step_parts[*]#* } " == *" $name "* ]] || rest+=" $name"
done
step_parts+=("$rest")

all_parts=("${step_parts[@]%% *}" "${test_parts[@]%% *}")

# Each part that has passed has a file here, with its duration. A result holds only for the same
# inputs and the same user, because only root runs every test.
records=${XDG_STATE_HOME:-$HOME/.local/state}/jlq/full/$commit/seed$seed-fuzz${FUZZ_COUNT:-}-user$(id -u)

# run_parts [PART...] runs the parts, or else all that have not passed. It continues after a failure.
run_parts() {
	local part begun recording failed=() results=()
	for part; do
		[[ " ${all_parts[*]} " == *" $part "* ]] || { echo "there is no part $part; .ci/run parts lists them" >&2; return 2; }
	done
	if [ $# = 0 ]; then
		list_parts
		# shellcheck disable=SC2046
		set -- $(remaining_parts)
		[ $# -gt 0 ] || return 0
	fi
	echo "seed $seed"
	step tools
	[ ! -e "$work/failed" ] || { echo "no part has run, because the step tools failed"; return 1; }
	for part; do
		printf '\n=== part %s\n' "$part"
		begun=$SECONDS recording=''
		! clean || recording=1
		if ! run_part "$part"; then
			failed+=("$part")
			results+=("$(part_line "$part" FAILED $((SECONDS - begun)))")
			[ -z "$recording" ] || rm -f "$records/$part"
		elif [ "$recording" ] && clean && mkdir -p "$records" && echo $((SECONDS - begun)) >"$records/$part"; then
			results+=("$(part_line "$part" passed $((SECONDS - begun)))")
		else
			results+=("$(part_line "$part" passed $((SECONDS - begun))), not recorded")
		fi
		echo "=== part ${results[-1]}"
	done
	printf '\n=== parts of this run\n'
	printf '%s\n' "${results[@]}"
	printf '\n=== parts of the commit\n'
	list_parts
	[ "${#failed[@]}" = 0 ] || { echo "failed parts: ${failed[*]}"; return 1; }
}

# run_part PART runs the steps of a part, with its own scratch directory and summary.
run_part() (
	SECONDS=0 work=$work/part-$1 steps=test
	PATH=$work/bin:$PATH
	mkdir -p "$work/bin" || exit
	for row in "${step_parts[@]}"; do
		[ "${row%% *}" != "$1" ] || steps=${row#* }
	done
	[ "$steps" != test ] || select_tests "$1" || exit
	for name in $steps; do step "$name"; done
	summary
)

# select_tests PART sets selection to the arguments of go test for a row of test_parts.
select_tests() {
	local dirs row name packages pattern
	local -A taken=() # the tests of earlier rows, by their regexp for packages
	dirs=$(go list ./... | sed -E "s|^$(go list -m)/||; s|^$(go list -m)$|.|") || return
	for row in "${test_parts[@]}"; do
		read -r name packages pattern <<<"$row"
		if [ "$name" = "$1" ]; then
			break
		elif [ "$pattern" = . ]; then
			dirs=$(grep -vE "$packages" <<<"$dirs")
		else
			taken[$packages]+="|$pattern"
		fi
	done
	mapfile -t selection < <(grep -E "$packages" <<<"$dirs" | sed 's|^|./|')
	[ "${#selection[@]}" -gt 0 ] || { echo "the part $1 has no package; correct its row in .ci/parts.sh"; return 1; }
	[ "$pattern" = . ] || selection+=(-run "$pattern")
	[ -z "${taken[$packages]:-}" ] || selection+=(-skip "${taken[$packages]#|}")
}

# list_parts prints one line for each part, and a conclusion on stderr. The GitHub workflow reads the first column.
list_parts() {
	local part remaining
	remaining=$(remaining_parts | xargs)
	for part in "${all_parts[@]}"; do
		if [[ " $remaining " == *" $part "* ]]; then
			part_line "$part" remains
		else
			part_line "$part" passed "$(cat "$records/$part")"
		fi
	done
	if ! clean; then
		echo "this is not a clean checkout of ${commit:0:8}, so no result is recorded or reused" >&2
	elif [ "$remaining" ]; then
		echo "parts that remain for ${commit:0:8}: $remaining" >&2
	else
		echo "every part has passed for ${commit:0:8}; to run them again, remove $records" >&2
	fi
}

remaining_parts() {
	local part known=''
	! clean || known=1
	for part in "${all_parts[@]}"; do
		[[ $known && -s $records/$part ]] || echo "$part"
	done
}

# part_line PART RESULT [SECONDS] prints a line of a table of parts.
part_line() { printf '%-16s %s%s\n' "$1" "$2" "${3:+ in $(($3 / 60))m$(($3 % 60))s}"; }

# clean succeeds if the working tree is exactly the commit at which this run started.
clean() {
	local changes
	changes=$(git status --porcelain --untracked-files=normal 2>/dev/null) && [ -z "$changes" ] && [ "$(git rev-parse HEAD)" = "$commit" ]
}
