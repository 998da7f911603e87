package group

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/filter"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
)

// doubts warns if a member's tags or filter do not fit the records. The group commits the records that it passes
// over, so doubts then also reports where the member started. It is safe for concurrent use.
type doubts struct {
	g *Group

	// tags watches for Options.TagField. It is nil if there are no tags, and once a record has had that field.
	tags  atomic.Pointer[filter.Watch]
	where *filter.Watch // runs the filter expression that selects the records, or is nil

	mu     sync.Mutex
	raised bool              // there has been a warning
	starts map[int]*runStart // has an entry for each partition in which a record was passed over
}

// runStart is where a member began to read a partition.
type runStart struct {
	offset   uint64
	file     *rotation.File // the plain file that offset refers to; nil for other logs
	reported bool
}

func newDoubts(g *Group) (*doubts, error) {
	d := &doubts{g: g, starts: map[int]*runStart{}}
	if len(g.opts.Tags) == 0 {
		return d, nil
	}
	path := ""
	for key := range strings.SplitSeq(strings.TrimPrefix(g.opts.TagField, "."), ".") {
		path += filter.KeyPath(key)
	}
	field, err := filter.Compile(path)
	if err != nil {
		return nil, fmt.Errorf("group: tag field: %w", err)
	}
	watch := field.Watch(true, func(warning error) {
		d.raise(notice.FieldAbsent, fmt.Errorf("the tag field may be wrong: %w", warning))
	})
	watch.Logs = d.newest
	d.tags.Store(watch)
	return d, nil
}

// newest returns the records of each partition, newest first. They can only show that a warning is needless, so an error
// ends them early and leaves the warning in force.
func (d *doubts) newest() (logs []iter.Seq[[]byte]) {
	numbers, err := d.g.src.partitions()
	if err != nil {
		return nil
	}
	for _, number := range numbers {
		logs = append(logs, func(yield func([]byte) bool) {
			log, own, err := d.g.src.open(number, &d.g.opts)
			if err != nil {
				return
			}
			if own {
				defer log.Close() // The log was only read.
			}
			quiet := log.View(context.Background(), reader.ViewOptions{OnMismatch: reader.MismatchIgnore, Notify: func(*reader.Notice) {}})
			for rec, err := range quiet.Backward(reader.UnknownOffset) {
				if err != nil || !yield(rec.Data) {
					return
				}
			}
		})
	}
	return logs
}

// SetFilter selects records by f, in place of Options.Where, and makes the member report its warnings. Blank lines do not
// match. live is as for [filter.Filter.Watch]. searched receives the size of each run of records that was searched, and
// the error if f failed on the last one. Call SetFilter before the first iteration.
func (m *privateMember) SetFilter(f *filter.Filter, live bool, searched func(bytes int, rejected error)) {
	m.filters, m.searched = true, searched
	d := m.doubts
	d.where = f.Watch(live, func(warning error) { d.raise(filter.Code(warning), warning) })
	d.where.WarnLog = func(_ int, warning error) { d.raise(notice.LevelUncertain, warning) }
	d.where.Logs = d.newest
}

// observeTag notes whether a record has the tag field.
func (d *doubts) observeTag(data []byte, found bool) {
	watch := d.tags.Load()
	switch {
	case watch == nil:
	case found:
		d.tags.Store(nil)
	case watch.WantsSamples():
		_, _ = watch.Match(data, false, nil) // A line that is not JSON has no tag, which is not an error.
	}
}

// passOver notes the first record that the tags or the filter reject after c was claimed.
func (d *doubts) passOver(c *claim, offset uint64) {
	d.mu.Lock()
	first := len(d.starts) == 0
	if d.starts[c.number] == nil {
		d.starts[c.number] = &runStart{offset: min(c.next, offset), file: c.file} // Seek can lead before c.next.
	}
	d.reportStarts()
	d.mu.Unlock()
	if first && slices.Contains(d.g.opts.Tags, "") {
		d.raise(notice.FilterDoubtful, errors.New("a tag is empty, and matches only an empty string"))
	}
}

// caughtUp is called whenever the member has read all of its partitions to their ends.
func (d *doubts) caughtUp() {
	d.tags.Load().CaughtUp()
	d.where.CaughtUp()
}

// close gives the remaining warnings. An absent field counts even if unread records may have it, provided that the
// member has passed over a record.
func (d *doubts) close() {
	d.mu.Lock()
	passed := len(d.starts) > 0
	d.mu.Unlock()
	for _, watch := range []*filter.Watch{d.tags.Load(), d.where} {
		if watch != nil {
			watch.Finish(passed)
		}
	}
}

// raise reports a doubt, and then where the member started.
func (d *doubts) raise(code notice.Code, warning error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.g.warn(notice.Newf(code, d.g.src.loc.String(), "in this run, %w", warning))
	d.raised = true
	d.reportStarts()
}

// reportStarts says how to go back in each partition, once there has been a warning. The caller holds d.mu.
func (d *doubts) reportStarts() {
	g := d.g
	if !d.raised || g.opts.NoCommit {
		return
	}
	for _, number := range slices.Sorted(maps.Keys(d.starts)) {
		start := d.starts[number]
		if start.reported {
			continue
		}
		start.reported = true
		path := g.src.log(number).String()
		reset := "jlq group reset " + human.ShellPath(path) + " " + g.name
		advice := fmt.Sprintf("; to go back, stop its consumers and run: %s %d", reset, start.offset)
		if start.file != nil && start.file.State().Name != g.src.paths.Path {
			// A reset reaches only the current file.
			advice = fmt.Sprintf(" of the file that was rotated to %s; read the rotated files with 'jlq cat', "+
				"and to go back in the current one, stop its consumers and run: %s start", start.file.State().Name, reset)
		}
		g.warn(notice.Newf(notice.RecordsPassed, path, "group %s has passed over records since it started at offset %d%s", g.name, start.offset, advice))
	}
}
