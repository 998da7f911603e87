package jsonl

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// attributes have names that mean something to another logger.
var attributes = strings.Fields(`"funcName":"f" "asctime":"x" "facility":"north" "reqId":"r" "short_message":"x" "@t":"x"
	"@l":"Fatal" "levelname":"CRITICAL" "levelname":"ERROR" "level_name":"ALERT" "levelno":50 "severity":"ERROR" "severity":600
	"level":"fatal" "level":60 "level":"gold" "Level":"Fatal" "lvl":"crit" "log":{"level":"fatal"} "PRIORITY":1 "s":"F" "v":3 "err":"x"
	"msg":"x" "message":"x" "formattedMessage":"x" "event":"x" "@m":"x" "text":"x" "timestamp":1 "pid":1 "hostname":"h"`)

// requireOwnFields adds each attribute to rec where the logger would put it.
func requireOwnFields(t *testing.T, logger string, rec []byte, level Level, message string) {
	var members []string
	Members(bytes.TrimSpace(rec), func(key, value []byte) { members = append(members, fmt.Sprintf(`"%s":%s`, key, value)) })
	is := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(logger, name) })
	}
	for _, attr := range append([]string{`"a":1`}, attributes...) {
		key, _, _ := strings.Cut(attr, ":")
		repeats := slices.ContainsFunc(members, func(m string) bool { return strings.HasPrefix(m, key) })
		at := len(members)
		switch {
		case repeats && (!is("pino", "slog", "zap") || key != `"level"`):
			continue // the logger would replace or rename one of the two
		case is("py") && (key == `"levelname"` || key == `"levelno"` || key == `"msg"`), is("k8s") && key == `"v"`:
			continue // the logger reserves the name
		case is("k8s") && key == `"formattedMessage"`:
			continue // this format has no signature, because it has no level field
		case is("k8s") && level == LevelError && slices.ContainsFunc([]string{"ev", `"@l"`, "lvl", `"log"`, "PRI", `"s"`}, func(s string) bool { return strings.Contains(key, s) }):
			continue // nothing tells this from another logger's record with an error attribute
		case is("gokit", "hclog", "logrus", "winston"):
			at, _ = slices.BinarySearch(members, attr)
		case is("structlog"):
			at = 0
		case is("pino"):
			at--
		case is("bunyan"):
			at -= 3
		case is("zerolog"):
			at -= 2
		}
		changed := "{" + strings.Join(slices.Insert(slices.Clone(members), at, attr), ",") + "}"
		if e := Detect([]byte(changed)); e.Level != level || string(unquote(e.Message)) != message {
			t.Errorf("%s: got %v %s, want %v: %s", logger, e.Level, e.Message, level, changed)
		}
	}
}

func TestAttributesChangeNothing(t *testing.T) {
	for logger, members := range map[string]string{
		"pino":      `"level":40,"time":1,"pid":1,"hostname":"h","msg":"m"`,
		"pino bare": `"level":40,"time":1,"msg":"m"`,
		"bunyan":    `"name":"a","hostname":"h","pid":1,"level":40,"msg":"m","time":$T,"v":0`,
		"slog":      `"time":$T,"level":"WARN","msg":"m"`,
		"zerolog":   `"level":"warn","time":$T,"message":"m"`,
		"winston":   `"level":"\u001b[33mwarn\u001b[39m","message":"m","timestamp":$T`,
		"structlog": `"event":"m","level":"warning","timestamp":$T`,
		"python":    `"asctime":$T,"levelname":"WARNING","message":"m"`,
		"ECS":       `"@timestamp":$T,"log.level":"warn","message":"m"`,
	} {
		requireOwnFields(t, logger, expand(members), LevelWarn, "m")
	}
	requireOwnFields(t, "k8s", expand(`"ts":1,"caller":"a.go:1","msg":"m","v":2`), LevelDebug, "m")
	requireOwnFields(t, "winston", expand(`"level":"http","message":"m","timestamp":$T`), 0, "m")
	require.Less(t, len(signatureKeys), 64)
}

func TestLevelsOfRealLoggers(t *testing.T) {
	paths, err := filepath.Glob(testplan.NeedData(t, "../loggers") + "/*.jsonl")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		for rec := range bytes.Lines(data) {
			_, name, ok := strings.Cut(string(rec), `"m-`)
			if !ok || CheckStrict(bytes.TrimSpace(rec), -1) != nil {
				continue
			}
			name, _, _ = strings.Cut(name, `"`)
			want, err := ParseLevel(name)
			require.NoError(t, err)
			switch level, rival, raw, _ := ReadLevel(rec, nil); {
			case rival != 0:
				require.Contains(t, path, "py-level-number")
				require.Equal(t, want, rival)
			case string(raw) == `"http"`:
				require.Zero(t, level)
			default:
				requireOwnFields(t, filepath.Base(path), rec, want, "m-"+name)
			}
		}
	}
}

func TestReadLevel(t *testing.T) {
	for members, want := range map[string]string{
		`"level":30,"message":"m"`:                                       `info warn 30`,
		`"level":60,"message":"m"`:                                       `fatal none 60`,
		`"level":400,"message":"m"`:                                      `error none 400`,
		`"level":30,"message":"m","facility":"x"`:                        `info warn 30`,
		`"level":30,"asctime":"x","facility":"x"`:                        `warn none 30`,
		`"level":30,"time":1`:                                            `info none 30`,
		`"level":30,"time":1,"msg":"m"`:                                  `info none 30`,
		`"level":30,"time":1,"funcName":"f","msg":"m"`:                   `info warn 30`,
		`"severity":30,"pid":1,"hostname":"h"`:                           `info none 30`,
		`"level":40,"levelname":"ERROR","message":"m","timestamp":1`:     `error none "ERROR"`,
		`"asctime":"x","levelname":"Level 25","message":"","levelno":25`: `info none 25`,
		`"time":1,"severity":"ERROR","message":"m","level":"info"`:       `info error "info"`,
		`"LogLevel":"Error","Message":"m","level":"info"`:                `info error "info"`,
		`"severity":500,"message":"m","level":"info"`:                    `info error "info"`,
		`"severity":"INFO","message":"m","level":"info","s":"F"`:         `info none "info"`,
		`"time":1,"level":"info","msg":"m","severity":"ERROR"`:           `info none "info"`,
		`"level":"WARN+4"`:                                               `error none "WARN+4"`,
		`"level":"ERROR-4"`:                                              `warn none "ERROR-4"`,
		`"level":"INFO-1"`:                                               `debug none "INFO-1"`,
		`"level":"ERROR+400"`:                                            `error none "ERROR+400"`,
		`"level":" WARN"`:                                                `warn none " WARN"`,
		`"level":"      WARNING       "`:                                 `warn none "      WARNING       "`,
		`"level":"\u001b[33m WARN\u001b[0m"`:                             `warn none "\u001b[33m WARN\u001b[0m"`,
		`"level":" WARN+4 "`:                                             `error none " WARN+4 "`,
		`"s":"W  "`:                                                      `warn none "W  "`,
		`"level":"   "`:                                                  `none none "   "`,
		`"level":40.0,"time":1`:                                          `warn none 40.0`,
		`"level":" 40.00 ","time":1`:                                     `warn none " 40.00 "`,
		`"levelno":40.0`:                                                 `error none 40.0`,
		`"level_value":30000.0`:                                          `warn none 30000.0`,
		`"level":40.5`:                                                   `none none 40.5`,
		`"level":40.0e10`:                                                `none none 40.0e10`,
		`"level":400000`:                                                 `none none 400000`,
		`"level":75`:                                                     `none none 75`,
		`"level":"AUDIT","@t":"x"`:                                       `none none "AUDIT"`,
		`"level":null,"s":"x"`:                                           `none none `,
		`"@t":"x","@mt":"m","Level":"Fatal"`:                             `info none `,
		`"ts":1,"caller":"c","msg":"m","v":0,"err":"e"`:                  `info none `,
		`"ts":1,"caller":"c","msg":"m","err":"e"`:                        `error none `,
		`"ts":1,"caller":"c","msg":"m"`:                                  `none none `,
		`"ts":1,"level":"warn","caller":"c","msg":"m","v":0`:             `warn none "warn"`,
		`"ts":1,"caller":"c","msg":"m","level":"warn","err":1`:           `warn none "warn"`,
	} {
		level, rival, raw, _ := ReadLevel(expand(members), nil)
		require.Equal(t, want, fmt.Sprintf("%v %v %s", level, rival, raw), members)
	}
}
