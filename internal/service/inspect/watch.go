package inspect

import (
	"cmp"
	"errors"
	"io/fs"
	"sort"
	"strconv"
	"time"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
)

// Growth is the data appended during one interval to a segment, to a partition of
// a topic, or in total. A total has neither Partition nor Segment.
type Growth struct {
	Time       time.Time `json:"time"`
	Partition  *int      `json:"partition,omitempty"`
	Partitions int       `json:"partitions,omitempty"` // the number of partitions that grew; set only in a topic's total
	Segment    *uint64   `json:"segment,omitempty"`    // the first offset of the segment
	Segments   int       `json:"segments,omitempty"`   // the number of segments that grew; set only in a partition's total
	Records    *uint64   `json:"records,omitempty"`    // the number of new records; nil without an up-to-date index
	Bytes      int64     `json:"bytes"`
	Next       *uint64   `json:"next,omitempty"` // offset after the last record
	Size       int64     `json:"size"`           // the current size of the segments that this value covers, in bytes

	RecordsPerSecond *float64 `json:"records_per_second,omitempty"`
	BytesPerSecond   float64  `json:"bytes_per_second"`
	AgeSeconds       float64  `json:"age_seconds"` // time since the last append

	appended time.Time
}

// total adds up rows. Its Next is that of the last row.
func total(rows []Growth) Growth {
	sum := Growth{Records: new(uint64)}
	for _, g := range rows {
		sum.Bytes += g.Bytes
		sum.Size += g.Size
		sum.Next = g.Next
		if g.Records != nil {
			*sum.Records += *g.Records
		}
		if g.appended.After(sum.appended) {
			sum.appended = g.appended
		}
	}
	return sum
}

// Event is a change to a watched log other than growth.
type Event int

// The events that a [Watcher] reports.
const (
	Removed  Event = iota // the log no longer exists
	Restored              // it exists again
	Replaced              // it was replaced or truncated, so counting restarts
)

// Watcher measures how fast a topic, partition or plain file grows. It reads only
// file metadata and the last entry of a changed index, so its cost does not depend
// on the size of the log. It keeps no file open and is not safe for concurrent use.
type Watcher struct {
	Topic bool // the watched log is a topic

	gauge   gauge
	loc     store.Location
	notify  func(path string, e Event)
	logs    map[int]*watchedLog // by partition number
	removed map[string]bool     // whether each path was missing at the last sample
	sampled time.Time
}

// Watch checks that the log at loc is readable and takes the baseline for the
// first [Watcher.Sample]. Sample calls notify for each event.
func Watch(loc store.Location, opts *Options, notify func(path string, e Event)) (*Watcher, error) {
	w := &Watcher{gauge: gaugeFor(loc), loc: loc, notify: notify, removed: map[string]bool{}}
	meta, err := topicAt(loc)
	if err != nil {
		return nil, err
	}
	w.Topic = meta != nil
	if !w.Topic {
		log, err := opts.open(loc)
		if err != nil {
			return nil, err
		}
		defer log.Close() // read-only
	}
	_, err = w.Sample()
	return w, err
}

// Sample returns the growth since the previous call.
//
// For a topic it returns each partition that grew, and a total. Otherwise it returns
// each segment that grew, or the last segment if none did, and a total if several
// did. A log on a cluster has no segments, so it has only a total. A missing log is not
// an error: Sample reports an event and returns no rows.
func (w *Watcher) Sample() ([]Growth, error) {
	now := time.Now()
	elapsed := now.Sub(w.sampled).Seconds()
	w.sampled = now

	numbers := []int{0}
	if w.Topic {
		meta, err := topicfile.Read(w.loc)
		if err := w.track(w.loc.String(), err, false); err != nil || w.removed[w.loc.String()] {
			return nil, err
		}
		numbers = meta.All()
	}
	var rows, partitions []Growth
	logs := map[int]*watchedLog{}
	for _, n := range numbers {
		loc := w.loc
		if w.Topic {
			loc = loc.Join(strconv.Itoa(n))
		}
		l := cmp.Or(w.logs[n], &watchedLog{sampler: w.gauge.sampler(loc)})
		logs[n] = l
		segments, replaced, err := l.sample(now)
		if err := w.track(loc.String(), err, replaced); err != nil {
			return nil, err
		}
		if !w.Topic {
			rows = segments
		} else if len(segments) > 0 {
			g := segments[len(segments)-1] // the total, if there are several
			g.Partition, g.Segment, g.Segments = &n, nil, 0
			l.idle = &Growth{Size: g.Size, appended: g.appended}
			partitions = append(partitions, g)
			if g.Bytes > 0 || g.Records != nil && *g.Records > 0 {
				rows = append(rows, g)
			}
		} else if l.idle != nil {
			partitions = append(partitions, *l.idle)
		}
	}
	w.logs = logs
	if len(partitions) > 0 {
		sum := total(partitions)
		sum.Partitions, sum.Records, sum.Next = len(rows), total(rows).Records, nil
		rows = append(rows, sum)
	}
	for i := range rows {
		g := &rows[i]
		g.Time = now.UTC().Truncate(time.Millisecond)
		if !g.appended.IsZero() { // an empty log on a cluster has no time
			g.AgeSeconds = max(0, now.Sub(g.appended).Seconds())
		}
		g.BytesPerSecond = float64(g.Bytes) / elapsed
		if g.Records != nil {
			g.RecordsPerSecond = new(float64(*g.Records) / elapsed)
		}
	}
	return rows, nil
}

// track turns the result of reading path into an event. It returns err unless that
// only means that path is missing.
func (w *Watcher) track(path string, err error, replaced bool) error {
	removed := errors.Is(err, fs.ErrNotExist)
	switch {
	case err != nil && !removed:
		return err
	case removed && !w.removed[path]:
		w.notify(path, Removed)
	case !removed && w.removed[path]:
		w.notify(path, Restored)
	case replaced:
		w.notify(path, Replaced)
	}
	w.removed[path] = removed
	return nil
}

// watchedLog measures the growth of one partition or plain file.
type watchedLog struct {
	sampler
	// idle holds the log's last known size and time of append. They count in the total of its topic while the log cannot
	// be sampled.
	idle *Growth
}

// sampler returns the growth of one log since the previous sample, without rates. It returns
// no rows on the first call, or after the log was missing or replaced.
type sampler interface {
	sample(now time.Time) (rows []Growth, replaced bool, err error)
}

// fileSampler measures the growth of each segment of a local log between two samples. Only the last segment
// can grow, so it remembers no other.
type fileSampler struct {
	loc      store.Location
	store    segment.Set
	dir      vfs.Info
	pairs    []segment.Pair
	cached   bool // pairs can be reused until the directory's modification time differs from that in dir
	baseline bool // last holds an earlier sample, with which the next one can be compared
	last     watchedSegment
}

func (fileGauge) sampler(loc store.Location) sampler { return &fileSampler{loc: loc} }

// watchedSegment is the state of a segment's records file and index at one sample.
type watchedSegment struct {
	base     uint64
	rec, idx vfs.Info
	indexed  bool
	end      int64 // the position after the last indexed record; without a usable index, or in a plain file, the file's size
}

func (l *fileSampler) sample(now time.Time) (rows []Growth, replaced bool, err error) {
	if replaced, err = l.list(now); err != nil {
		// A rotated plain file is often missing briefly. Its successor counts as growth.
		l.baseline, l.cached = l.baseline && l.store.Local.Plain, false
		return nil, false, err
	}
	compare, previous := l.baseline && !replaced, l.last
	first := sort.Search(len(l.pairs), func(i int) bool { return l.pairs[i].Base >= previous.base })
	if !compare || first == len(l.pairs) {
		// If all base offsets are lower than before, the log was recreated in place.
		replaced = replaced || compare && len(l.pairs) > 0
		first, previous, l.last = max(0, len(l.pairs)-1), watchedSegment{}, watchedSegment{}
	}
	var idle []Growth
	for _, pair := range l.pairs[first:] {
		var old watchedSegment
		if pair.Base == previous.base {
			old = previous
		}
		s, err := l.stat(pair, old)
		if errors.Is(err, fs.ErrNotExist) && !l.store.Local.Plain {
			l.cached = false // retention removed it
			continue
		}
		if err != nil {
			return nil, replaced, err
		}
		// Compression replaces the records file of a sealed segment, but not its index.
		same := old.rec.Same(s.rec) || pair != l.pairs[len(l.pairs)-1] && old.idx.Same(s.idx)
		if old.rec.Size > 0 && (!same || s.rec.Size < old.rec.Size) {
			replaced, old = true, watchedSegment{}
		}
		g := Growth{Segment: &pair.Base, Bytes: max(0, s.end-old.end), Size: s.rec.Size, appended: s.rec.ModTime}
		count := index.Count(s.idx.Size)
		records := count - min(count, index.Count(old.idx.Size))
		// Other programs append to a plain file without updating its index.
		if stale := l.store.Local.Plain && g.Bytes > 0 && records == 0; s.indexed && !stale {
			g.Records, g.Next = &records, new(pair.Base+count)
		}
		if g.Bytes > 0 || records > 0 {
			rows = append(rows, g)
		}
		l.last, idle = s, []Growth{g}
	}
	l.baseline = true
	switch {
	case !compare:
		rows = nil
	case len(rows) == 0:
		rows = idle
	case len(rows) > 1:
		sum := total(rows)
		sum.Segments = len(rows)
		rows = append(rows, sum)
	}
	return rows, replaced, nil
}

// list refreshes l.pairs if necessary, and reports whether the directory was replaced.
func (l *fileSampler) list(now time.Time) (replaced bool, err error) {
	fsys, path := l.loc.FS(), l.loc.Path()
	local, err := segment.Locate(fsys, path)
	if err != nil {
		return false, err
	}
	l.store = local.Segments(fsys)
	if !local.Plain {
		dir, err := fsys.Stat(path)
		if err != nil {
			return false, err
		}
		replaced = l.baseline && !dir.Same(l.dir)
		if l.cached && !replaced && dir.ModTime.Equal(l.dir.ModTime) {
			return false, nil
		}
		l.dir, l.cached = dir, now.Sub(dir.ModTime) > vfs.TimestampTick
	}
	l.pairs, err = l.store.Pairs()
	return replaced, err
}

// stat measures a segment. It checks the index first, so that no record is counted
// before its bytes.
func (l *fileSampler) stat(pair segment.Pair, old watchedSegment) (s watchedSegment, err error) {
	s.idx, err = l.store.StatIndex(pair)
	s.indexed = err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	s.rec, err = l.store.Stat(pair)
	if err != nil {
		return s, err
	}
	s.base, s.end = pair.Base, s.rec.Size
	if !s.indexed || l.store.Local.Plain {
		return s, nil
	}
	// Bytes count once they are indexed, so that an interval's bytes and records
	// match. If the index is unreadable, the file size is used; Stat reports damage.
	if s.idx.Size == old.idx.Size && s.idx.Same(old.idx) {
		s.end = min(s.end, old.end)
	} else if f, _, err := l.store.OpenIndex(pair); err == nil {
		defer f.Close() // read-only
		if end, err := index.Entry(f, index.Count(s.idx.Size)); err == nil && end >= 0 {
			s.end = min(s.end, end)
		}
	}
	return s, nil
}
