package query

import (
	"cmp"
	"path/filepath"
	"strings"
	"time"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
)

// Origin describes where a record came from.
type Origin struct {
	// Name is the value of source(): the pod or service that a tool such as Docker named in a prefix of the line or in
	// an object around the record (an envelope). Otherwise it is the name of the record's file, partition or topic. If
	// several members of a [Union] have the same name, it is the path with which the log was opened.
	Name string
	// Time is the time in the prefix or envelope, in UTC, or zero if there is none. A query
	// uses it for a record that has no time of its own, unless Query.Times names a field.
	Time time.Time
}

// timeOf returns the time by which the query selects and merges a record.
func (q *Query) timeOf(rec *Record) (time.Time, bool) {
	return (*jsonl.Origin)(&rec.Origin).TimeOf(rec.Data, q.Times.Field)
}

// names returns a name for each log that s combines: that of its topic or file, or its path if another of the logs has
// the same name. A record gets it as Origin.Name, unless its line names a pod or service.
func (s *Source) names() []string {
	sources := s.sources()
	names, paths := make([]string, len(sources)), map[string]string{}
	shared := map[string]bool{}
	for i, s := range sources {
		path := s.path
		if base := filepath.Base(path); base == "." || base == ".." {
			if absolute, err := filepath.Abs(vfs.Reach(s.fs, path)); err == nil {
				path = absolute
			}
		}
		name := cmp.Or(s.log.ID.Topic, filepath.Base(path))
		if s.topic != nil {
			name = s.topic.Meta().Name
		}
		other, seen := paths[name]
		names[i], paths[name], shared[name] = name, path, shared[name] || seen && other != path
	}
	for i, name := range names {
		if shared[name] {
			name = sources[i].path
		}
		names[i] = strings.ToValidUTF8(name, "\uFFFD")
	}
	return names
}

// lineOrigins holds the names and times that a tool such as Docker added around the lines of a stream, by ascending
// position.
type lineOrigins []frame.Mark

// at returns the origin of the line at position, or nil. It removes the origins of earlier lines from m.
func (m *lineOrigins) at(position int64) *jsonl.Origin {
	for ; len(*m) > 0 && (*m)[0].Position <= position; *m = (*m)[1:] {
		if (*m)[0].Position == position {
			return &(*m)[0].Origin
		}
	}
	return nil
}

// originOf returns the Origin of a record. lineOrigin is the name and time that a tool such as Docker added around the
// record, and may be nil. logName is used if lineOrigin has no name.
func originOf(lineOrigin *jsonl.Origin, logName string) Origin {
	if lineOrigin == nil {
		return Origin{Name: logName}
	}
	return Origin{cmp.Or(lineOrigin.Name, logName), lineOrigin.Time}
}

// setOrigin tells an aggregator that the next records have the same origin as rec, and come from the same log of a
// union. It does nothing for an aggregator without a SetOrigin method. Only this module's aggregators have one.
func setOrigin(to partial, rec *Record) {
	if to, ok := to.(interface{ SetOrigin(jsonl.Origin, int) }); ok {
		to.SetOrigin(jsonl.Origin(rec.Origin), rec.Source)
	}
}

// originAt returns the origin of the record at position, for a read of one record at a time.
func (in *input) originAt(position int64) (Origin, error) {
	if in.source.origins.empty() {
		return originOf(in.origins.at(position), in.name), nil
	}
	lineOrigin, err := in.source.origins.at(position)
	return originOf(lineOrigin, in.name), err
}
