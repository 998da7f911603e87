package alert

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/service/inspect"
)

// secret stands for every value that must not appear in errors, logs or a Status.
const (
	secret        = "s3cr3t"
	byteOrderMark = "\ufeff"
)

// parseText parses a configuration without touching the disk.
func parseText(text string) (*Config, error) {
	files := map[string]string{
		"smtp-password": secret + "\r\n", "sms-authorization": "Bearer " + secret + "\n",
		"chat-url": "https://chat.example.com/" + secret + "\n", "empty": "\n", "two-lines": secret + "\nb",
	}
	data, err := charset.Decode([]byte(text))
	if err != nil {
		return nil, err
	}
	return parse(data, &loader{dir: ".", readFile: func(name string) ([]byte, error) {
		if text, ok := files[name]; ok {
			return []byte(text), nil
		}
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}})
}

// example returns the configuration that the manual shows.
func example(t testing.TB) string {
	page, err := os.ReadFile("../../../docs/12-server.md")
	require.NoError(t, err)
	_, rest, found := strings.Cut(string(page), "```json")
	require.True(t, found)
	text, _, _ := strings.Cut(rest, "```")
	return text
}

func TestLoadExample(t *testing.T) {
	dir := t.TempDir()
	var paths []string
	for name, text := range map[string]string{
		"alerts.json":       byteOrderMark + strings.ReplaceAll(example(t), "\n", "\r\n"),
		"smtp-password":     byteOrderMark + " pass word \r\n",
		"chat-url":          "https://chat.example.com/hook\n",
		"sms-authorization": "\xff\xfeB\x00e\x00a\x00r\x00e\x00r\x00 \x00x\x00",
	} {
		paths = append(paths, filepath.Join(dir, name))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	t.Chdir(filepath.Dir(dir))
	path := filepath.Join(filepath.Base(dir), "alerts.json")
	c, err := Load(path)
	require.NoError(t, err)
	require.ElementsMatch(t, append(paths, filepath.Join(dir, "alerts.json.state")), c.Files())
	require.Len(t, c.rules, 5)
	require.Equal(t, " pass word ", c.receivers["ops"].(*email).password)

	require.NoError(t, os.Remove(filepath.Join(dir, "chat-url")))
	_, err = Load(path)
	require.ErrorContains(t, err, path+`: receiver "chat": url_file: `)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.Empty(t, (*Config)(nil).Files())
}

func TestLoadLimitsFileSize(t *testing.T) {
	const limit = 16 << 20
	const config = `{"receivers":[{"name":"chat","webhook":{"url":"https://example.com/","header_files":{"X-Key":"key"}}}]}`
	t.Chdir(t.TempDir())
	write := func(name, text string, size int) {
		require.NoError(t, os.WriteFile(name, []byte(text+strings.Repeat(" ", size-len(text))), 0o600))
	}
	write("alerts.json", config, limit)
	write("key", secret, limit)
	_, err := Load("alerts.json")
	require.NoError(t, err)

	write("alerts.json", config, len(config))
	write("key", secret, limit+1)
	_, err = Load("alerts.json")
	require.ErrorContains(t, err, `alerts.json: receiver "chat": header_files: a file of the alert configuration can have at most 16 MiB`)

	write("alerts.json", config, limit+1)
	_, err = Load("alerts.json")
	require.EqualError(t, err, "read alerts.json: a file of the alert configuration can have at most 16 MiB")
}

func TestConfigErrors(t *testing.T) {
	rule := func(keys string) string { return `{"rules":[{"name":"r",` + keys + `}]}` }
	hook := func(keys string) string { return `{"receivers":[{"name":"w","webhook":{` + keys + `}}]}` }
	post := func(keys string) string { return hook(`"url":"https://example.com/` + secret + `",` + keys) }
	mail := func(keys string) string { return `{"receivers":[{"name":"m","email":{` + keys + `}}]}` }
	smtp := func(keys string) string {
		return mail(`"server":"example.com:25","from":"a@example.com","to":["b@example.com"],` + keys)
	}
	for _, c := range [][2]string{
		{"", "the file is empty"},
		{byteOrderMark + " \r\n", "the file is empty"},
		{"{\"caf\xe9\"}", "line 1, column 6: the text is not UTF-8"},
		{"{\r\n  \"rules\": [],\r\n}", "line 3, column 1: '}' where"},
		{`{"rules":[`, "line 1, column 11: unexpected end"},
		{`{"state_file":"C:\users"}`, "line 1, column 20: 's' "},
		{`{} {}`, "line 1, column 4: '{' after"},
		{`[]`, "line 1, column 1: the file must be an object"},
		{byteOrderMark + `{"Rules":[]}`, `line 1, column 2: unknown key "Rules"; the keys here are receivers, rules, state_file`},
		{"{\"rules\":[\r\n{\"name\":\"é\", \"lag\":1}]}", `line 2, column 14: unknown key "lag"`},
		{`{"rules":[],"rules":[]}`, `column 13: the key "rules" appears twice`},
		{`{"rules":[null]}`, "column 11: each item of rules must be an object"},
		{`{"rules":[{"max_lag":1}]}`, "rule 1: name is required"},
		{`{"rules":[{"name":"a\nb"}]}`, "control character"},
		{rule(`"max_lag":1},{"name":"r"`), `rule 2: the name "r" is used twice`},
		{rule(`"log":"a"`), `rule "r": no limit`},
		{rule(`"where":".a"`), "set both max_matches and window"},
		{rule(`"max_matches":0`), "set both max_matches and window"},
		{rule(`"max_matches":0,"window":"0s"`), "window must be more than 0"},
		{rule(`"max_matches":0,"window":"1m","where":".a =="`), `rule "r": where: `},
		{rule(`"max_matches":0,"window":"1m","where":"level=error timeout"`), "expected KEY=VALUE"},
		{rule(`"max_matches":1,"window":"5m","on_bad":"fail"`), `on_bad must be "match" or "skip"`},
		{rule(`"max_lag":1,"on_bad":"skip"`), "set both max_matches and window"},
		{rule(`"max_silence":"soon"`), "max_silence: "},
		{rule(`"max_silence":"1m","max_lag":1`), "use a separate rule"},
		{rule(`"unreadable":true,"group":"g"`), "use a separate rule"},
		{rule(`"unreadable":"yes"`), "unreadable must be true or false"},
		{rule(`"max_lag":0`), "max_lag must be at least 1"},
		{rule(`"max_lag":-1`), "column 33: max_lag must be a whole number"},
		{rule(`"max_lag":18446744073709551616`), "max_lag must be a whole number"},
		{rule(`"max_lag":"1"`), "max_lag must be a whole number"},
		{rule(`"max_age":300`), "max_age must be a string"},
		{rule(`"max_age":"soon"`), `max_age: "soon" is not a duration`},
		{rule(`"max_age":"0s"`), "max_age must be more than 0"},
		{rule(`"max_lag":1,"below":101`), "at most 100"},
		{rule(`"max_lag":1,"group":"a["`), `"a[" is not a pattern`},
		{rule(`"max_lag":1,"notify":"ops"`), "notify must be an array"},
		{rule(`"max_lag":1,"notify":["ops"]`), `there is no receiver "ops"`},
		{strings.Replace(example(t), `["chat"]`, `["chat","chat"]`, 1), `"chat" is listed twice`},
		{`{"receivers":[{"name":"x"}]}`, `receiver "x": set either email or webhook`},
		{hook(``), "set either url or url_file"},
		{hook(`"url":"example.com/` + secret + `"`), "the URL is not valid"},
		{hook(`"url":"https://example.com/%zz` + secret + `"`), "the URL is not valid"},
		{hook(`"url_file":"https://example.com/` + secret + `"`), "url_file: file does not exist"},
		{hook(`"url_file":"empty"`), "url_file: empty is empty"},
		{post(`"headers":{"Key: ` + secret + `":""}`), "a header name is not valid"},
		{post(`"header_files":{"Key":"two-lines"}`), "the value of Key has a line break"},
		{post(`"headers":{"key":"a"},"header_files":{"Key":"smtp-password"}`), "Key is set twice"},
		{post(`"encoding":"xml"`), "encoding must be"},
		{post(`"encoding":"form"`), "needs a body"},
		{post(`"body":"\"{{txet}}\""`), "unknown placeholder; use {{age_seconds}}, "},
		{post(`"body":"[{{log}}]"`), "body is not JSON"},
		{post(`"ca_file":"smtp-password"`), "holds no certificate"},
		{mail(`"server":"example.com"`), "server must be a host and port"},
		{mail(`"server":"example.com:25"`), "to must list"},
		{mail(`"server":"example.com:25","to":["b@example.com"]`), `from: "" is not one address`},
		{mail(`"server":"example.com:25","from":"a@example.com","to":["b@-ü.example"]`), `to: "-ü.example" is not a valid international domain`},
		{mail(`"server":"-ü.example:25","from":"a@example.com","to":["b@example.com"]`), `server: "-ü.example" is not a valid`},
		{mail(`"server":"example.com:25","from":"a@example.com","to":["b@example.com\r\nX: y"]`), "is not one address"},
		{smtp(`"password":"` + secret + `"`), `unknown key "password"`},
		{smtp(`"tls":"ssl"`), "tls must be"},
		{smtp(`"username":"u"`), "set both"},
		{smtp(`"tls":"none","ca_file":"x"`), "ca_file has no effect"},
		{smtp(`"tls":"none","username":"u","password_file":"smtp-password"`), "unencrypted"},
	} {
		_, err := parseText(c[0])
		require.ErrorContains(t, err, c[1], c[0])
		require.NotContains(t, err.Error(), secret)
	}
}

// checkParse checks what holds for any input.
func checkParse(t *testing.T, text string) {
	c, err := parseText(text)
	if err != nil {
		require.NotContains(t, err.Error(), "json: ", "an error without a position, for %q", text)
		if !strings.Contains(text, secret) {
			require.NotContains(t, err.Error(), secret)
		}
		return
	}
	data, err := charset.Decode([]byte(text))
	require.NoError(t, err)
	require.True(t, json.Valid(data), text)
	for _, r := range c.rules {
		require.Empty(t, r.exceeded(inspect.Backlog{}, true), "an idle group must resolve, for %q", text)
	}
}

func TestDamagedConfig(t *testing.T) {
	rng, text := testplan.Rand(t), example(t)
	pieces := []string{"", "0", "null", "-", `"`, ",", "{", "}", "[", "]", `\`, "\r\n", "é", "\xff", byteOrderMark, "{{"}
	for range testplan.Count(500, 10000, 10000) {
		i := rng.IntN(len(text))
		checkParse(t, text[:i]+pieces[rng.IntN(len(pieces))]+text[min(i+rng.IntN(8), len(text)):])
	}
}

func TestUnknownKeyPosition(t *testing.T) {
	rng := testplan.Rand(t)
	for range 100 {
		tokens := []string{"{", `"rules"`, ":", "[", "{", `"name"`, ":", `"é,:"`, ",", `"typo"`, ":", "1", "}", "]", "}"}
		for i := range tokens {
			tokens[i] += []string{"", " ", "\t", "\n", "\r\n  "}[rng.IntN(5)]
		}
		lines := strings.Split(strings.Join(tokens[:9], ""), "\n")
		_, err := parseText(strings.Join(slices.Insert(tokens, 0, strings.Repeat(byteOrderMark, rng.IntN(2))), ""))
		require.ErrorContains(t, err, fmt.Sprintf("line %d, column %d: unknown key", len(lines), len([]rune(lines[len(lines)-1]))+1))
	}
}

func FuzzConfig(f *testing.F) {
	f.Add(example(f))
	f.Add(byteOrderMark + "{\r\n}")
	f.Add(`{"receivers":[{"name":"w","webhook":{"url":"http://u:p@example.com","headers":{"A":"b"},"body":"[{{lag}}]"}}]}`)
	f.Fuzz(checkParse)
}
