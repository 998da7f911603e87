package group

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"

	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// PartitionLag describes a group's progress in one partition. If another program rotates a plain file, the offsets
// refer to the current file, and Lag includes the records of the older files.
type PartitionLag struct {
	Partition int    `json:"partition"`
	Start     uint64 `json:"start"`     // offset of the first retained record
	Committed uint64 `json:"committed"` // offset of the first unfinished record
	Next      uint64 `json:"next"`      // offset that the next appended record will get
	Lag       uint64 `json:"lag"`       // retained records that are not consumed, including erased ones
	Lost      uint64 `json:"lost"`      // records trimmed before they were consumed

	// Hidden reports that the partition is hidden from consumers. No member gets its records, but they count as lag.
	Hidden bool `json:"hidden,omitempty"`

	// Acked counts the finished records above Committed. Lag excludes them.
	Acked uint64 `json:"acked,omitempty"`

	// Oldest is the timestamp of the first unconsumed record, or zero if Lag is 0.
	// If the record has no timestamp or a future one, Oldest is the time of the last append
	// to its segment, or to its partition on a cluster, and Estimated is true.
	Oldest    time.Time `json:"oldest,omitzero"`
	Estimated bool      `json:"estimated,omitempty"`

	RotatedOffset uint64 `json:"-"` // committed offset in a rotated file, while such files have unconsumed records

	Ordered bool `json:"ordered,omitempty"` // the group is ordered; see Options.Ordered

	Attempts int         `json:"attempts,omitempty"` // consumer crashes with the record at Committed in flight
	Held     bool        `json:"held,omitempty"`     // records are in flight, or were when the member crashed
	Member   *MemberInfo `json:"member,omitempty"`   // holder of the partition, or nil

	// Err is non-nil if the partition cannot be consumed. It may match [ErrLogTruncated].
	Err error `json:"-"`
}

// Age returns the age of the first unconsumed record. It returns 0 if there is
// no such record or its timestamp is in the future.
func (l PartitionLag) Age(now time.Time) time.Duration {
	if l.Oldest.IsZero() {
		return 0
	}
	return max(0, now.Sub(l.Oldest))
}

// Lag returns the group's progress in each partition, including hidden ones. It
// claims no partition and writes nothing. PartitionLag.Member is nil if the
// caller lacks permission to read the group's lock files.
func (g *Group) Lag(ctx context.Context) ([]PartitionLag, error) {
	file, err := g.readRegistered()
	if err != nil {
		return nil, err
	}
	lags, err := g.src.lags(ctx, file, []*Group{g})
	return lags[g.name], err
}

// Lags returns the result of [Group.Lag] for every group of the log at path, by
// name. It reads the offsets file and opens each partition only once.
func Lags(ctx context.Context, path string, opts *Options) (map[string][]PartitionLag, error) {
	o := opts.withDefaults()
	src, file, err := readGroups(store.Resolve(o.FS, path), &o)
	if err != nil || len(file.Groups) == 0 {
		return nil, err
	}
	var groups []*Group
	for _, name := range slices.Sorted(maps.Keys(file.Groups)) {
		groups = append(groups, &Group{name: name, opts: o, src: src})
	}
	return src.lags(ctx, file, groups)
}

// lags computes the lag of one or more groups that have the same options.
func (s *source) lags(ctx context.Context, file offsets.File, groups []*Group) (map[string][]PartitionLag, error) {
	numbers, hidden, err := s.allPartitions()
	if err != nil {
		return nil, err
	}
	all := make(map[string][]PartitionLag, len(groups))
	for _, g := range groups {
		members, err := g.Members()
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			return nil, err
		}
		lags := make([]PartitionLag, len(numbers))
		for i, n := range numbers {
			e, _ := file.Lookup(g.name, s.key(n))
			lags[i] = PartitionLag{Partition: n, Committed: e.Next, Attempts: e.Attempts, Held: e.Held, Hidden: slices.Contains(hidden, n)}
			lags[i].Ordered = file.IsOrdered(g.name)
			if h := g.holder(n, members); h.ID != "" {
				lags[i].Member = &h
			}
		}
		all[g.name] = lags
	}
	for i, n := range numbers {
		var now position.State
		log, own, err := s.open(n, &groups[0].opts)
		opened := err == nil
		if opened {
			now, err = stateOf(ctx, log)
		}
		// log.Info stats every segment, so call it at most once for all groups.
		info := sync.OnceValue(log.Info)
		for _, g := range groups {
			l := &all[g.name][i]
			l.Start, l.Next, l.Err = now.Start, now.Next, err
			if err == nil {
				c := g.newClaim(n)
				c.log = log
				e, registered := file.Lookup(g.name, c.key)
				if l.Hidden && !registered {
					e.Next = now.Start // The group will begin at the first retained record, so it has lost none.
				}
				l.measure(ctx, c, e, now, info)
			}
		}
		if opened && own {
			if err := log.Close(); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// measure sets the lag, the lost and acked counts, and the age of the oldest unconsumed record. e
// is the group's entry in the offsets file, and now is the state of the log.
func (l *PartitionLag) measure(ctx context.Context, c *claim, e offsets.Entry, now position.State, info func() reader.Info) {
	older, since, rotated, err := c.g.backlog(ctx, e)
	l.Err = err
	if err != nil {
		return
	}
	committed := e.Next
	if rotated {
		e, l.Committed = offsets.Entry{}, 0
	}
	if older > 0 {
		l.Lag, l.Oldest, l.Estimated, l.RotatedOffset = older+l.Next, since, true, committed
		return
	}
	if e.Next == 1 && c.g.src.rotates() {
		// If a file is truncated under its writer (logrotate's copytruncate), NULs can precede the first record.
		// The committed hash omits them but c.log returns them, so skip the comparison of hashes.
		if first, err := c.log.Get(0); err == nil && bytes.HasPrefix(first, []byte{0}) {
			e.Check = ""
		}
	}
	_, l.Err = c.adopt(e, now)
	from, acked := max(e.Next, l.Start), ranges(c.progress.Acked)
	l.Lost = ranges(e.Progress.Acked).missing(e.Next, from)
	l.Lag = acked.missing(from, l.Next)
	l.Acked = l.Next - min(from, l.Next) - l.Lag
	if l.Lag == 0 {
		return
	}
	oldest := acked.skip(from)
	data, err := c.log.Get(oldest)
	if errors.Is(err, reader.ErrErased) {
		// An erased record has no timestamp, so use that of the next record.
		var list *erasure.List
		list, err = private.Of(c.log).Erasures()
		if erased := list.Within(oldest, l.Next).Records; len(erased) > 0 {
			data, err = c.log.Get(erased[0].To)
		}
	}
	if err == nil {
		if t, ok := jsonl.Time(data, jsonl.TimeField{}); ok && !t.After(time.Now()) {
			l.Oldest = t
			return
		}
	}
	l.Estimated = true
	if log := private.Of(c.log).Remote(); log != nil {
		state, err := log.State(ctx)
		l.Oldest, l.Err = state.LastAppend, cmp.Or(l.Err, err)
		return
	}
	segments := info().Segments
	if i := sort.Search(len(segments), func(i int) bool { return segments[i].Base > oldest }); i > 0 {
		l.Oldest = segments[i-1].LastAppend
	}
}

// Members returns the live members of the group, oldest first. It includes
// members that hold no partition or whose process is suspended.
func (g *Group) Members() ([]MemberInfo, error) { return newRoster(g, "").live() }

// List returns the sorted names of the groups registered on the log at path.
func List(path string, opts *Options) ([]string, error) {
	o := opts.withDefaults()
	_, file, err := readGroups(store.Resolve(o.FS, path), &o)
	return slices.Sorted(maps.Keys(file.Groups)), err
}

// readGroups locates and reads the offsets file of a log.
func readGroups(loc store.Location, o *Options) (source, offsets.File, error) {
	src, err := newSource(loc)
	if err != nil {
		return source{}, offsets.File{}, err
	}
	file, fallback, err := offsets.Read(src.paths)
	if fallback != nil {
		o.Logger.Warn(fallback.String())
	}
	return src, file, err
}

// backlog returns the number of unconsumed records in the rotated files of a plain file, and the
// modification time of the oldest file that has any. The result rotated is false if e, the group's stored offset,
// refers to the current file. Lag is measured too often to decompress files, so a compressed file that was written
// after the commit counts as one record.
func (g *Group) backlog(ctx context.Context, e offsets.Entry) (records uint64, oldest time.Time, rotated bool, err error) {
	if !g.src.rotates() {
		return 0, oldest, false, nil
	}
	files, found, err := rotation.Remaining(g.src.fs, g.src.paths.Path, e.File.Fingerprint)
	if err != nil || len(files) == 0 {
		return 0, oldest, false, err
	}
	if !found {
		e = offsets.Entry{}
	}
	for _, s := range files {
		var n uint64
		if s.Compressed && s.Info.ModTime.UnixNano() > e.File.Modified {
			n = 1
		} else if !s.Compressed {
			log, err := reader.Open(s.Path, g.opts.forReader(g.src.fs))
			if err != nil {
				return 0, oldest, true, err
			}
			_, next, err := log.Bounds(ctx)
			if err = errors.Join(err, log.Close()); err != nil {
				return 0, oldest, true, err
			}
			n = ranges(e.Progress.Acked).missing(min(e.Next, next), next)
		}
		if records == 0 && n > 0 {
			oldest = s.Info.ModTime
		}
		records += n
		e = offsets.Entry{} // nothing of the later files is consumed
	}
	return records, oldest, true, nil
}
