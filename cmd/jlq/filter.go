package main

import (
	"slices"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/internal/service/grammar"
	"example.com/jlq/query"
)

const filterLong = `filter prints the records that match EXPR, unchanged and in order. It uses all cores.
The --where flag of other commands takes the same expressions. With --level, EXPR is optional.
EXPR may also come before the LOGs, unless a file has the same name.

The short form is KEY=VALUE pairs as -F log shows them. All of them must match:

  service=payments http.status=500           500 also matches "500"
  'msg="no route"'                           quote spaces, escapes or = , | * (twice in a shell)
  service=payments && .ms > 100 || .slow     the pairs, and the whole expression after &&

A dot in KEY matches a nested object or a dot in a key. Values must be equal, also in case.
level=error compares the field level; --level error works with any logger. For every other
test, and for 'jlq erase', write a full expression:

  .user.id  .a[0]  .a[-1]  ."odd key"  .     a field, an array element, the whole record
  == != < <= > >=                            compare fields and JSON values
  .items[].name == "lamp"                    true for any element of an array
  .status >= 500                             by value, also if the number is in a string
  number(.zip) == 7                          the number in any spelling, such as "007"
  level() >= "warn"                          severity on any logger's scale; same as --level
  level(.alarm) >= "warn"                    the severity that a given field names
  duration(.took) > "1.5s"                   also size(.a) > "10MB" and version(.a) < "1.10"
  source() == "web-1"                        the pod, service or file; see 'jlq help input'
  pattern() == "user <n> left"               the message, masked as by count --by 'pattern()'
  .ts >= @-3h   .ts < @2026-11-30T10:00:00Z  compare timestamps (see 'jlq help time')
  .level in ["error", "warn"]                equal to any of the values
  .msg =~ "^time(d )?out"                    match a regular expression (RE2); write \ as \\
  exists(.a)                                 the field is present, even if it is null
  startswith(.s, "x") endswith(.s, "x") contains(.s, "x")
  && || ! ( )                                also "and" and "or"; ! binds tightest
  .a                                         the field is neither false nor null

A comparison with a number is by value. < <= > and >= read the field as number() does, so
.ms < 5 matches 3 and "3", but no record in which ms is missing, null or a word such as "-".
For ==, != and in, a number also equals the string with the same spelling, as in a pair:
.id == 7 matches "7", but not "007". .id == "7" matches only the string.
Numbers compare exactly: 9007199254740993 is not 9007199254740992.

Other values are ordered as in jq: null < false < true < numbers < strings < arrays < objects.
A missing field is null, so .name < "m" matches records without a name, unless you put
.name != null && before it. Strings compare after unescaping: "A" equals "\u0041".

number() reads decimal strings such as "500", "007" and "1.5e3". It is null for other values,
and then satisfies none of < <= > >=. Nor does level() in a record without a level.
duration() reads the units ns to w, and H:MM:SS, which also orders times of day.
In size(), kB and k are 1000, and KiB and Ki are 1024.
version() reads up to four numbers and a suffix: "1.9" < "v1.10.0-rc1" < "1.10".

If the result depends on a value with digits that cannot be read, such as "12ms" in .ms > 5,
the command prints the other matches, names the value, and exits with code 4. That applies to
< <= > >= with a number, and to any comparison with @TIME or through duration(), size() or
version(). To accept this, put a guard such as number(.ms) != null && before the comparison.

Each [] chooses its own element, so .a[].x == 1 && .a[].y == 2 may match two different ones.
.a[] != 1 means that some element is not 1, and !(.a[] == 1) means that none is 1.

If a field is named like a level, .level >= "warn" means level(.level) >= "warn". Other strings
are ordered as text, so use the functions above. If text order contradicts the level, duration,
size, version or timestamp that the filter names, as for "900ms" in .took > "1s", the exit
code is 4 too. Quoted digits, a date alone and a second field get only a warning.

A warning suggests a corrected expression if a field is in no record, or if a comparison does
not fit its values. A guard such as exists(.a) && ... turns off the warnings that .a is missing.
A regular expression gets the warning of 'jlq help grep', and one for "\b", a backspace.
A search index can skip the records that would cause a warning.
For records whose level is missing, unknown or ambiguous, see 'jlq help loggers'.

Lines that are not JSON or exceed --max-record are skipped and counted, and the exit code
is 4; see 'jlq help warnings'.

` + logsHelp + "\n\n" + vimgrepHelp + `
  :set grepprg=jlq\ filter\ --vimgrep grepformat=%f:%l:%c:%m
  :grep orders '.total > 1000'

The exit code is 1 if no record matches and 3 if EXPR is invalid.`

func (a *app) filterCmd() *cobra.Command {
	f := &printFlags{limit: -1}
	var logs []string
	var expr string
	cmd := &cobra.Command{
		Use:        "filter LOG… EXPR",
		SuggestFor: []string{"where", "select"},
		Short:      "print records that match an expression",
		Long:       filterLong,
		Example: `  jlq filter app.jsonl service=payments level=error
  jlq filter app.jsonl 'level() == "error" && .user.id > 100'
  jlq filter -o @-3h -n 10 orders '.total >= 1000 || .items[].name == "lamp"'
  kubectl logs web | jlq filter --level warn '.status >= 500'`,
		Args: func(cmd *cobra.Command, args []string) error {
			logs = args
			if len(args) > 0 {
				moveFilterLast(args, f.where.Level != 0)
				last := args[len(args)-1]
				isLog := last != "." && namesLog(last)
				if !isLog || len(args) > 1 && f.where.Level == 0 {
					logs, expr = args[:len(args)-1], last
				}
			}
			// Pairs need no quotes in a shell, so they often arrive as several arguments.
			for isPairs(expr) && len(logs) > 0 && isPairs(logs[len(logs)-1]) {
				logs = logs[:len(logs)-1]
			}
			if len(a.orStdin(logs)) == 0 || len(logs) == len(args) && f.where.Level == 0 {
				return wantArgs(2, -1, "a LOG and an EXPR")(cmd, args)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if expr != "" {
				f.where.Exprs = args[len(logs):]
			}
			_, err := f.where.compile(cmd)
			if err == nil && exists(expr) { // A file such as day=1.jsonl is not a pair.
				_, err = query.CompileFilter(expr, zoneOf(cmd).now())
				err = filterError(err)
			}
			if err != nil {
				return err
			}
			return a.printLogs(cmd, logs, f, nil)
		},
	}
	f.addCat(cmd)
	f.where.addLevel(cmd)
	cmd.Flags().BoolVar(&f.vimgrep, "vimgrep", false, vimgrepUsage)
	return cmd
}

// moveFilterLast reorders args in place if they start with the EXPR and end with a LOG, as those of grep do. args must
// not be empty. optional says that the EXPR may be left out, so that the first argument could be a misspelled LOG.
func moveFilterLast(args []string, optional bool) {
	last := args[len(args)-1]
	_, invalid := grammar.CompileFilter(args[0], time.Now())
	if namesLog(args[0]) || !namesLog(last) || invalid != nil && (optional || last == ".") {
		return
	}
	n := 1
	for isPairs(args[0]) && isPairs(args[n]) {
		n++
	}
	copy(args, slices.Concat(args[n:], args[:n]))
}

// isPairs reports whether an argument starts with a KEY=VALUE pair, and names no log.
func isPairs(arg string) bool {
	short, err := grammar.ParseShort(arg, nil)
	return err == nil && short.Pairs != nil && !namesLog(arg)
}
