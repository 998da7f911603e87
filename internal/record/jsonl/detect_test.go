package jsonl

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"example.com/jlq/internal/dev/testplan"
)

// eventTime is the time of the records below, where $T is its text and $S its Unix seconds.
var eventTime = time.Date(2026, 3, 2, 8, 0, 0, 0, time.UTC)

func expand(members string) []byte {
	return []byte("{" + strings.NewReplacer("$T", `"2026-03-02T08:00:00Z"`, "$S", "1772438400", "$OTHER", `"2020-01-01T00:00:00Z"`).Replace(members) + "}")
}

// loggerRecords has the members and level of each logger's records. The message is always "m".
var loggerRecords = map[string]map[string]Level{
	"slog": {
		`"time":"2026-03-02T09:00:00+01:00","level":"WARN","source":{"line":1},"msg":"m"`: LevelWarn,
		`"time":$T,"level":"INFO+2","msg":"m","level":"error","msg":"x"`:                  LevelInfo,
	},
	"PowerShell": {
		`"Level":3,"TimeCreated":"\/Date($S000)\/","LevelDisplayName":"Warning","Message":"m"`: LevelWarn,
		`"Time":{"value":"/Date($S000-0500)/","DisplayHint":2},"Level":"Error","Message":"m"`:  LevelError,
		`"Timestamp":"[2026-03-02 08:00:00] ","Level":"Info","Message":"m"`:                    LevelInfo,
	},
	"zap": {
		`"level":"\u001b[33mWARN\u001b[0m","ts":$S,"msg":"m"`:    LevelWarn,
		`"level":"dpanic","ts":$S.0,"msg":"m"`:                   LevelFatal,
		`"L":"DEBUG","T":"2026-03-02T09:00:00.000+0100","M":"m"`: LevelDebug,
	},
	"zerolog": {
		`"level":"trace","time":$S,"message":"m"`:             LevelTrace,
		`"level":"panic","time":12.5,"time":$T,"message":"m"`: LevelFatal,
	},
	"logrus": {
		`"fields.time":3,"level":"warning","msg":"m","time":$T`: LevelWarn,
	},
	"pino": {
		`"level":50,"time":$S000,"time":35,"reqId":"r","msg":"m"`: LevelError,
		`"level":30,"time":$T,"severity":"critical","msg":"m"`:    LevelInfo,
		`"level":40,"time":$T,"lineno":3,"msg":"m"`:               LevelWarn,
	},
	"bunyan": {
		`"name":"a","level":40,"msg":"m","time":$T,"v":0`: LevelWarn,
	},
	"Serilog": {
		`"@t":$T,"@mt":"m"`: LevelInfo,
		`"@t":$T,"@mt":"{X}","@m":"m","@l":"Error","Timestamp":$OTHER`:                                LevelError,
		`"@t":$T,"@mt":"m","@l":"Verbose"`:                                                            LevelTrace,
		`"Timestamp":"2026-03-02T08:00:00.0000000+00:00","Level":"Information","MessageTemplate":"m"`: LevelInfo,
		`"Timestamp":$T,"Level":"Fatal","MessageTemplate":"{X}","RenderedMessage":"m"`:                LevelFatal,
	},
	".NET": {
		`"Timestamp":"2026-03-02 08:00:00 ","LogLevel":"Critical","Message":"m","State":{"Message":"x"}`: LevelFatal,
		`"Timestamp":"2026-03-02T09:00:00\u002B01:00","LogLevel":3,"Message":"m"`:                        LevelWarn,
	},
	"Python": {
		`"asctime":"2026-03-02 08:00:00,000","level":40,"levelname":"ERROR","message":"m"`:         LevelError,
		`"level":30,"asctime":"2026-03-02 08:00:00,000","message":"m"`:                             LevelWarn,
		`"created":$S.0,"levelno":25,"levelname":"Level 25","message":"m"`:                         LevelInfo,
		`"asctime":"2026-03-02 09:00:00,000","created":$S.0,"levelname":"INFO","message":"m"`:      LevelInfo,
		`"time":$T,"level":40,"severity":"ERROR","message":"m"`:                                    LevelError,
		`"event":"m","level":"exception","timestamp":$T`:                                           LevelError,
		`"text":"x","record":{"level":{"name":"SUCCESS"},"message":"m","time":{"timestamp":$S.0}}`: LevelInfo,
	},
	"Monolog": {
		`"message":"m","level":250,"datetime":"2026-03-02T08:00:00.000000+00:00"`:                                                  LevelNotice,
		`"message":"m","level":550,"level_name":"ALERT","datetime":{"date":"2026-03-02 08:00:00","timezone":"UTC"}`:                LevelFatal,
		`"message":"m","level":400,"datetime":{"date":"2026-03-02 09:00:00.000000","timezone_type":3,"timezone":"Europe\/Berlin"}`: LevelError,
		`"message":"m","level":300,"datetime":{"date":"2026-03-02 03:00:00","timezone_type":1,"timezone":"-05:00"}`:                LevelWarn,
	},
	"logback": {
		`"@timestamp":$T,"message":"m","level":"WARN","level_value":30000`:       LevelWarn,
		`"@timestamp":$T,"message":"m","level_value":40000`:                      LevelError,
		`"timestamp":$S000,"level":"INFO","message":"{}","formattedMessage":"m"`: LevelInfo,
	},
	"Log4j": {
		`"instant":{"epochSecond":$S,"nanoOfSecond":0},"level":"ERROR","message":"m"`: LevelError,
	},
	"ECS": {
		`"@timestamp":$T,"log.level":"error","message":"m"`:                               LevelError,
		`"@timestamp":$T,"log":{"level":"warn"},"event":{"created":$OTHER},"message":"m"`: LevelWarn,
	},
	"journald": {
		`"__MONOTONIC_TIMESTAMP":"1500000000","__REALTIME_TIMESTAMP":"$S000000","PRIORITY":"3","MESSAGE":"m"`: LevelError,
		`"__REALTIME_TIMESTAMP":"$S000000","PRIORITY":0,"MESSAGE":"m"`:                                        LevelFatal,
	},
	"GELF": {
		`"level":4,"short_message":"m","timestamp":$S`: LevelWarn,
	},
	"Nextcloud": {
		`"reqId":"r","level":2,"time":$T,"message":"m"`: LevelWarn,
	},
	"MongoDB": {
		`"t":{"$date":$T},"s":"W",  "msg":"m"`:                     LevelWarn,
		`"t":{"$date":{"$numberLong":"$S000"}},"s":"D2","msg":"m"`: LevelDebug,
		`"t":{"$date":$S000},"s":"F","msg":"m"`:                    LevelFatal,
	},
	"PostgreSQL": {
		`"timestamp":"2026-03-02 09:00:00.000 CET","error_severity":"LOG","message":"m"`:    LevelInfo,
		`"timestamp":"2026-03-02 05:00:00.000 -03","error_severity":"DEBUG1","message":"m"`: LevelDebug,
		`"timestamp":"2026-03-02 03:00:00.000 EST","error_severity":"PANIC","message":"m"`:  LevelFatal,
	},
	"nginx": {
		`"time_local":"02/Mar/2026:09:00:00 +0100","request":"m","request_time":"0.1"`: 0,
		`"msec":"$S.000","request":"m"`:                  0,
		`"time":"0.003","time_iso8601":$T,"request":"m"`: 0,
	},
	"Docker": {
		`"log":"m","stream":"stderr","time":$T`: 0,
	},
	"CloudTrail": {
		`"userIdentity":{"creationDate":$OTHER},"eventTime":$T,"eventName":"m"`: 0,
	},
	"Kubernetes audit": {
		`"level":"Metadata","requestURI":"m","requestReceivedTimestamp":$OTHER,"stageTimestamp":$T`: 0,
	},
	"Google Cloud": {
		`"receiveTimestamp":$OTHER,"severity":"NOTICE","textPayload":"m","timestamp":$T`:    LevelNotice,
		`"severity":400,"jsonPayload":{"message":"m"},"timestamp":{"seconds":$S,"nanos":0}`: LevelWarn,
		`"severity":"EMERGENCY","message":"m","timestampSeconds":$S,"timestampNanos":0`:     LevelFatal,
	},
	"Azure": {
		`"level":"Informational","operationName":{"value":"m"},"submissionTimestamp":$OTHER,"eventTimestamp":$T`: LevelInfo,
		`"TimeGenerated":$T,"SeverityLevel":3,"Message":"m"`:                                                     LevelError,
		`"CreationTime":"2026-03-02T08:00:00","Operation":"m"`:                                                   0,
	},
	"OpenTelemetry": {
		`"timeUnixNano":"0","observedTimeUnixNano":"$S000000000","severityNumber":14,"body":{"stringValue":"m"}`:                                              LevelWarn,
		`"Timestamp":"0001-01-01T00:00:00Z","ObservedTimestamp":$T,"Severity":17,"Body":{"Value":"m"}`:                                                        LevelError,
		`"resourceLogs":[{"scopeLogs":[{"logRecords":[{"timeUnixNano":"$S000000000","severityNumber":"SEVERITY_NUMBER_INFO","body":{"stringValue":"m"}}]}]}]`: LevelInfo,
	},
}

func TestDetectLoggers(t *testing.T) {
	testplan.InZone(t, "UTC")
	for logger, records := range loggerRecords {
		t.Run(logger, func(t *testing.T) {
			for members, level := range records {
				at, _ := Time(expand(members), TimeField{})
				require.Equal(t, eventTime, at, members)
				e := Detect(expand(members))
				require.Equal(t, level, e.Level, members)
				require.Equal(t, `"m"`, string(e.Message), members)
			}
		})
	}
}

func TestDetectLevel(t *testing.T) {
	const batch = `"resourceLogs":[{"scopeLogs":[{"logRecords":[%s]}]}]`
	for members, want := range map[string]Level{
		`"level":3`: 0, `"level":""`: 0, `"level":null`: 0, `"level":"inferno"`: 0, `"s":30`: 0, `"x":{"level":"warn"}`: 0,
		`"l\u0065vel":"warn"`:                       LevelWarn,
		`"level":"warn","message":0,"ts":1,"msg":0`: LevelWarn,
		`"log":"{\"level\":50}\n"`:                  LevelError,
		fmt.Sprintf(batch, `{"severityText":"INFO"},{"severityText":"ERROR"},{"severityText":"WARN"}`): LevelError,
		fmt.Sprintf(batch, `{"severityText":"INFO","severityNumber":9},{"severityNumber":13}`):         LevelWarn,
	} {
		got := Detect(expand(members)).Level
		require.Equal(t, want, got, members)
	}
}

func TestParseLevel(t *testing.T) {
	for want := LevelTrace; want <= LevelFatal; want++ {
		got, err := ParseLevel(strings.ToUpper(want.String()))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, name := range []string{"", "none", "40", "warn,error"} {
		_, err := ParseLevel(name)
		require.ErrorContains(t, err, "is not a level")
	}
}

func TestTimeChoice(t *testing.T) {
	testplan.InZone(t, "UTC")
	for members, field := range map[string]string{
		`"time":12.5,"@timestamp":$T`:                 "",
		`"time":1500000000,"@timestamp":$T`:           "",
		`"@timestamp":$T,"time":1500000000`:           "",
		`"time":$OTHER,"\u0074s":$T`:                  "",
		`"ts":5,"captureTime":$T`:                     "",
		`"response_time":1500000000,"start_time":$T`:  "",
		`"date":"2026-03-02","start_time":$T`:         "",
		`"date":"2026-03-02","created_at":$T`:         "",
		`"ts":20260302080000`:                         "",
		`"ts":"20260302T090000.0+0100"`:               "",
		`"ts":"Mon Mar  2 09:00:00 CET 2026"`:         "",
		`"ts":"2026-03-02T09:00+01:00[Europe/Paris]"`: "",
		`"ts":"2026-03-02 11:00:00 +0300 +03 m=+0.5"`: "",
		`"at":1,"at":$T,"at":2`:                       "at",
		`"a":{"@t":$T}`:                               "a.@t",
		`"date":20260302`:                             "date@-08:00",
		`"at":$T`:                                     "at@Asia/Tokyo",
		`"at":"2026-03-02 17:00"`:                     "at@Asia/Tokyo",
		`"at":"2026-03-02 02:00 CST"`:                 "at@America/Chicago",
		`"at":"2026-03-02 16:00 CST"`:                 "at@Asia/Shanghai",
		`"at":"2026-03-02 13:30 IST"`:                 "at@+05:30",
	} {
		got, _ := Time(expand(members), TimeField{Name: field})
		require.Equal(t, eventTime, got, members)
	}
	for members, field := range map[string]string{
		`"t":5,"msec":12,"id":$S`:                                 "",
		`"time":{"seconds":5}`:                                    "",
		`"start_time":$T,"end_time":$T`:                           "",
		`"date":"2026-03-02","time":"08:00:00"`:                   "",
		`"timestamp":"2026-03-02 13:30 IST","time":12.5`:          "",
		`"datetime":{"date":"2026-03-02 08:00","timezone":"CST"}`: "",
		`"at":"2026-03-02 13:30 IST"`:                             "at@Europe/Paris",
		`"at":"2026-03-02 13:00 AM"`:                              "at@+01:00",
	} {
		_, ok := Time(expand(members), TimeField{Name: field})
		require.False(t, ok, members)
	}
}

// Stopping early must not change the choice, wherever the fields are in the record.
func TestTimeChoiceProperty(t *testing.T) {
	names := []string{"ts", "time", "timestamp", "@timestamp", "@t", "created_at"}
	rapid.Check(t, func(t *rapid.T) {
		ranks := rapid.SliceOfN(rapid.IntRange(0, len(names)-1), 1, 5).Draw(t, "ranks")
		var members []string
		for i, rank := range ranks {
			noise := rapid.SampledFrom([]string{`"ts":7`, `"time":0.5`, `"x":{"ts":$OTHER}`, `"y":"\""`, `"z":1`, `"tsx":1`}).Draw(t, "noise")
			members = append(members, noise, fmt.Sprintf(`%*q:$S%03d`, rapid.IntRange(0, 20).Draw(t, "width"), names[rank], i))
		}
		got, _ := Time(expand(strings.Join(members, ",")), TimeField{})
		require.EqualValues(t, slices.Index(ranks, slices.Min(ranks)), got.Sub(eventTime).Milliseconds())
	})
}

func TestMomentWithoutSeparators(t *testing.T) {
	now := eventTime.In(time.FixedZone("", 3600))
	for _, text := range []string{"20260302T09", "202603020900", "20260302090000", "20260302-0900", "20260302 09:00", "20260302T080000Z", "1772438400"} {
		got, err := ParseMoment(text, now)
		require.NoError(t, err)
		require.Equal(t, eventTime, got, text)
	}
	for text, want := range map[string]int64{"20260302": 1772406000, "20260302.0": 20260302, "2000000000": 2000000000, "200000": 200000} {
		got, err := ParseMoment(text, now)
		require.NoError(t, err)
		require.Equal(t, want, got.Unix(), text)
	}
	for _, text := range []string{"202603", "20260230", "20261302", "2026030209", "202603022500"} {
		_, err := ParseMoment(text, now)
		require.ErrorContains(t, err, "date", text)
	}
}

// Every record that contains exactly one timestamp has that time. A record with
// several has one of them.
func TestTimeInSharedData(t *testing.T) {
	paths, err := filepath.Glob(testplan.NeedData(t, "") + "/*/*.*")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	stamp := regexp.MustCompile(`^("\d{4}-\d\d-\d\d[T ]\d\d:[^"]*"|"?1[3-7]\d{8}(\d{3}){0,3}(\.\d+)?"?|"[1-9]\d{15,16}000")$`)
	timed := 0
	for _, path := range paths {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		for rec := range bytes.Lines(data) {
			if rec = bytes.TrimSpace(rec); CheckStrict(rec, -1) != nil {
				continue
			}
			var stamps []string
			for i, end := 0, 0; i < len(rec); i = end {
				if end = SkipToken(rec, i); end-i >= 10 && stamp.Match(rec[i:end]) {
					stamps = append(stamps, string(rec[i:end]))
				}
			}
			_, raw := FindTime(rec, TimeField{})
			switch {
			case len(stamps) == 0:
			case strings.Contains(path, "boston311"): // not a log: a case has up to three dates
				require.Contains(t, ExplainNoTime(rec, TimeField{}).Err().Error(), "try --time-field open_dt")
			default:
				require.True(t, slices.ContainsFunc(stamps, func(s string) bool { return bytes.Contains(raw, []byte(s)) }), "%s: %.900s", path, rec)
				timed++
			}
		}
	}
	require.Greater(t, timed, 400)
}

func FuzzDetect(f *testing.F) {
	for _, records := range loggerRecords {
		for members := range records {
			f.Add(expand(members))
		}
	}
	f.Fuzz(func(t *testing.T, rec []byte) {
		if m := Detect(rec).Message; m != nil {
			require.Len(t, unquote(m), len(m)-2)
		}
		if at, raw := FindTime(rec, TimeField{}); raw == nil {
			require.Zero(t, at)
		}
		require.NotContains(t, ExplainNoTime(rec, TimeField{}).Err().Error(), "\x1b")
	})
}
