package filter

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/base/notice"
)

func TestWarningsAboutMeaning(t *testing.T) {
	for _, c := range []struct{ expr, records, want string }{
		{`level() >= "warn"`, `{"a":1} {"level":"info"} {} {"level":"http"}`, `2 records with no level and 1 record with an unknown level could change the result (example: {"a":1})`},
		{`.a && level() in ["warn" ]`, `{"a":1,"level":"AUDIT"}`, `'.a && (level() in ["warn" ] || .level == "AUDIT")'`},
		{`"warn" <= level()`, `{"m":{"sev":"ERROR"}}`, `'"warn" <= level() || level() == null && "warn" <= level(.m.sev)'`},
		{`level() != "info"`, `{}`, `(example: {}); to omit them`},
		{`level() >= "error"`, `{"level":20} {"level":40} {"level":50}`, `1 record with a level number that pino and Python read differently could change the result (example: .level is 40); if Python wrote them, use the filter '.level >= 40'`},
		{`level() < "warn"`, `{"level":"30"}`, `'number(.level) in [10, 20]'`},
		{`level() >= "warn"`, "{\"level\":\"\u009b\"}", `"\u009b"); to include them, use the filter 'level() >= "warn" || level() == null'`},
		{`level() >= "warn" && .a`, `{} {"a":1,"level":"info"}`, ``},
		{`level() >= "warn" || .a`, `{"a":1}`, ``},
		{`level() != null && level() >= "warn"`, `{} {"level":30}`, ``},
		{`!level() || level() >= "warn"`, `{"level":30}`, ``},
		{`level() >= "warn"`, `text {"level":30,"time":1,"msg":""}`, ``},

		{`.level >= "warn"`, `{"level":"INFO"} {"level":"ERROR"}`, ``},
		{`.level >= "warn"`, `{"level":50}`, `such as 50, so the result may be wrong; use level() in place of the field`},
		{`.level >= "warn"`, `{"level":"audit"}`, `name no known level`},
		{`.alarm < "WARN"`, `{"level":"info","alarm":"ERROR"}`, `try 'level(.alarm) < "WARN"'`},
		{`.s >= "500"`, `{"s":"1000"}`, `try 'number(.s) >= 500'`},
		{`.t > "9:30:00"`, `{"t":"10:00:00"}`, `try 'duration(.t) > "9:30:00"'`},
		{`.t > "09:30:00"`, `{"t":"8:00:00.5"}`, `try 'duration(.t) > "09:30:00"'`},
		{`.t > "09:30:00"`, `{"t":"08:00:00"} {"t":"10:00:00"} {"t":"1:2:3"}`, ``},
		{`"1s" < .a[].took`, `{"a":[{"took":"900ms"}]}`, `try '"1s" < duration(.a[].took)'`},
		{`.mem > "1GB"`, `{"mem":"512MiB"}`, `try 'size(.mem) > "1GB"'`},
		{`.version < "1.9"`, `{"version":"1.10"}`, `try 'version(.version) < "1.9"'`},
		{`.app < "1.9"`, `{"app":"1.10.2"}`, `try 'version(.app) < "1.9"'`},
		{`.t >= "2026-03-02T10:00:00Z"`, `{"t":"2026-03-02T10:30:00+01:00"}`, `try '.t >= @2026-03-02T10:00:00Z'`},
		{`.t >= "2026-03-02T10:00:00Z"`, `{"t":"2026-03-02T10:00:00.5Z"}`, `try '.t >= @2026-03-02T10:00:00Z'`},
		{`.t >= "2026-03-02"`, `{"t":1772438400}`, `try '.t >= @2026-03-02T00:00:00Z'`},
		{`.t >= @2026-03-02`, `{"t":"soon"}`, `values in .t, such as "soon", are not readable as times`},
		{`.t >= @2026-03-02`, `{"t":"03/02/2026"}`, `cannot compare values in .t, such as "03/02/2026", so the result may be wrong; run 'jlq help time'`},
		{`.t != "0000-00-00" && .t >= @2026-03-02`, `{"t":"0000-00-00"}`, ``},
		{`.t >= @2026-03-02 && .a`, `{"t":"soon"} {"t":null,"a":1} {"a":1}`, ``},
		{`.t >= "2026-03-02T10:00:00Z"`, `{"t":"2026-03-02T09:00:00Z"} {"t":"2026-03-02T10:00:00Z"}`, ``},
		{`.d >= "01/01/2026"`, `{"d":"12/31/2025"}`, `such as "12/31/2025", were compared as text, not as dates; to select by date, use --since or --until with --time-field d --time-layout `},
		{`"2026-01-01" <= .d`, `{"d":"31-12-2025"}`, `%d-%m-%Y`},
		{`.d >= "01/01/2026"`, `{"d":"2025-12-31"}`, `compare them with a time such as @2026-01-31`},
		{`.a < .b`, `{"a":"12/31/25","b":"01/01/26"}`, `not as dates`},
		{`.a < .b`, `{"a":"31.12.2025","b":"01.01.2026"}`, `were compared as written`},
		{`.d == "01/01/2026"`, `{"d":"12/31/2025"}`, ``},
		{`.d >= "01/01/2026" && .a`, `{"d":"12/31/2025"} {"a":1,"d":"-"}`, ``},
		{`.level >= "warn"`, `{"level":"info"} {"level":"warn"}`, ``},
		{`.level >= "warn" || .a`, `{"level":"error","a":1}`, ``},
		{`.ratio < "1.9"`, `{"ratio":"1.10"}`, ``},
		{`.s >= "500"`, `{"s":"404"} {"s":"503"}`, ``},
		{`.name >= "m"`, `{"name":"error"} {"name":"10"}`, ``},
	} {
		got := warnings(t, compile(t, c.expr), false, strings.Fields(c.records))
		require.Len(t, got, min(len(c.want), 1), "%s %s", c.expr, got)
		require.Contains(t, strings.Join(got, ""), c.want)
	}
}

// A comparison whose order as text is wrong either has the right result or cannot be judged.
func TestOrderByMeaning(t *testing.T) {
	const yes, no, unjudged = "true", "false", "unjudged"
	for _, c := range [][3]string{
		{`.level >= "warn"`, `{"level":"error"}`, yes},
		{`.level >= "error"`, `{"level":"info"}`, no},
		{`"WARNING" < .log.severity`, `{"log":{"severity":"Critical"}}`, yes},
		{`.a[].lvl < "info"`, `{"a":[{"lvl":"error"},{"lvl":"trace"}]}`, yes},
		{`.level < "warn"`, `{}`, no},
		{`.level == "warn"`, `{"level":"warning"}`, no},
		{`.level < "m"`, `{"level":"error"}`, yes},
		{`.level >= "warn"`, `{"level":50}`, unjudged},
		{`level(.level) != null && .level >= "warn"`, `{"level":50}`, no},
		{`.alarm >= "warn"`, `{"alarm":"error"}`, unjudged},
		{`.alarm >= "warn" || .a`, `{"alarm":"error","a":1}`, yes},
		{`.took > "1s"`, `{"took":"900ms"}`, unjudged},
		{`.took > "1s"`, `{"took":"2s"}`, yes},
		{`.mem > "1GB"`, `{"mem":"512MiB"}`, unjudged},
		{`.version < "1.9"`, `{"version":"1.10"}`, unjudged},
		{`.t >= "2026-03-02T10:00:00Z"`, `{"t":"2026-03-02T10:30:00+01:00"}`, unjudged},
		{`.ts < 1772438450`, `{"ts":1772438400000}`, unjudged},
		{`.t >= "2026-03-02"`, `{"t":"2026-03-01T23:30:00-20:00"}`, no},
		{`.hash < "8"`, `{"hash":"1234"}`, yes},
	} {
		matches, err := compile(t, c[0]).FailingAtUnusable().Match([]byte(c[1]))
		got := strconv.FormatBool(matches)
		if err != nil {
			require.Equal(t, notice.ValuesOmitted, Code(err))
			got = unjudged
		}
		require.Equal(t, c[2], got, "%s on %s", c[0], c[1])
	}
}

// Each list is in ascending order.
func TestQuantityOrder(t *testing.T) {
	for function, list := range map[string]string{
		"level":    "Trace debug INFO warning err CRITICAL",
		"duration": "-2s 0 5ns 7µs 900ms 1s 1m30s 2h 1d",
		"size":     "0B 999b 1kB 1KiB 1.5M 2Gi 1TB",
		"version":  "0.9 v1.0.0-alpha 1.0.0-alpha.2 1.0.0-alpha.10 1.0.0-rc1 1 1.9 1.10+build 1.10.0.1",
	} {
		values := strings.Fields(list)
		for i, a := range values {
			f := compile(t, function+`(.a) < "`+a+`"`)
			for j, b := range append(values, "-") {
				less, err := f.Match([]byte(`{"a":"` + b + `"}`))
				require.NoError(t, err)
				require.Equal(t, j < i, less, "%s < %s", b, a)
			}
		}
	}
}

func checkQuantity(t require.TestingT, text string) {
	for c := toNamedLevel; c <= toVersion; c++ {
		want := `^(0|[1-9]\d*)(\.\d+)?$`
		if c == toDuration { // Only a duration can be negative.
			want = `^(0|-?[1-9]\d*)$`
		}
		if number := c.apply([]byte(`"` + text + `"`)); number != nil {
			require.Regexp(t, want, string(number))
		}
	}
}

func TestQuantityProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		checkQuantity(t, rapid.StringMatching(`v?\d{1,20}[-.0-9]{0,4}[ kMiBsmh+]{0,3}`).Draw(t, "text"))
	})
}

func FuzzQuantity(f *testing.F) {
	for _, text := range []string{"1.5 GiB", "1h2m", "-2h", "v1.2.3-rc.1+x", "WARN"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) { checkQuantity(t, text) })
}

func TestNeedsLayout(t *testing.T) {
	for want, values := range map[bool]string{
		true: `12/31/2025|31/12/2025|1/2/26|12\/31\/2025|31-12-2025|12.31.2025|31.12.25 08:00|12/2025|1/2/2026, 3:04:05 PM|` +
			`Dec  1 08:00:00|Wed Dec 31 08:00|31-DEC-25|31 Dec|December 2025|Sept. 5|03/2026`,
		false: `2025-12-31|2025/12/31|31.12.2025|31 Dec 2025|20.10.17|10.1.2.3|13/13/2025|1-2-3-4|12-31-2025-ab|/v1/2/26|May 5 release|1.5 s|` +
			`marketing 12|decoder 3|3 markets|Junior 2|1/2048`,
	} {
		for value := range strings.SplitSeq(values, "|") {
			require.Equal(t, want, NeedsLayout("v", []byte(`"`+value+`"`)), value)
		}
	}
	require.True(t, NeedsLayout(".date", []byte(`"20.10.17"`)))
	require.True(t, NeedsLayout(".date", []byte(`"3/2026"`)))
}
