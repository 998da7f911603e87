package jsonl

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

// An attribute, placed where each logger would place it, never replaces its time silently.
func TestOwnTimeBeatsAttributes(t *testing.T) {
	testplan.InZone(t, "UTC")
	const nanos = `"2026-03-02T08:00:00.000000123Z"`
	loggers := map[string]string{ // $A is the attribute; without it, the keys are sorted
		"slog":        `"time":$T,"level":"INFO","msg":"m",$A`,
		"zap":         `"level":"info","ts":$S.0,"logger":"l","caller":"c","msg":"m",$A`,
		"zap renamed": `"level":"info","timestamp":$T,"message":"m",$A`,
		"zap dev":     `"L":"INFO","T":$T,"M":"m",$A`,
		"Kubernetes":  `"ts":$S000.0,"caller":"c","msg":"m","v":0,$A`,
		"pino":        `"level":30,"time":$S000,"pid":1,"hostname":"h",$A,"msg":"m"`,
		"pino bare":   `"level":"info","time":$T,$A,"msg":"m"`,
		"pino silent": `"level":30,"time":$S000,"pid":1,$A`,
		"bunyan":      `"name":"a","hostname":"h","pid":1,"level":30,$A,"msg":"m","time":$T,"v":0`,
		"zerolog":     `"level":"info",$A,"time":$T,"message":"m"`,
		"zerolog ctx": `"level":"info",$A,"caller":"c","n":1,"time":$S,"message":"m"`,
		"structlog":   `$A,"n":1,"event":"m","level":"info","timestamp":$S.0`,
		"asctime":     `"asctime":"2026-03-02 08:00:00,000","levelname":"INFO","message":"m",$A`,
		"created":     `"created":$S.0,"levelno":20,"message":"m",$A`,
		"pyjson":      `"levelname":"INFO","message":"m",$A,"timestamp":$T`,
		"LogRecord":   `"name":"a","msg":"m","levelname":"INFO","created":$S.0,"msecs":0.0,$A`,
		"Serilog":     `"@t":$T,"@mt":"m",$A`,
		"logback":     `"@timestamp":$T,"@version":"1","message":"m","level":"INFO",$A`,
		"ECS":         `"log.level":"info","@timestamp":$T,$A,"message":"m"`,
		"NXLog":       `"EventTime":"2026-03-02 08:00:00","Severity":"INFO","Message":"m",$A,"EventReceivedTime":$OTHER`,
		"logrus":      `"level":"info","msg":"m","time":$T`,
		"go-kit":      `"caller":"c","level":"info","msg":"m","ts":` + nanos,
		"winston":     `"level":"info","message":"m","timestamp":$T`,
		"hclog":       `"@level":"info","@message":"m","@timestamp":$T`,
	}
	for logger, members := range loggers {
		for name := range strings.FieldsSeq("ts time timestamp @timestamp @t t T Time Timestamp datetime asctime eventTime date created start_time") {
			for _, value := range []string{`$OTHER`, `1700000000`, `"1700000000.000100"`, `"2027-01-01T00:00:00.123Z"`, `12.5`, `"03/02/2026 08:00"`} {
				attribute := fmt.Sprintf("%q:%s", name, value)
				rec := strings.Replace(members, "$A", attribute, 1)
				repeats := strings.Contains(members, `"`+name+`":`)
				if rec == members {
					list := append(strings.Split(members, ","), attribute)
					slices.Sort(list)
					rec = strings.Join(list, ",")
				}
				if repeats && !slices.Contains([]string{"slog", "zap", "pino", "zerolog", "zerolog ctx"}, logger) {
					continue // the others keep their keys in a map
				}
				for _, rec := range []string{rec, strings.NewReplacer(`,"`, `, "`, `":`, `": `).Replace(rec)} {
					got, raw, rival := findTime(expand(rec), TimeField{})
					require.NotNil(t, raw, "%s: %s", logger, rec)
					if rival == nil || slices.Contains([]string{"slog", "zap", "pino", "bunyan", "zerolog", "structlog", "Serilog"}, logger) {
						require.Equal(t, eventTime.Unix(), got.Unix(), "%s: %s", logger, rec)
						require.Nil(t, rival, "%s: %s", logger, rec)
					}
				}
			}
		}
	}
}

func TestOwnTimeLimits(t *testing.T) {
	for _, members := range []string{
		`"@timestamp":$OTHER,"time":$T,"level":"info","msg":"m"`, // added by a log shipper
		`"date":1700000000.5,"level":"info","time":$T,"msg":"m"`,
		`"timestamp":"Mar  2 09:00:01","message":"m","@timestamp":$T`,
		`"time":"02/03/2026 09:00:00","msg":"m","ts":$S`, // one instant in two spellings
		`"asctime":"2026-03-02 09:00:00,000","levelname":"INFO","message":"m","timestamp":$T`,
		`"timestamp":$OTHER,"ts":$T`, // no logger
	} {
		got, _ := Time(expand(members), TimeField{})
		require.Equal(t, eventTime, got, members)
	}
}

// Without strong evidence, the order of the fields decides, and a time that disagrees is a rival.
func TestRivalTimes(t *testing.T) {
	for members, want := range map[string]string{ // the field that is used, and the rival
		`"event":"x","level":"error","msg":"m","time":$T,"timestamp":1577836800`:                    "time timestamp",
		`"caller":"a:1","event":"x","level":"error","msg":"m","timestamp":1577836800,"ts":$T`:       "ts timestamp",
		`"level":"error","message":"m","time":$T,"timestamp":$OTHER`:                                "time timestamp",
		`"level":"error","timestamp":$OTHER,"time":$T,"trace_id":"a","message":"m"`:                 "time timestamp",
		`"level":"error","timestamp":$OTHER,"time":$T,"msg":"m"`:                                    "time timestamp",
		`"time":$OTHER,"level":"error","ts":$T,"msg":"m"`:                                           "ts time",
		`"timestamp":$OTHER,"event":"m","level":"error","ts":$T`:                                    "ts timestamp",
		`"level":"ERROR","location":"h:1","message":"m","timestamp":$T,"service":"s","time":$OTHER`: "time timestamp",
		`"time":$OTHER,"event":"m","request_id":"a","level":"error","timestamp":$T`:                 "time timestamp",
		`"message":"m","asctime":$T,"levelname":"ERROR","timestamp":1577836800`:                     "timestamp asctime",
		`"lvl":"eror","msg":"m","t":$T,"timestamp":1577836800`:                                      "timestamp t",
		`"level":"info","msg":"m","time":$T,"ts":"2020-01-01T00:00:00.123456789Z"`:                  "ts time",
		`"time":"03/02/2026 08:10:20","level":"info","msg":"m","ts":$S`:                             "ts time",
		`"message":"m","time":"2026-03-02 09:00:00","timestamp":$T`:                                 "time timestamp",

		`"message":"m","time":$T,"timestamp":"2026-03-02T08:00:07Z"`: "",
		`"message":"m","time":$T,"timestamp":"2026-03-02 09:00:00"`:  "",
		`"receiveTimestamp":$OTHER,"timestamp":$T`:                   "",
		`"created":$OTHER,"message":"m","time":$T`:                   "",
	} {
		_, ok, rivaled := (*Origin)(nil).ReadTime(expand(members), TimeField{})
		require.True(t, ok, members)
		require.Equal(t, want != "", rivaled, members)
		if used, rival, _ := strings.Cut(want, " "); rivaled {
			require.Regexp(t, fmt.Sprintf(`^%s \(.* not %s \(.* --time-field %[1]s or --time-field %[2]s$`, used, rival), ExplainRival(expand(members), TimeField{}).Error())
		}
	}
}

func TestDigitsLayout(t *testing.T) {
	for raw, want := range map[string]string{
		`20260302`: "%Y%m%d", `202603020800`: "%Y%m%d%H%M", `"20260302080000123"`: "%Y%m%d%H%M%S%f",
		`12.5`: "", `20261302`: "", `202603020`: "", `12345678`: "",
	} {
		require.Equal(t, want, DigitsLayout([]byte(raw)), raw)
	}
}

func TestHasUnusedTime(t *testing.T) {
	for members, want := range map[string]bool{
		`"time":"03/02/2026"`: true, `"date":"3/2/26"`: true, `"start_time":"Mar  2 08:00:00"`: true, `"time":"08:00:00"`: true,
		`"start_time":$T,"end_time":$T`: true, `"at":$T`: true, `"seen_at":$S`: true,
		`"datetime":{"date":"2026-03-02 08:00","timezone":"CST"}`: true,

		``: false, `"id":$S`: false, `"time":null`: false, `"time":"12.5 ms ago"`: false, `"run_time":"00:00:01.5"`: false,
		`"response_time":1500000000`: false, `"msg":"due 3/2/26"`: false,
	} {
		_, ok := Time(expand(members), TimeField{})
		require.False(t, ok, members)
		require.Equal(t, want, HasUnusedTime(expand(members), TimeField{}), members)
	}
}

func TestTimeOfSharedLoggers(t *testing.T) {
	testplan.InZone(t, "UTC")
	paths, err := filepath.Glob(testplan.NeedData(t, "../loggers") + "/*.jsonl")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		for decoder := json.NewDecoder(bytes.NewReader(data)); decoder.More(); {
			var rec json.RawMessage
			require.NoError(t, decoder.Decode(&rec))
			got, _ := Time(rec, TimeField{})
			require.Equal(t, "2026-12-26 07:52", got.Format("2006-01-02 15:04"), "%s: %s", path, rec)
		}
	}
}
