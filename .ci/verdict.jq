# Summarizes go test -json (read with -nR): one line per package, the five slowest
# tests, and the output of those that failed or did not end.
def outputs: map(select(.Action == "output" or .Action == "build-output") | .Output | rtrimstr("\n") | .[:300]);
def seconds: "\(.Elapsed // 0 | . * 10 | round / 10)s";

[inputs | fromjson? | objects] as $all
| ($all | map(select(.Action == "pass" or .Action == "fail" or .Action == "skip"))) as $ends
| ($ends | map(select(.Test == null))) as $packages
| ($ends | map(select(.Test != null and (.Test | contains("/") | not)))) as $tests
# A test that panics or times out has no result. Its output holds the stack traces.
| ($all | map(select(.Test != null and (.Action | IN("run", "pause", "cont", "pass", "fail", "skip"))))
    | group_by([.Package, .Test]) | map(last | select(.Action | IN("run", "cont", "fail")))) as $failed
| (
    $packages[] | select(.Elapsed > 1 or .Action == "fail") | "\(if .Action == "fail" then "FAIL" else "ok  " end) \(.Package) \(seconds)"
  ), (
    "\($tests | length) tests of \($packages | length) packages, \($failed | length) failed; the slowest: "
    + ($tests | sort_by(-.Elapsed)[:5] | map("\(.Test) \(seconds)") | join(", "))
  ), (
    $failed[] | . as {$Package, $Test, $Action}
    | "--- output of \($Test) in \($Package)\(if $Action == "fail" then "" else ", which did not end" end)",
      ($all | map(select(.Package == $Package and .Test == $Test)) | outputs | if length > 200 then .[:100] + ["..."] + .[-100:] else . end | .[])
  ), (
    # Leaks and builds that fail belong to no test.
    $packages[] | select(.Action == "fail") | . as {$Package, $FailedBuild}
    | "--- output of \($Package)",
      ($all | map(select(.Test == null and (.Package == $Package or (.ImportPath != null and .ImportPath == $FailedBuild)))) | outputs[-100:][])
  )
