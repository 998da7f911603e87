package main

import (
	"bytes"
	"compress/gzip"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// For every kind of input, a printed location leads to the match in the stored bytes, or comes with a notice.
func TestLocationsLeadToTheMatchOrWarn(t *testing.T) {
	testplan.From(t, testplan.CI)
	const (
		first, second = `{"m":"a"}`, `{"m":"hit"}`
		lines         = first + "\n" + second + "\n"
		array         = "[\n" + first + ",\n" + second + "\n]\n"
		cri           = "2026-01-01T00:00:00Z stdout "

		records, columns, decode = "count records", "columns refer", "an editor must dec"
	)
	zip := func(text string) string {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		_, err := w.Write([]byte(text))
		require.NoError(t, err)
		require.NoError(t, w.Close())
		return b.String()
	}
	commands := [...]string{"grep --vimgrep hit", "grep --vimgrep --where .m hit", "grep -Hn hit", `filter --vimgrep LOG .m=="hit"`, "view --print"}
	type notices [len(commands)]string
	all := func(text string) notices { return notices{text, text, text, text, text} }
	for name, c := range map[string]struct {
		text, flags string
		setup       []string // these make a log of the text
		want        notices
	}{
		"lines":      {text: lines},
		"blank line": {text: "\n" + lines, flags: "--input lines"},
		"CRLF":       {text: strings.ReplaceAll(lines, "\n", "\r\n")},
		"partition":  {text: lines, setup: []string{"append --segment-records 1 log in", "compress log"}},
		"topic":      {text: lines, setup: []string{"topic create -p 2 log", "append log/1 in"}},
		"compressed": {text: lines, setup: []string{"append log in", "roll log", "compress log"}, want: all(decode)},
		"gzip":       {text: zip(lines), want: all(decode)},
		"CR":         {text: strings.ReplaceAll(lines, "\n", "\r"), want: all(decode)},
		"UTF-16":     {text: "\xff\xfe" + strings.Join(strings.Split(lines, ""), "\x00") + "\x00", want: all(decode)},
		"indented":   {text: strings.NewReplacer("{", "{\n  ", "}", "\n}").Replace(lines), want: all(records)},
		"array":      {text: array, want: all(records)},
		"gzip array": {text: zip(array), want: all(records)},
		"prefixed":   {text: "web-1  | " + first + "\nweb-1  | " + second + "\n", want: notices{1: columns}},
		"CRI":        {text: cri + "P {\"m\":\n" + cri + "F \"a\"}\n" + cri + "F " + second + "\n", want: notices{1: records, 3: records}},
		"docker":     {text: `{"log":"{\"m\":\"hit\"}\n","stream":"stdout","time":"2026-01-01T00:00:00Z"}` + "\n", flags: "--input docker", want: all(records)},
		"python":     {text: `{"x":NaN,"m":"hit"}` + "\n", flags: "--input python", want: notices{columns, columns}},

		"indented python": {text: "{\n  \"x\": NaN\n}\n{\n  \"m\": \"hit\"\n}\n", flags: "--input python", want: all(records)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			require.NoError(t, os.WriteFile("in", []byte(c.text), 0o600))
			log := "in"
			for _, command := range c.setup {
				stdoutOf(t, command)
				log = "log"
			}
			jlq := func(command, log string) (stdout, stderr string, code int) {
				before, after, _ := strings.Cut(command, "LOG")
				var out, messages bytes.Buffer
				code = run(strings.Fields(before+" "+log+after+" "+c.flags), strings.NewReader(c.text), &out, &messages)
				return out.String(), messages.String(), code
			}
			for i, command := range commands {
				_, stderr, _ := jlq(command, "-")
				require.Contains(t, stderr, "for an editor, save", command)

				stdout, stderr, code := jlq(command, log)
				require.Zero(t, code, stderr)
				if c.want[i] != "" {
					require.Equal(t, 1, strings.Count(stderr, c.want[i]), "%s: %s", command, stderr)
					continue
				}
				require.NotContains(t, stderr, "jlq view", command)
				parts := strings.Split(strings.TrimSpace(stdout), ":")
				data, err := os.ReadFile(parts[0])
				require.NoError(t, err)
				number, err := strconv.Atoi(parts[1])
				require.NoError(t, err)
				column := strings.Index(strings.Split(string(data), "\n")[number-1], "hit") + 1
				require.Positive(t, column, command)
				if strings.HasPrefix(command, "grep --vimgrep") {
					require.Equal(t, strconv.Itoa(column), parts[2], command)
				}
			}

			// Only wrong numbers affect the result. Without a file name, nothing else needs a notice.
			for _, log := range []string{log, "-"} {
				_, stderr, code := jlq("grep --fail-on-warning -Hn hit", log)
				require.Equal(t, c.want[2] == records, code == exitInvalid, stderr)
				_, stderr, _ = jlq("grep -hn hit", log)
				require.Equal(t, c.want[2] == records, stderr != "", stderr)
				_, stderr, _ = jlq("grep --vimgrep absent", log)
				require.Empty(t, stderr)
			}
		})
	}
}
