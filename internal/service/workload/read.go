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
	"example.com/jlq/internal/storage/checksum"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/reader"
)

const (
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
	checked  int64 // how many of the bytes have checksums
}

// tracker returns a function that adds to the progress of trials that each read the
// bytes of r, and fails once ctx is done. The function is safe for concurrent use.
func (b *Bench) tracker(ctx context.Context, r Result, trials int64) func(bytes int) error {
	var done atomic.Int64
	return func(bytes int) error {
		if b.Progress != nil {
			b.Progress(done.Add(int64(bytes)), trials*r.Bytes*int64(b.Rounds+1))
		}
		return ctx.Err()
	}
}

// Scan measures readers that each scan an equal share of every range. If reopen is not nil, each
// run opens the logs with those options, and so gains nothing from what an earlier run has mapped.
func (b *Bench) Scan(ctx context.Context, name string, ranges []Range, readers int, reopen *reader.Options) error {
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
				result.CheckedBytes += e.checked
			}
			shares[i], extents[i] = append(shares[i], share), append(extents[i], found...)
		}
	}

	baselines := []Baseline{ReadBlocks, SplitLines, ScanLines}
	advance := b.tracker(ctx, result, int64(1+len(baselines)))
	buffers := make([][BlockBytes]byte, readers)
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
	trials := []trial{concurrently(func(i int) error {
		for _, share := range shares[i] {
			if _, err := share.scan(reopen, advance); err != nil {
				return err
			}
		}
		return nil
	})}
	for _, baseline := range baselines {
		trials = append(trials, concurrently(func(i int) error { return readExtents(extents[i], baseline, buffers[i][:], advance) }))
	}
	return b.measure(ctx, result, b.cold(ranges, trials...)...)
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
		if !private.Of(r.Log).Local().Plain {
			// If the checksums cannot be read, the scan reports that and continues without them.
			if blocks, err := checksum.ReadAll(vfs.OS, pair.Checksums()); err == nil {
				for _, block := range blocks {
					e.checked += max(0, min(block.End, e.to)-max(block.Start, e.from))
				}
			}
		}
		extents = append(extents, e)
	}
	return extents, nil
}

// scan reads the records the way a program that uses the library does.
func (r Range) scan(reopen *reader.Options, advance func(int) error) (t Tally, err error) {
	log := r.Log
	if reopen != nil {
		if log, err = reader.Open(log.Path(), reopen); err != nil {
			return t, err
		}
		defer func() { err = cmp.Or(err, log.Close()) }()
	}
	var reported int64
	for rec, err := range log.Range(r.From, r.To) {
		if err != nil {
			return t, err
		}
		t.Add(rec.Data)
		if done := t.Bytes + int64(t.Records); done-reported >= BlockBytes {
			if err := advance(int(done - reported)); err != nil {
				return t, err
			}
			reported = done
		}
	}
	if next := r.From + uint64(t.Records); next != r.To {
		return t, fmt.Errorf("%s: offset %d: %w", log.Path(), next, io.ErrUnexpectedEOF)
	}
	return t, advance(int(t.Bytes + int64(t.Records) - reported))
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

// extentReader reports the progress of a baseline, and fails if the file ends before the limit.
type extentReader struct {
	io.LimitedReader
	advance func(int) error
}

// Read implements [io.Reader].
func (r *extentReader) Read(p []byte) (int, error) {
	n, err := r.LimitedReader.Read(p)
	if err == io.EOF && r.N > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, cmp.Or(r.advance(n), err)
}

// readExtents passes each extent to baseline.
func readExtents(extents []extent, baseline Baseline, buf []byte, advance func(int) error) error {
	for _, e := range extents {
		f, err := openRecords(e.file)
		if err != nil {
			return err
		}
		_, err = f.Seek(e.from, io.SeekStart)
		if err == nil {
			_, err = baseline(&extentReader{io.LimitedReader{R: f, N: e.to - e.from}, advance}, buf)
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

	advance := b.tracker(ctx, result, 2)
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
	own := forEach(func(t *target) error {
		_, err := t.log.GetInto(buf[:0], t.offset)
		if err != nil && errors.Is(err, reader.ErrErased) {
			return nil
		}
		return err
	})
	baseline := forEach(func(t *target) (err error) {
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
	})
	return b.measure(ctx, result, b.cold(ranges, own, baseline)...)
}
