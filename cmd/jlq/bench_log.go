package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"example.com/jlq/reader"
)

const (
	benchBlock       = 256 << 10 // bytes per read(2), and between progress updates
	benchRandomReads = 20_000
	benchOpenFiles   = 128 // descriptors that the random baseline keeps open
)

// benchRange is a range of records of one partition or file.
type benchRange struct {
	log *reader.Log
	span
}

// extent is a range of bytes of a file.
type extent struct {
	file     string
	from, to int64
}

// benchLog measures reads of the records that path holds when it is opened.
func (c *benchCommand) benchLog(cmd *cobra.Command, path string) error {
	var ranges []benchRange
	var records uint64
	add := func(log *reader.Log, s span) {
		ranges, records = append(ranges, benchRange{log, s}), records+s.to-s.from
	}
	measure := func() error {
		if records == 0 {
			return missing("%s: no records to read", path)
		}
		err := c.benchScan(cmd.Context(), "sequential", ranges, 1)
		if err == nil {
			err = c.benchScan(cmd.Context(), "parallel", ranges, c.readers)
		}
		if err == nil {
			err = c.benchRandom(cmd.Context(), ranges, records)
		}
		if _, trimmed := gone(err); trimmed || errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.ErrUnexpectedEOF) {
			return &usageError{err, "if the log is being trimmed, use -o to measure only its newer records"}
		}
		return err
	}
	return c.pick(cmd, &c.pickFlags, path, func(string) {}, func(t *topicView) error {
		spans, err := t.spans(c.offsets.offsets)
		if err != nil {
			return err
		}
		for _, i := range t.meta.Consumed() {
			log, err := t.log(i)
			if err != nil {
				return err
			}
			add(log, span{spans[i].From, spans[i].To})
		}
		return measure()
	}, func(r *resolver) error {
		spans, err := r.clamped(c.offsets.offsets)
		if err != nil {
			return err
		}
		add(r.log, spans[0])
		return measure()
	})
}

// benchProgress starts a progress bar for all runs of a workload and its baseline.
// advance counts bytes and reports an interrupt; it is safe for concurrent use.
func (c *benchCommand) benchProgress(ctx context.Context, r benchResult) (advance func(bytes int) error, finish func()) {
	bar, total := c.ui.Progress(r.Workload), 2*r.Bytes*int64(c.rounds+1)
	var done atomic.Int64
	return func(bytes int) error {
		bar.Set(done.Add(int64(bytes)), total)
		return ctx.Err()
	}, bar.Finish
}

// benchScan measures readers that each scan an equal share of every range.
func (c *benchCommand) benchScan(ctx context.Context, name string, ranges []benchRange, readers int) error {
	result := benchResult{Workload: name, Readers: readers}
	shares, extents := make([][]benchRange, readers), make([][]extent, readers)
	for _, r := range ranges {
		n, parts := r.to-r.from, uint64(readers)
		result.Records += n
		for i := range parts {
			share := benchRange{r.log, span{r.from + n*i/parts, r.from + n*(i+1)/parts}}
			if share.from == share.to {
				continue
			}
			found, err := share.extents()
			if err != nil {
				return err
			}
			for _, e := range found {
				result.Bytes += e.to - e.from
			}
			shares[i], extents[i] = append(shares[i], share), append(extents[i], found...)
		}
	}

	advance, finish := c.benchProgress(ctx, result)
	defer finish()
	buffers := make([][benchBlock]byte, readers)
	concurrently := func(read func(i int) error) trial {
		return timed(func() error {
			errs := make([]error, readers)
			var wg sync.WaitGroup
			for i := range readers {
				wg.Go(func() { errs[i] = read(i) })
			}
			wg.Wait()
			return cmp.Or(errs...)
		})
	}
	return c.measure(ctx, result,
		concurrently(func(i int) error { return scanRanges(shares[i], advance) }),
		concurrently(func(i int) error { return readExtents(extents[i], buffers[i][:], advance) }))
}

// extents returns the bytes that hold the records of a non-empty range.
func (r benchRange) extents() (extents []extent, err error) {
	firstFile, start, _, err := r.log.Locate(r.from)
	if err != nil {
		return nil, err
	}
	lastFile, last, length, err := r.log.Locate(r.to - 1)
	if err != nil {
		return nil, err
	}
	for _, pair := range r.log.Files() {
		e := extent{file: pair.Records}
		if e.file == firstFile {
			e.from = start
		} else if pair.Base < r.from || pair.Base >= r.to {
			continue
		}
		info, err := os.Stat(e.file)
		if err != nil {
			return nil, err
		}
		if e.to = info.Size(); e.file == lastFile {
			e.to = min(e.to, last+int64(length)+1) // a plain file may lack its last newline
		}
		extents = append(extents, e)
	}
	return extents, nil
}

// scanRanges reads records the way a program that uses the library does.
func scanRanges(ranges []benchRange, advance func(int) error) error {
	pending := 0
	for _, r := range ranges {
		next := r.from
		for rec, err := range r.log.Range(r.from, r.to) {
			if pending += len(rec.Data) + 1; err == nil && pending >= benchBlock {
				err, pending = advance(pending), 0
			}
			if err != nil {
				return err
			}
			next++
		}
		if next != r.to {
			return fmt.Errorf("%s: offset %d: %w", r.log.Path(), next, io.ErrUnexpectedEOF)
		}
	}
	return advance(pending)
}

// readExtents is the baseline of scanRanges.
func readExtents(extents []extent, buf []byte, advance func(int) error) error {
	for _, e := range extents {
		f, err := os.Open(e.file)
		if err != nil {
			return err
		}
		_, err = f.Seek(e.from, io.SeekStart)
		for left := e.to - e.from; left > 0 && err == nil; left -= int64(len(buf)) {
			var n int
			if n, err = io.ReadFull(f, buf[:min(left, int64(len(buf)))]); err == nil {
				err = advance(n)
			}
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("%s: %w", e.file, err)
		}
	}
	return nil
}

// benchRandom measures reads of single records, drawn uniformly from all ranges.
func (c *benchCommand) benchRandom(ctx context.Context, ranges []benchRange, records uint64) (err error) {
	if log := ranges[0].log; log.Place().Bare && !log.Info().HasIndex {
		c.report("%s: random reads need an index and were skipped; run 'jlq index %s' first", log.Path(), log.Path())
		return nil
	}
	type target struct {
		log      *reader.Log
		offset   uint64
		path     string
		file     *os.File // nil beyond benchOpenFiles
		position int64
		length   int
	}
	files := map[string]*os.File{}
	defer func() {
		for _, f := range files {
			err = cmp.Or(err, f.Close())
		}
	}()
	result := benchResult{Workload: "random", Readers: 1, Records: min(records, benchRandomReads)}
	targets, longest := make([]target, result.Records), 0
	random := rand.New(rand.NewPCG(1, 2)) // the same records in every run
	for i := range targets {
		k, n := 0, random.Uint64N(records)
		for ; n >= ranges[k].to-ranges[k].from; k++ {
			n -= ranges[k].to - ranges[k].from
		}
		t := target{log: ranges[k].log, offset: ranges[k].from + n}
		if t.path, t.position, t.length, err = t.log.Locate(t.offset); err != nil || ctx.Err() != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		if t.file = files[t.path]; t.file == nil && len(files) < benchOpenFiles {
			if t.file, err = os.Open(t.path); err != nil {
				return err
			}
			files[t.path] = t.file
		}
		targets[i], longest = t, max(longest, t.length)
		result.Bytes += int64(t.length) + 1
	}

	advance, finish := c.benchProgress(ctx, result)
	defer finish()
	forEach := func(read func(*target) error) trial {
		return timed(func() (err error) {
			for i, pending := 0, 0; i < len(targets) && err == nil; i++ {
				err = read(&targets[i])
				if pending += targets[i].length + 1; err == nil && i%256 == 255 {
					err, pending = advance(pending), 0
				}
			}
			return err
		})
	}
	buf := make([]byte, longest+1)
	return c.measure(ctx, result, forEach(func(t *target) error {
		_, err := t.log.GetInto(buf[:0], t.offset)
		return err
	}), forEach(func(t *target) (err error) {
		f := t.file
		if f == nil {
			if f, err = os.Open(t.path); err != nil {
				return err
			}
			defer f.Close()
		}
		if _, err = f.ReadAt(buf[:t.length], t.position); err != nil {
			return fmt.Errorf("%s: %w", t.path, err)
		}
		return nil
	}))
}
