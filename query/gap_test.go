package query

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/reader"
)

// gapOf returns the code of the gap for which a query has failed, or "" if it has succeeded.
func gapOf(t *testing.T, err error) notice.Code {
	t.Helper()
	if err == nil {
		return ""
	}
	require.ErrorIs(t, err, ErrSkipped)
	cause, ok := errors.AsType[*reader.Notice](err)
	require.True(t, ok, "%v", err)
	return cause.Code
}

func TestGapsFailWithoutOptions(t *testing.T) {
	const severe = `level() >= "error"`
	journal := func(message string) string {
		return `{"__REALTIME_TIMESTAMP":"1772438400000000","PRIORITY":"6","_SYSTEMD_UNIT":"shop.service","MESSAGE":"` + message + `"}` + "\n"
	}
	const inner = `{\"level\":\"error\",\"user\":\"ann\"}`
	const docker = `{"log":"` + inner + `\n","stream":"stdout","time":"2026-03-02T08:00:00Z"}` + "\n"
	const page = `{"count":1,"items":[{"user":"ann"}]}` + "\n"
	for name, c := range map[string]struct {
		text, filter string
		want         notice.Code
	}{
		"journald":                 {journal(inner), severe, notice.RecordsWrapped},
		"journald after a hint":    {journal(`{\"n\":1}`) + journal(inner), severe, notice.RecordsWrapped},
		"journald without a level": {journal(`{\"n\":1}`) + journal("text"), severe, ""},
		"a field of journald":      {journal(inner), `.PRIORITY == "6"`, ""},
		"Docker":                   {docker, `.user == "ann"`, notice.RecordsWrapped},
		"a level in Docker":        {docker, severe, ""},
		"an array":                 {`[{"user":"ann"},{"user":"bob"}]` + "\n", `.user == "ann"`, notice.RecordsWrapped},
		"an element":               {`[{"user":"ann"},{"user":"bob"}]` + "\n", `.[0].user == "ann"`, ""},
		"an array in an object":    {page, `.user == "ann"`, notice.RecordsWrapped},
		"a level in an array":      {`{"items":[{"level":"error"}]}` + "\n", severe, notice.RecordsWrapped},
		"an array without levels":  {page, severe, ""},
		"an unspecified severity":  {`{"severityNumber":0}` + "\n", severe, ""},
		"a field beside an array":  {page, `.count == 1`, ""},
		"a number of no scale":     {"{}\n" + `{"level":3}` + "\n", severe, notice.LevelUnusable},
		"levels that disagree":     {`{"level":"info","severity":"error"}` + "\n", severe, notice.LevelUnusable},
		"levels that agree enough": {`{"level":"info","severity":"debug"}` + "\n", severe, ""},
		"an unknown word":          {`{"level":"audit"}` + "\n", severe, ""},
		"an absent field":          {"{}\n", `.user == "ann"`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			q := &Query{Filter: must(CompileFilter(c.filter, noon))}
			for _, s := range []*Source{fileSource(t, c.text), textSource(c.text)} {
				_, err := s.Count(t.Context(), q)
				require.Equal(t, c.want, gapOf(t, err))
			}
			q.OnBad = Skip
			_, err := fileSource(t, c.text).Count(t.Context(), q)
			require.NoError(t, err)
		})
	}
}

func TestCountWithAGapHasItsGroups(t *testing.T) {
	s := fileSource(t, `{"level":"info","severity":"error"}`+"\n")
	counts, err := s.CountBy(t.Context(), nil, &Grouping{By: []string{"level()"}})
	require.Equal(t, notice.LevelUnusable, gapOf(t, err))
	require.Len(t, counts.Groups, 1)
}

func TestLatestInTheWrongOrderFails(t *testing.T) {
	line := func(day string) string { return `{"ts":"2026-03-0` + day + `T08:00:00Z","id":1}` + "\n" }
	s := Union(fileSource(t, line("2")), fileSource(t, line("1")))
	text, err := copyText(t, s, &Query{Latest: "id", Order: BySource})
	require.Equal(t, notice.OrderWrong, gapOf(t, err))
	require.Equal(t, 1, strings.Count(text, "\n"))

	text, err = copyText(t, s, &Query{Latest: "id", Order: ByTime})
	require.NoError(t, err)
	require.Equal(t, line("2"), text)
}
