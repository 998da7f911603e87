package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

const (
	blockBytes   = 256 << 10 // bytes per read(2), and between progress updates
	randomReads  = 20_000
	maxOpenFiles = 128 // descriptors that the random baseline keeps open
)

// Range is the records [From, To) of one partition or file.
type Range struct {
	Log      *reader.Log
	From, To uint64
}

// extent is a range of bytes of a file.
type extent struct {
	file     string
	from, to int64
}

// tracker returns a function that adds to the progress of a workload and its
// baseline, and fails once ctx is done. The function is safe for concurrent use.
func (b *Bench) tracker(ctx context.Context, r Result) func(bytes int) error {
	var done atomic.Int64
	return func(bytes int) error {
		if b.Progress != nil {
			b.Progress(done.Add(int64(bytes)), 2*r.Bytes*int64(b.Rounds+1))
		}
		return ctx.Err()
	}
}

// Scan measures readers that each scan an equal share of every range.
func (b *Bench) Scan(ctx context.Context, name string, ranges []Range, readers int) error {
	result := Result{Workload: name, Readers: readers}
	shares, extents := make([][]Range, readers), make([][]extent, readers)
	for _, r := range ranges {
		n, parts := r.To-r.From, uint64(readers)
		result.Records += n
		for i := range parts {
			share := Range{r.Log, r.From + n*i/parts, r.From + n*(i+1)/parts}
			if share.From == share.To {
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

	advance := b.tracker(ctx, result)
	buffers := make([][blockBytes]byte, readers)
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
	return b.measure(ctx, result,
		concurrently(func(i int) error { return scanRanges(shares[i], advance) }),
		concurrently(func(i int) error { return readExtents(extents[i], buffers[i][:], advance) }))
}

// extents returns the bytes that hold the records of a non-empty range.
func (r Range) extents() (extents []extent, err error) {
	firstFile, start, _, err := r.Log.Locate(r.From)
	if err != nil {
		return nil, err
	}
	lastFile, last, length, err := r.Log.Locate(r.To - 1)
	if err != nil {
		return nil, err
	}
	for _, pair := range private.Of(r.Log).Files() {
		e := extent{file: pair.Records}
		if e.file == firstFile || pair.Compressed() == firstFile {
			e.from = start
		} else if pair.Base < r.From || pair.Base >= r.To {
			continue
		}
		info, err := private.Of(r.Log).Local().Segments(vfs.OS).Stat(pair)
		if err != nil {
			return nil, err
		}
		e.to = info.Size
		if e.file == lastFile || pair.Compressed() == lastFile {
			e.to = min(e.to, last+int64(length)+1) // a plain file may lack its last newline
		}
		extents = append(extents, e)
	}
	return extents, nil
}

// scanRanges reads records the way a program that uses the library does.
func scanRanges(ranges []Range, advance func(int) error) error {
	pending := 0
	for _, r := range ranges {
		next := r.From
		for rec, err := range r.Log.Range(r.From, r.To) {
			if err != nil {
				return err
			}
			pending += len(rec.Data) + 1
			if pending >= blockBytes {
				if err := advance(pending); err != nil {
					return err
				}
				pending = 0
			}
			next++
		}
		if next != r.To {
			return fmt.Errorf("%s: offset %d: %w", r.Log.Path(), next, io.ErrUnexpectedEOF)
		}
	}
	return advance(pending)
}

// recordsFile is what the baselines read.
type recordsFile interface {
	io.ReadSeekCloser
	io.ReaderAt
}

// openRecords opens a records file, or a segment by either of its names. The baseline of
// a compressed segment includes the decoding.
func openRecords(path string) (recordsFile, error) {
	file := filename.Classify(filepath.Base(path))
	if !file.IsSegment() {
		return vfs.OpenOS(path)
	}
	pair := segment.PairAt(filepath.Dir(path), file.Base)
	if f, err := vfs.OpenOS(pair.Records); !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	h, err := segment.Set{FS: vfs.OS}.Open(pair)
	if err != nil {
		return nil, err
	}
	return struct {
		*io.SectionReader
		io.Closer
	}{io.NewSectionReader(h.Rec, 0, h.RecInfo.Size), h}, nil
}

// readExtents is the baseline of scanRanges.
func readExtents(extents []extent, buf []byte, advance func(int) error) error {
	for _, e := range extents {
		f, err := openRecords(e.file)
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

// Random measures reads of single records, drawn uniformly from all ranges.
// The ranges must hold at least one record.
func (b *Bench) Random(ctx context.Context, ranges []Range) (err error) {
	var records uint64
	for _, r := range ranges {
		records += r.To - r.From
	}
	type target struct {
		log      *reader.Log
		offset   uint64
		path     string
		file     recordsFile // the open file at path; nil if too many are open, in which case each read opens it
		position int64
		length   int
	}
	files := map[string]recordsFile{}
	defer func() {
		for _, f := range files {
			err = cmp.Or(err, f.Close())
		}
	}()
	result := Result{Workload: "random", Readers: 1, Records: min(records, randomReads)}
	targets, longest := make([]target, result.Records), 0
	random := rand.New(rand.NewPCG(1, 2)) // the same records in every run
	for i := range targets {
		k, n := 0, random.Uint64N(records)
		for ; n >= ranges[k].To-ranges[k].From; k++ {
			n -= ranges[k].To - ranges[k].From
		}
		t := target{log: ranges[k].Log, offset: ranges[k].From + n}
		t.path, t.position, t.length, err = t.log.Locate(t.offset)
		if err != nil || ctx.Err() != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		t.file = files[t.path]
		if t.file == nil && len(files) < maxOpenFiles {
			t.file, err = openRecords(t.path)
			if err != nil {
				return err
			}
			files[t.path] = t.file
		}
		targets[i], longest = t, max(longest, t.length)
		result.Bytes += int64(t.length) + 1
	}

	advance := b.tracker(ctx, result)
	forEach := func(read func(*target) error) trial {
		return timed(func() (err error) {
			for i, pending := 0, 0; i < len(targets) && err == nil; i++ {
				err = read(&targets[i])
				pending += targets[i].length + 1
				if err == nil && i%256 == 255 {
					err, pending = advance(pending), 0
				}
			}
			return err
		})
	}
	buf := make([]byte, longest+1)
	return b.measure(ctx, result, forEach(func(t *target) error {
		_, err := t.log.GetInto(buf[:0], t.offset)
		if err != nil && errors.Is(err, reader.ErrErased) {
			return nil
		}
		return err
	}), forEach(func(t *target) (err error) {
		f := t.file
		if f == nil {
			if f, err = openRecords(t.path); err != nil {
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
