package alert

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// On a busy machine, the real budget could end a measurement before it has read what a test expects.
func init() { readBudget = time.Hour }

const (
	bad, good = `{"level":"error","ts":"2001-01-01T00:00:00Z"}` + "\n", `{"level":"info"}` + "\n"
	errorRule = `{"name":"r","where":"level() >= \"error\"","max_matches":2,"window":"1h"}`
)

// site is a directory of logs and a Manager that measures them.
type site struct {
	*testing.T
	*Manager
	dir, file string
	log       bytes.Buffer
	ahead     time.Duration // of the clock
	reads     int
}

func newSite(t *testing.T) *site {
	s := &site{T: t, dir: t.TempDir(), file: filepath.Join(t.TempDir(), "alerts.json")}
	t.Cleanup(func() { require.NoError(t, s.Close(context.Background())) })
	return s
}

// start replaces the Manager.
func (s *site) start(rules string) {
	if s.Manager != nil {
		require.NoError(s, s.Close(s.Context()))
	}
	require.NoError(s, os.WriteFile(s.file, []byte(`{"rules":[`+rules+`]}`), 0o600))
	c, err := Load(s.file)
	require.NoError(s, err)
	s.Manager = NewManager(c, slog.New(slog.NewTextHandler(&s.log, nil)))
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// add appends to a file, or to a partition if the name has no extension.
func (s *site) add(name, lines string) {
	if filepath.Ext(name) != "" {
		f, err := os.OpenFile(s.path(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		require.NoError(s, err)
		_, err = f.WriteString(lines)
		require.NoError(s, errors.Join(err, f.Close()))
		return
	}
	p, err := partition.Open(s.path(name), &partition.Options{Sync: partition.SyncOS, FS: nosync.FS})
	require.NoError(s, err)
	for line := range strings.Lines(lines) {
		_, err = p.Append([]byte(strings.TrimSpace(line)))
		require.NoError(s, err)
	}
	require.NoError(s, p.Close())
}

// measure applies a measurement of some logs.
func (s *site) measure(names ...string) Status {
	var logs []Log
	for _, name := range names {
		source, err := query.Open(s.path(name), &query.Options{Framing: query.Lines})
		require.NoError(s, err)
		defer source.Close()
		l := Log{Name: name, Use: func(_ string, use func(string, *query.Source) error) error {
			s.reads++
			opened, err := query.Open(s.path(name), &query.Options{Framing: query.Lines}) // a delivery outlasts source
			if err != nil {
				return err
			}
			return errors.Join(use(s.path(name), opened), opened.Close())
		}}
		l.Overview, l.Err = inspect.Describe(s.Context(), store.Resolve(nil, s.path(name)), source, nil)
		logs = append(logs, l)
	}
	s.Update(s.Context(), time.Now().Add(s.ahead), logs, nil)
	return s.Status()
}

func (s *site) expect(name string, matches int) {
	s.Helper()
	a := s.measure(name).Alerts[0]
	require.Empty(s, a.Error)
	require.EqualValues(s, matches, a.Matches)
}

func TestMatchesCountByArrival(t *testing.T) {
	for name, target := range map[string]string{"a.jsonl": "a.jsonl", "app": "app", "orders": topic.PartitionPath("orders", 1)} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			require.NoError(t, topic.Create(s.path("orders"), 2, nil))
			s.add(target, strings.Repeat(bad, 5))
			s.start(errorRule)
			s.expect(name, 0)
			s.add(target, bad+good+bad)
			s.expect(name, 2)
			reads := s.reads
			s.expect(name, 2)
			require.Equal(t, reads, s.reads, "an idle log is not opened")

			s.start(errorRule)
			s.add(target, bad)
			sample := map[string]string{"a.jsonl": excerpt([]byte(bad)), "app": "record 8", "orders": "record orders-1@8"}[name]
			require.Equal(t, `Log "`+name+"\" has 3 matching records in the last 1h (limit 2), such as "+sample+".", s.measure(name).Events[0].Summary)
			s.start(errorRule)
			s.expect(name, 3)
			require.Empty(t, s.Status().Events)

			s.start(errorRule)
			s.ahead = 2 * time.Hour
			require.Equal(t, stateResolved, s.measure(name).Events[0].State)
			s.start(errorRule)
			s.add(target, bad+bad+bad)
			s.ahead = 4 * time.Hour
			s.expect(name, 0)
		})
	}
}

func TestMatchesOfPairs(t *testing.T) {
	s := newSite(t)
	s.add("a.jsonl", good)
	s.start(`{"name":"r","where":"job=7 state=lost","max_matches":2,"window":"1h"}`)
	s.expect("a.jsonl", 0)
	s.add("a.jsonl", `{"job":7,"state":"lost"}`+"\n"+`{"job":7,"state":"done"}`+"\n")
	s.expect("a.jsonl", 1)
}

func TestMatchesInAnotherHistory(t *testing.T) {
	for name, c := range map[string]struct {
		restored bool
		lines    string // those of the other log, after its first
		matches  int
	}{
		"longer":    {false, bad + good + good, 1},
		"same size": {false, bad + good, 1},
		"restored":  {true, good + bad + good, 1},
		"copied":    {true, bad + good, 0},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " restart=", restart), func(t *testing.T) {
				s := newSite(t)
				s.add("app", good)
				if c.restored {
					require.NoError(t, os.CopyFS(s.path("other"), os.DirFS(s.path("app"))))
				} else {
					s.add("other", good)
				}
				s.add("other", c.lines)
				s.add("app", bad+good)
				now := time.Now()
				for _, log := range []string{"app", "other"} {
					require.NoError(t, os.Chtimes(s.path(log+"/00000000000000000000.jsonl"), now, now))
				}
				s.start(errorRule)
				s.expect("app", 0)
				require.NoError(t, os.RemoveAll(s.path("app")))
				if restart {
					s.start(errorRule)
					s.measure()
				}
				require.NoError(t, os.Rename(s.path("other"), s.path("app")))
				s.expect("app", c.matches)
				s.add("app", bad)
				s.expect("app", c.matches+1)
				require.Equal(t, c.matches > 0, strings.Contains(s.log.String(), "from its start"))
			})
		}
	}
}

func TestStateWithOnlyOffsets(t *testing.T) {
	s := newSite(t)
	s.add("app", bad)
	s.start(errorRule)
	s.expect("app", 0)
	require.NoError(t, s.Close(t.Context()))
	state, err := os.ReadFile(s.file + ".state")
	require.NoError(t, err)
	require.NotContains(t, string(state), `"offsets"`)
	old := bytes.ReplaceAll(state, []byte(`"cursor"`), []byte(`"offsets":{"0":1},"unknown"`))
	require.NoError(t, os.WriteFile(s.file+".state", old, 0o600))
	s.start(errorRule)
	s.add("app", bad)
	s.expect("app", 1)
}

func TestMatchesAcrossRotation(t *testing.T) {
	s := newSite(t)
	const name = "a.log"
	rename := func(from, to string) { require.NoError(t, os.Rename(s.path(from), s.path(to))) }
	s.add(name, `{"file":1}`+"\n"+bad)
	s.start(errorRule)
	s.expect(name, 0)
	s.add(name, "\n"+bad+bad[:9])
	s.expect(name, 1)
	s.add(name, bad[9:])
	rename(name, "a.log.1")
	require.EqualValues(t, 1, s.measure().Alerts[0].Matches, "the file is absent")
	s.add(name, "")
	s.expect(name, 2)
	s.add("a.log.1", bad) // the program has not reopened its log
	s.add(name, `{"file":2}`+"\n"+bad)
	s.expect(name, 4)

	// Two rotations between measurements, one of them by copying and compressing.
	s.add(name, bad)
	rename("a.log.1", "a.log.3")
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := z.Write([]byte(`{"file":2}` + "\n" + bad + bad))
	require.NoError(t, errors.Join(err, z.Close(), os.Truncate(s.path(name), 0)))
	s.add("a.log.2.gz", packed.String())
	s.add("a.log.1", `{"file":3}`+"\n"+bad)
	s.add(name, `{"file":4}`+"\n"+bad+good) // of another size, because the file system's clock may not have ticked
	s.expect(name, 7)

	// The old file is another log now, but its records are not new.
	rename(name, "a-2026-01-02.log")
	s.add(name, good)
	s.add("b.log", bad)
	alerts := s.measure("a-2026-01-02.log", name, "b.log").Alerts
	require.Equal(t, []uint64{0, 7, 1}, []uint64{alerts[0].Matches, alerts[1].Matches, alerts[2].Matches})
}

func TestMatchesInContainerLog(t *testing.T) {
	s := newSite(t)
	s.start(errorRule)
	s.measure()
	for n := range uint64(2) {
		s.add("pod.log", "2026-01-02T03:04:05.000000000Z stdout F "+bad)
		source, err := query.Open(s.path("pod.log"), nil)
		require.NoError(t, err)
		l := Log{Name: "pod.log", Overview: inspect.Overview{Kind: inspect.KindFile, Partitions: []inspect.Extent{{Next: n + 1}}}}
		l.Use = func(name string, use func(string, *query.Source) error) error { return use(s.path(name), source) }
		s.Update(t.Context(), time.Now(), []Log{l}, nil)
		require.Equal(t, n+1, s.Status().Alerts[0].Matches)
		require.NoError(t, source.Close())
	}
}

func TestHeavyRuleReadsInSteps(t *testing.T) {
	defer func(n int, d time.Duration) { stepBytes, readBudget = n, d }(stepBytes, readBudget)
	stepBytes, readBudget = 100, -1
	for _, name := range []string{"a.jsonl", "app"} {
		s := newSite(t)
		s.start(errorRule)
		s.measure()
		s.add(name, strings.Repeat(bad, 10))
		require.Contains(t, s.measure(name).Alerts[0].Error, "not been read yet")
		for range 10 {
			s.measure(name)
		}
		s.expect(name, 10)
	}
}

func TestSilentAndUnreadable(t *testing.T) {
	const rules = `{"name":"silent","log":"a.log","max_silence":"1h"},{"name":"broken","unreadable":true}`
	s := newSite(t)
	s.start(rules)
	require.Empty(t, s.measure().Events)
	s.start(rules)
	s.ahead = 2 * time.Hour
	require.Regexp(t, `^Log "a.log" has had no new record for \w+ \(limit 1h\)\.$`, s.measure().Events[0].Summary)
	s.start(rules)
	s.add("a.log", "")
	require.Empty(t, s.measure("a.log").Events, "an empty file has no new record")

	s.start(rules)
	s.Update(t.Context(), time.Now(), nil, errors.New("no cluster"))
	require.Len(t, s.Status().Events, 1)
	require.Equal(t, "Log \"a.log\" has a read error, `no cluster`.", s.Status().Events[0].Summary)
	s.ahead = 0
	s.add("a.log", good)
	events := s.measure("a.log").Events
	require.Equal(t, []string{stateResolved, stateResolved}, []string{events[0].State, events[1].State})
}

func TestExcerpt(t *testing.T) {
	require.Equal(t, "`a @here [0m ? b`", excerpt([]byte("a`@here`\x1b[0m\r\n\xff\u202eb")))
	require.Equal(t, "`"+strings.Repeat("é", 200)+"`", excerpt(bytes.Repeat([]byte("é"), 300)))
}

func TestHelloName(t *testing.T) {
	for _, c := range [][3]string{
		{"Web-1.example.com.", "10.0.0.1", "Web-1.example.com"},
		{"web-1", "::ffff:10.0.0.1", "[10.0.0.1]"},
		{"localhost.localdomain", "fe80::1%eth0", "[IPv6:fe80::1]"},
		{"my pc.home", "10.0.0.1", "[10.0.0.1]"},
	} {
		require.Equal(t, c[2], helloName(func() (string, error) { return c[0], nil }, netip.MustParseAddr(c[1])))
	}
}

func TestRecordsThatTheFilterCannotJudgeMatch(t *testing.T) {
	for _, tt := range []struct{ where, judged, unjudged, code string }{
		{`.ms > 100`, `{"ms":"-"}`, `{"ms":"1200ms"}`, "values_omitted"},
		{`level() >= "error"`, `{"level":"chatty"}`, `{"level":12345}`, "level_unusable"},
	} {
		for _, name := range []string{"a.jsonl", "app"} {
			t.Run(tt.code+" "+name, func(t *testing.T) {
				s := newSite(t)
				s.start(fmt.Sprintf(`{"name":"r","where":%q,"max_matches":0,"window":"5m"}`, tt.where))
				s.add(name, good)
				s.expect(name, 0)
				s.add(name, tt.judged+"\n")
				s.expect(name, 0)
				s.add(name, tt.unjudged+"\n")
				s.expect(name, 1)
				status := s.measure(name)
				require.Equal(t, stateFiring, status.Alerts[0].State)
				require.Contains(t, fmt.Sprintf("%+v", status), "cannot judge ("+tt.code+")")
				require.NoError(t, s.Close(t.Context()))
				require.Contains(t, s.log.String(), "code="+tt.code)
			})
		}
	}
}

func TestLinesThatAreNotJSONMatch(t *testing.T) {
	for keys, matches := range map[string]int{
		`"where":"level() >= \"error\"",`:                 5,
		`"where":".level == \"error\"","on_bad":"match",`: 5,
		`"where":".level == \"error\"","on_bad":"skip",`:  1,
		``: 6,
	} {
		t.Run(keys, func(t *testing.T) {
			s := newSite(t)
			s.add("a.log", "an old line\n")
			s.start(`{"name":"r",` + keys + `"max_matches":0,"window":"5m"}`)
			s.expect("a.log", 0)
			s.add("a.log", "\n \n"+bad[:9])
			s.expect("a.log", 0) // Blank lines are no records, and the last line may still be finished.
			s.add("a.log", "\npanic: secret\n\xff\n\x00\x00\n"+good+bad)
			s.expect("a.log", matches)
			s.expect("a.log", matches)
			require.Equal(t, matches > 1, strings.Contains(s.Status().Events[0].Summary, "cannot judge (record"))
			require.NoError(t, s.Close(t.Context()))
			require.Equal(t, matches > 1, strings.Contains(s.log.String(), "code=record_invalid"))
			require.NotContains(t, s.log.String(), "secret")
		})
	}
}

func TestDamagedRecordsMatch(t *testing.T) {
	s := newSite(t)
	s.add("app", good)
	s.start(errorRule)
	s.expect("app", 0)
	s.add("app", good+bad+good)
	segment := s.path("app/00000000000000000000.jsonl")
	data, err := os.ReadFile(segment)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(segment, bytes.Replace(data, []byte(`"error"`), []byte(`?error?`), 1), 0o600))
	s.expect("app", 1)
}
