package query

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"example.com/jlq/internal/base/merge"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/storage/rotation"
)

// selection lists logs that come and go, such as those that match a wildcard.
type selection interface {
	// List returns the logs as they are now. known reports whether the last listing had a path, which then needs no
	// examination. missing is the error for a log that was named and does not exist, and does not end the query.
	List(known func(path string) bool) (logs []rotation.Entry, missing, err error)
	// Exclusion returns a function that reports whether the user has left out the file or directory at path, which need
	// not exist. It returns nil if the user has left out nothing.
	Exclusion() func(path string) bool
	// Joined announces that a log has been given the next value of Record.Source. It is called on the goroutine that
	// delivers results.
	Joined(path string, s *Source)
}

// setProgress is the progress of a cursor in the logs of a selection. It also reads them, on the goroutine of the query.
// That goroutine holds the tracker's mutex, except while it delivers records or waits for them.
type setProgress struct {
	run     *run
	tracker *tracker
	places  *rotation.Places
	update  rotation.Update

	unread  []*rotation.Place                // the places to read next, in order
	readers map[*rotation.Place]*placeReader // those that are reading, or hold a file open for a follower
	current *placeReader                     // the reader of the records that are being delivered
	inputs  map[[2]string]*input             // by path and name
	homes   map[string]string                // the directory of the listed logs with each name, or "" if there are several

	failures []error // of the last listing
}

// resumeSet finds the places of a saved cursor among the logs that exist now. saved is a cursor of one log, or zero.
func (r *run) resumeSet(t *tracker, saved Cursor) (_ progress, err error) {
	p := &setProgress{run: r, tracker: t, places: cmp.Or(r.frontEnd.places, new(rotation.Places))}
	p.readers, p.inputs = map[*rotation.Place]*placeReader{}, map[[2]string]*input{}
	t.arrivals = p.arrivals
	p.update = rotation.Update{
		FS:       r.source.files(),
		Notify:   func(n *notice.Notice) { r.notices.notify(warning(n)) },
		Accepts:  p.accepts,
		Excludes: r.source.set.Exclusion(),
		First:    r.frontEnd.places == nil,
		Follow:   r.Follow,
		Restart:  r.frontEnd.checkpoint == nil, // Without a cursor, a follower goes on in a truncated file.
	}
	if saved.inFile() {
		c, err := saved.file()
		if err != nil {
			return nil, err
		}
		p.update.Earlier = &rotation.Earlier{Log: c.Log, Position: c.File, Offset: c.Offset, Last: c.Check}
	} else if saved.text != "" {
		p.update.Earlier = &rotation.Earlier{Cursor: saved.text}
	}
	if err := p.list(); err != nil {
		return nil, err
	}
	if !r.resumes() {
		if err := p.start(); err != nil {
			return nil, err
		}
	}
	p.places.ReportGaps(p.update)
	p.unread = p.places.Unread(p.update)
	p.update.First, p.update.Earlier = false, nil
	return p, nil
}

// list updates the places for the logs that exist now.
func (p *setProgress) list() (err error) {
	known := make(map[string]bool, len(p.places.All))
	for _, place := range p.places.All {
		known[place.Path] = known[place.Path] || place.Gone == 0
	}
	var missing error
	p.update.List = func() ([]rotation.Entry, error) {
		entries, absent, err := p.run.source.set.List(func(path string) bool { return known[path] })
		missing = cmp.Or(missing, absent)
		return entries, err
	}
	if err := p.settle(); err != nil {
		return err
	}
	p.failures, err = p.places.Update(p.update)
	if missing != nil {
		p.failures = append(p.failures, missing)
	}
	p.tracker.moved, p.homes = true, nil
	return err
}

// accepts reports whether a cursor belongs to the partition or topic at path.
func (p *setProgress) accepts(path, cursor string) bool {
	log, err := Open(path, p.run.source.opts)
	if err != nil {
		return false
	}
	_, err = log.Run(p.run.ctx, &Query{Cursor: &Cursor{cursor}, Take: First(0), Notify: func(Event) {}}, nil)
	return errors.Join(err, log.Close()) == nil
}

// arrivals yields the new records of each log. A log that fails does not stop the others, and its error comes last.
func (p *setProgress) arrivals(yield func(arrival, error) bool) {
	deliver := func(next arrival) bool {
		p.tracker.mu.Unlock()
		defer p.tracker.mu.Lock()
		return yield(next, nil)
	}
	p.tracker.mu.Lock()
	var err error
	if p.run.Follow {
		err = p.follow(deliver)
	} else if err = p.readUnread(deliver); err == nil {
		err = errors.Join(p.allFailures(func(*rotation.Place) bool { return false })...)
	}
	for place, f := range p.readers {
		if place.Kind == rotation.Partition {
			f.end() // The end of its query gives its cursor.
		}
	}
	p.tracker.mu.Unlock()
	if err != nil && err != errDone {
		yield(arrival{}, err)
	}
}

// allFailures returns the errors of the logs that cannot be read, apart from the places that are excused.
func (p *setProgress) allFailures(excused func(*rotation.Place) bool) []error {
	failures := slices.Clone(p.failures)
	for _, place := range p.places.All {
		if place.Failed != nil && place.Listed() && !excused(place) {
			failures = append(failures, place.Failed)
		}
	}
	return failures
}

// readUnread yields the records of p.unread, one log after another or merged by time. It returns errDone if yield
// returns false.
func (p *setProgress) readUnread(yield func(arrival) bool) error {
	unread := p.unread
	p.unread = nil
	if p.run.Order == ByTime && len(unread) > 1 {
		return p.merge(unread, yield)
	}
	for _, place := range unread {
		for {
			next, err := p.next(place)
			if err == io.EOF {
				break
			} else if err != nil {
				return err
			}
			p.current = p.readers[place]
			if !yield(next) {
				return errDone
			}
		}
	}
	return nil
}

// merge yields the records of places in order of time.
func (p *setProgress) merge(places []*rotation.Place, yield func(arrival) bool) error {
	// Of many files, each is opened only when the merge reaches its first time, so that few are open at once.
	waiting := slices.Repeat([]bool{len(places) > maxReadAhead}, len(places))
	blocks, records := make([]arrival, len(places)), make([]*arrival, len(places))
	advance := func(i int, at *time.Time) (err error) {
		if waiting[i] {
			waiting[i] = false
			*at = places[i].Began(p.update.FS, p.run.timeField())
			return nil
		}
		if c := blocks[i].block; c == nil || c.Count == 0 {
			blocks[i], err = p.next(places[i])
			if err != nil {
				return err
			}
		}
		next := blocks[i]
		if c := next.block; c != nil {
			next.Record.Record, next.block = c.take(), nil
			next.lineOrigin, next.ID.Offset = c.origins.at(next.Position), next.Offset
		}
		records[i] = &next
		if t, ok := next.lineOrigin.TimeOf(next.Data, p.run.timeField()); ok && at != nil {
			*at = t
		}
		return nil
	}
	return merge.ByTime(len(places), false, advance, func(i int) error {
		p.current = p.readers[places[i]]
		if records[i] != nil && !yield(*records[i]) {
			return errDone
		}
		return nil
	})
}

// inputOf returns the input that stands for a place in the results. log is its partition or topic, or nil.
func (p *setProgress) inputOf(place *rotation.Place, log *Source) *input {
	r := p.run
	if p.homes == nil {
		p.homes = map[string]string{}
		for _, other := range p.places.All {
			if !other.Listed() {
				continue
			}
			name, dir := other.LogName(), filepath.Dir(other.Path)
			if home, seen := p.homes[name]; seen && home != dir {
				dir = ""
			}
			p.homes[name] = dir
		}
	}
	name := place.LogName()
	if dir, _ := filepath.Split(place.Path); r.source.listed || p.homes[name] == "" && place.Listed() {
		name = dir + name
	} else if log != nil {
		name = log.names()[0]
	}
	key := [2]string{place.Path, strings.ToValidUTF8(name, "\uFFFD")}
	if p.inputs[key] == nil {
		// The member is never read. It counts as a plain file, because the reader of a partition handles its erasures.
		member := &Source{path: place.Path, opts: r.source.opts, plain: true, streamed: true, unopened: true}
		if log != nil {
			member.topic, member.log.ID = log.topic, log.log.ID
		}
		r.source.set.Joined(place.Path, member)
		in := &input{run: r, source: member, member: r.addMember(member, key[1]), path: place.Path, name: key[1]}
		in.resolver = &resolver{ctx: r.ctx}
		p.inputs[key] = in
		if r.envelopes[0] != nil {
			r.envelopes[in.member] = r.newEnvelopeWatch(member)
		}
	}
	return p.inputs[key]
}

// newestRecords returns the records of the few files that were written last, each from its end.
func (p *setProgress) newestRecords() (logs []iter.Seq[[]byte]) {
	const few = 4
	p.tracker.mu.Lock()
	defer p.tracker.mu.Unlock()
	for _, place := range p.newestFiles(few) {
		path := place.Path
		logs = append(logs, func(yield func([]byte) bool) {
			// The records only excuse a warning, so a failure means that there are none.
			if log, err := Open(path, p.run.source.opts); err == nil {
				defer log.Close()
				for _, records := range log.newestRecords(context.WithoutCancel(p.run.ctx)) {
					records(yield)
				}
			}
		})
	}
	return logs
}

// newestFiles returns up to n listed files that can still grow, starting with the one that was written last.
func (p *setProgress) newestFiles(n int) []*rotation.Place {
	files := slices.DeleteFunc(slices.Clone(p.places.All), func(place *rotation.Place) bool {
		return !place.Listed() || place.Kind != rotation.Lines || place.Compressed()
	})
	slices.SortStableFunc(files, func(a, b *rotation.Place) int { return cmp.Compare(b.Modified, a.Modified) })
	return files[:min(n, len(files))]
}

func (p *setProgress) pass(rec *Record) error { return p.current.pass(rec) }

// settle stores the progress of each reader in its place.
func (p *setProgress) settle() error {
	for _, f := range p.readers {
		if err := f.settle(); err != nil {
			return err
		}
	}
	return nil
}

func (p *setProgress) cursor(*Record) (Cursor, error) {
	err := p.settle()
	if p.run.frontEnd.checkpoint == nil {
		return Cursor{}, err
	}
	return Cursor{p.places.String()}, err
}

func (*setProgress) describeStart() string { return "its place in each file" }

func (p *setProgress) close() {
	for place, f := range p.readers {
		f.end()
		place.Close()
	}
}
