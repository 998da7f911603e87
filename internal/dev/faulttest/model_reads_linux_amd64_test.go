package faulttest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/service/paging"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/query"
	"example.com/jlq/reader"
)

// partitionStat is the part of 'stat --json' that the model uses.
type partitionStat struct {
	Start, Next int
	Segments    []struct{ Base int }
	Partitions  []partitionStat
}

func (m *model) stat(log string) []partitionStat {
	m.Helper()
	var stat partitionStat
	require.NoError(m, json.Unmarshal([]byte(m.read("stat", "--json", log)), &stat))
	if !m.topic() {
		return []partitionStat{stat}
	}
	require.Len(m, stat.Partitions, len(m.parts))
	return stat.Partitions
}

func (m *model) verify(log string) {
	m.Helper()
	args := []string{"verify", log}
	if m.audit { // A kill leaves unauthorized changes until the operation accept has run.
		args = append(args, "--strict=false", "--public-key", m.key+".pub")
	}
	stdout, stderr, code := runJLQ(m, "", args...)
	require.Zero(m, code, "jlq %v: %s%s", args, stdout, stderr)
}

// joined returns the lines of the entries that keep accepts, or of all if it is nil.
func joined(entries []entry, keep func(entry) bool) string {
	var text strings.Builder
	for _, e := range entries {
		if keep == nil || keep(e) {
			text.WriteString(e.line)
		}
	}
	return text.String()
}

// withoutBlanks removes the lines of erased records. They have no time, and so no fixed place in a topic.
func withoutBlanks(output string) string {
	return strings.Join(slices.DeleteFunc(slices.Collect(strings.Lines(output)), func(line string) bool { return line[0] == ' ' }), "")
}

// checkReads compares the commands, the HTTP API and the library with the model.
func (m *model) checkReads() {
	m.Helper()
	lines := m.records()
	all := slices.DeleteFunc(slices.Clone(lines), entry.erased)
	reversed := slices.Clone(all)
	slices.Reverse(reversed)
	errorLines := joined(all, func(e entry) bool { return e.level == "error" })
	serial, n := m.rand.IntN(m.serial), 1+m.rand.IntN(50) // the serial number may be trimmed or lost
	if len(all) > 0 && m.rand.IntN(4) > 0 {
		serial = pick(m, all...).serial
	}
	since := time.Unix(int64(firstTime+serial), 0).UTC().Format(time.RFC3339)
	recent := joined(all, func(e entry) bool { return e.serial >= serial })
	levels := map[string]int{}
	for _, e := range all {
		levels[e.level]++
	}

	agree := func(want string, args ...string) {
		m.Helper()
		if got := m.read(append(args, m.log)...); got != want {
			require.Equal(m, slices.Collect(strings.Lines(want)), slices.Collect(strings.Lines(got)), "jlq %v", args)
		}
	}
	if m.topic() && len(all) < len(lines) {
		require.Equal(m, joined(all, nil), withoutBlanks(m.read("cat", m.log)))
		agree(joined(all[max(len(all)-n, 0):], nil), "tail", "-n", strconv.Itoa(n), "--where", "true")
	} else {
		agree(joined(lines, nil), "cat")
		agree(joined(lines[max(len(lines)-n, 0):], nil), "tail", "-n", strconv.Itoa(n))
	}
	require.Equal(m, joined(reversed, nil), withoutBlanks(m.read("cat", "-r", m.log)))
	agree(fmt.Sprintln(len(all)), "count")
	agree(errorLines, "cat", "--where", `.level == "error"`)
	require.Equal(m, recent, withoutBlanks(m.read("cat", "--since", since, m.log)))
	agree(joined(all, func(e entry) bool { return e.serial == serial }), "grep", "-w", fmt.Sprint("r", serial))
	agree(joined(reversed[:min(n, len(all))], nil), "cat", "--sort", "ts:desc", "-n", strconv.Itoa(n))
	agree(errorLines, "cat", "--level", "error", "--related", "id")
	agree(fmt.Sprintln(len(levels)), "count", "--latest", "level")
	agree(fmt.Sprintf("%d\t%d\n", len(all), len(levels)), "count", "--distinct", "level")

	counted := map[string]int{}
	for line := range strings.Lines(m.read("count", "--by", "level", m.log)) {
		var level string
		var count int
		_, err := fmt.Sscan(line, &level, &count)
		require.NoError(m, err, line)
		counted[level] = count
	}
	require.Equal(m, levels, counted, "count --by")

	consumed := m.offsets(m.read("consume", "-g", "observer", "--no-commit", "--ids", m.log))
	for i, p := range m.parts {
		require.Len(m, consumed[i], p.kept(p.start, p.next), "a new group's records of partition %d", i)
		m.checkLibrary(i)
	}
	if len(all) > 0 {
		e := pick(m, all...)
		require.Equal(m, e.line, m.read("get", m.log, m.id(e)))
	}
	require.Equal(m, joined(all, nil), withoutBlanks(m.get("records")), "HTTP")
	require.Equal(m, recent, withoutBlanks(m.get("records?since="+since)), "HTTP")
	require.Equal(m, errorLines, m.get("records?level=error"), "HTTP")
	m.checkPages(joined(all, nil), false)
	m.checkPages(joined(reversed, nil), true)
	if !m.dirty {
		m.verify(m.log)
	}
}

func (m *model) get(route string) string {
	m.Helper()
	request, response := httptest.NewRequest(http.MethodGet, "http://localhost/v1/logs/log/"+route, nil), httptest.NewRecorder()
	request.Header.Set("Authorization", "Bearer "+modelToken)
	m.server.ServeHTTP(response, request)
	require.Equal(m, http.StatusOK, response.Code, "%s: %s", route, response.Body)
	return response.Body.String()
}

// checkPages reads the log in pages, as the viewer does.
func (m *model) checkPages(want string, reverse bool) {
	m.Helper()
	source, err := query.Open(m.log, nil)
	require.NoError(m, err)
	defer source.Close()
	request := paging.Request{Query: query.Query{Reverse: reverse}, Limit: 37, Gaps: true}
	private.Of(&request.Query).SetInteractive()
	snapshot, err := paging.Take(m.Context(), &request.Query, source)
	require.NoError(m, err)
	if reverse {
		request.At = snapshot.End
	}
	var got strings.Builder
	for more := true; more; {
		page, err := snapshot.Read(m.Context(), request, func(item *paging.Item) bool {
			fmt.Fprintf(&got, "%s\n", item.Data)
			return true
		})
		require.NoError(m, err)
		request.At, more = page.End, page.More
	}
	require.Equal(m, want, withoutBlanks(got.String()), "pages, reverse %v", reverse)
}

// checkLibrary reads a partition with package reader, in order and by offset.
func (m *model) checkLibrary(partition int) {
	m.Helper()
	log, err := reader.Open(m.dir(partition), &reader.Options{OnMismatch: reader.MismatchFail})
	require.NoError(m, err)
	defer log.Close()
	p := m.parts[partition]
	next := p.start
	var unerased, decoded []string
	for record, err := range log.Records(uint64(p.start)) {
		require.NoError(m, err)
		require.Less(m, next, p.next)
		require.Equal(m, p.sent[next].line, string(record.Data)+"\n")
		data, err := log.Get(uint64(next))
		if p.sent[next].erased() {
			require.ErrorIs(m, err, reader.ErrErased)
		} else {
			require.NoError(m, err)
			require.Equal(m, p.sent[next].line, string(data)+"\n")
			unerased = append(unerased, fmt.Sprintf("%d %s", next, data))
		}
		next++
	}
	require.Equal(m, p.next, next)
	for record, err := range reader.Values[json.RawMessage](log, uint64(p.start)) {
		require.NoError(m, err)
		decoded = append(decoded, fmt.Sprintf("%d %s", record.Offset, record.Value))
	}
	require.Equal(m, unerased, decoded)
}

// checkPositions saves the position at the end of each partition, and resumes all that were saved.
// A restore keeps those from before its backup.
func (m *model) checkPositions() {
	for i := range m.parts {
		p := &m.parts[i]
		log, err := reader.Open(m.dir(i), nil)
		require.NoError(m, err)
		end, err := private.Of(log).PositionAt(m.Context(), uint64(p.next))
		require.NoError(m, err)
		require.True(m, end.Log.Valid())
		p.positions = slices.Compact(append(p.positions, end))
		for _, saved := range p.positions {
			want := position.Same
			if saved.Offset < uint64(p.start) {
				want = position.Trimmed
			}
			result, err := private.Of(log).Resume(m.Context(), saved)
			require.NoError(m, err)
			require.Equal(m, want, result.Verdict, "partition %d: %+v", i, result)
			require.Equal(m, saved.Log, result.Now.Log, "the ID of partition %d", i)
		}
		require.NoError(m, log.Close())
	}
}
