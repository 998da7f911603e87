package skipindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strings"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/inorder"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/reader"
)

// Options configures [Update]. Nil is the same as the zero value.
type Options struct {
	// Progress, if not nil, receives the bytes of records that are done, and their total.
	Progress func(done, total int64)

	// TimeField says how the timestamp is read. A search index file that was built for another field is
	// replaced.
	TimeField jsonl.TimeField

	// WholeBlocks is for frequent updates in the background. It leaves a short last block
	// of a growing file unindexed, and does not check the existing filters for damage.
	WholeBlocks bool

	// Verify also compares the existing blocks with the records, as [Check] does.
	Verify bool

	// Only, if not nil, selects the segments to update by their base offsets.
	Only func(base uint64) bool

	// Workers limits the goroutines that index blocks. 0 means GOMAXPROCS, up to 4.
	Workers int

	// BlockBytes and FS replace the block size and the file system in tests.
	BlockBytes int
	FS         vfs.FS
}

// Report describes the search index of a log, which has one file, a sidecar, for each records file.
type Report struct {
	Blocks         int
	Records, Added uint64 // records covered, and how many of them the update indexed
	Bytes, Covered int64  // size of the sidecars, and of the records that they cover
	Rebuilt        string // why an existing sidecar was replaced; empty if none was
}

func (r *Report) add(s *opened) {
	r.Blocks, r.Bytes, r.Covered = r.Blocks+len(s.blocks), r.Bytes+s.end, r.Covered+s.covered()
	if n := len(s.blocks); n > 0 {
		r.Records += s.blocks[n-1].To - s.blocks[0].From
	}
}

// Update builds or extends the search index of a partition or a plain file of lines, and
// removes the sidecars of segments that no longer exist. It may run alongside queries, a
// writer, a trim and a conversion, and it waits for another Update. A segment that fails
// does not stop the others. If ctx ends, Update keeps the blocks that are done. It replaces the
// blocks that have only times.
func Update(ctx context.Context, log *reader.Log, opts *Options) (Report, error) {
	u := newUpdater(ctx, log, *cmp.Or(opts, &Options{}))
	if len(u.TimeField.Encode()) > maxFieldBytes {
		return Report{}, fmt.Errorf("%s: the name of the time field, with its layout, is longer than %d bytes", log.Path(), maxFieldBytes)
	}
	if jsonl.GuessesYear(u.TimeField) {
		return Report{}, fmt.Errorf("%s: a search index cannot use a time layout without a year, whose meaning changes; omit the layout", log.Path())
	}
	if strings.HasSuffix(u.TimeField.Name, "@Local") {
		return Report{}, fmt.Errorf("%s: a search index cannot use the zone Local, which differs between readers; name a zone such as Europe/Berlin", log.Path())
	}
	files, err := filesOf(u.FS, log)
	if err != nil {
		return Report{}, err
	}
	if u.Only != nil {
		files = slices.DeleteFunc(files, func(f recordsFile) bool { return !u.Only(f.Base) })
	}
	sizes := make([]int64, len(files))
	for i := 0; i < len(files) && u.Progress != nil; i++ {
		info, _ := files[i].store.Stat(files[i].Pair) // update reports the error
		sizes[i], u.total = info.Size, u.total+info.Size
	}
	for i := range files {
		failed := u.updateFile(&files[i])
		if ctx.Err() != nil {
			return u.report, context.Cause(ctx)
		}
		if trimmed := errors.Is(failed, fs.ErrNotExist) && !private.Of(log).Local().Plain; !trimmed {
			err = cmp.Or(err, failed)
		}
		u.done += sizes[i]
		u.progress(0)
	}
	// The sidecars of trimmed segments are removed even if another segment has failed.
	removeErr := removeSegments(u.FS, log, true)
	return u.report, cmp.Or(err, removeErr)
}

// TimeField returns the time field of a log's search index, with which [Update] extends the index instead of
// rebuilding it. It reads the oldest readable file, because an interrupted change of the field has reached that file
// first. The result is zero if no file is readable. fsys may be nil.
func TimeField(fsys vfs.FS, log *reader.Log) jsonl.TimeField {
	for _, pair := range private.Of(log).Files() {
		file, _, err := vfs.OpenRegular(cmp.Or(fsys, private.Of(log).OS()), pair.Search())
		if err != nil {
			continue // Update reports or replaces a sidecar that cannot be read
		}
		head, err := readHeader(file)
		if closeErr := file.Close(); err == nil && closeErr == nil {
			return head.timeField
		}
	}
	return jsonl.TimeField{}
}

type updater struct {
	Options
	ctx         context.Context
	log         *reader.Log
	report      Report
	done, total int64 // bytes of records in the finished files, and in all files

	times *TimesOptions // nil unless the update adds only times
	spent int64         // the bytes of records that it has indexed
}

func newUpdater(ctx context.Context, log *reader.Log, opts Options) *updater {
	u := &updater{Options: opts, ctx: ctx, log: log}
	u.FS, u.BlockBytes, u.TimeField = cmp.Or(u.FS, private.Of(log).OS()), cmp.Or(u.BlockBytes, BlockBytes), StoredField(u.TimeField)
	if u.Workers <= 0 {
		u.Workers = min(runtime.GOMAXPROCS(0), 4) // each one holds up to about 20 MiB
	}
	return u
}

func (u *updater) progress(position int64) {
	if u.Progress != nil {
		u.Progress(min(u.done+position, u.total), u.total)
	}
}

// errSidecarRemoved reports that a search index file was removed during its update, which must then start again.
var errSidecarRemoved = errors.New("the sidecar was removed")

// updateFile brings the sidecar of one records file up to date.
func (u *updater) updateFile(r *recordsFile) error {
	for {
		if err := u.update(r, nil); err != errSidecarRemoved {
			return err
		}
	}
}

// update is one attempt of updateFile. old, if not nil, is a removed sidecar whose blocks a new one starts with.
func (u *updater) update(r *recordsFile, old *opened) (err error) {
	closing := func(c io.Closer) {
		if closeErr := c.Close(); err == nil {
			err = closeErr
		}
	}
	// A new sidecar gets the owner and mode of the records.
	fsys, path := r.store.FS, r.Search()
	if _, _, err := r.store.StatStored(r.Pair); err != nil {
		return err
	}
	if info, err := fsys.Lstat(path); err == nil && !info.Mode.IsRegular() {
		return &fs.PathError{Op: "open", Path: path, Err: vfs.ErrNotRegular}
	}
	file, err := vfs.Like(fsys, r.Records, r.Compressed()).Open(path, os.O_RDWR|os.O_CREATE, 0)
	if err != nil {
		return err
	}
	defer closing(file)
	lock, info, err := r.lock(u.ctx, file, u.times == nil)
	if err != nil {
		return err
	}
	defer closing(lock)
	s := &opened{file: file}
	s.records, err = r.store.Open(r.Pair)
	if err != nil {
		return err
	}
	defer closing(s.records)

	if info.Size == 0 {
		s.header = header{end: headerBytes, timeField: u.TimeField}
		_, err = file.WriteAt(s.header.encode(), 0)
		if err == nil && old != nil {
			err = s.copyBlocks(old)
		}
	} else if reason := u.reuse(r, s, info); u.ctx.Err() != nil {
		return context.Cause(u.ctx)
	} else if reason != nil && u.times != nil && r.requested(file) {
		return nil // Queries tell the user to rebuild it, with its words.
	} else if reason != nil {
		// Queries that have the old file open can finish with it.
		if reason != errTimesOnly {
			u.report.Rebuilt = cmp.Or(u.report.Rebuilt, reason.Error())
		}
		if err := r.removeSidecar(); err != nil {
			return err
		}
		if reason == errTimesOnly && len(s.blocks) > 0 {
			return u.update(r, s)
		}
		return errSidecarRemoved
	} else if info.Size > s.end {
		err = file.Truncate(s.end) // an interrupted update did not commit these blocks
	}
	if err == nil {
		err = u.extend(r, s)
	}
	u.report.add(s)
	return err
}

// copyBlocks commits the blocks of old to s, which has none.
func (s *opened) copyBlocks(old *opened) error {
	blocks := io.NewSectionReader(old.file, headerBytes, old.end-headerBytes)
	if _, err := io.Copy(io.NewOffsetWriter(s.file, headerBytes), blocks); err != nil {
		return err
	}
	return s.commit(old.header, old.blocks)
}

// commit adds blocks, which have been written, to the file of s, and replaces its header.
func (s *opened) commit(head header, blocks []Block) error {
	if err := s.file.Sync(); err != nil {
		return err
	}
	if _, err := s.file.WriteAt(head.encode(), 0); err != nil {
		return err
	}
	s.header, s.blocks = head, append(s.blocks, blocks...)
	return nil
}

var errTimesOnly = errors.New("some of its blocks had no words")

// reuse reads an existing search index file into s. An error is the reason why the file must be rebuilt. After
// errTimesOnly, s has the blocks that can be kept.
func (u *updater) reuse(r *recordsFile, s *opened, info vfs.Info) (err error) {
	// Each update of a growing file can add a short block. spareBlocks is how many extra blocks are
	// tolerated before a rebuild.
	const spareBlocks = 64
	records := s.records.RecInfo
	wider := info.Mode.Perm() &^ records.Mode.Perm() & 0o044
	if info.GID != records.GID {
		wider |= info.Mode.Perm() &^ (records.Mode.Perm() << 3) & 0o040
	}
	s.header, s.blocks, err = r.readSidecar(s.file, s.records)
	timesOnly := u.times == nil && s.dropTimesOnly()
	switch {
	case err != nil:
		return err
	case timesOnly && len(s.blocks) == 0:
		return errTimesOnly
	case s.oldTimes:
		return errors.New("an earlier release built it, which read timestamps differently")
	case u.times == nil && LacksForms(s.blocks):
		return errors.New("an earlier release built it, which left out words that are escaped twice")
	case s.timeField != u.TimeField:
		return errors.New("it was built for another time field")
	case wider != 0:
		return errors.New("its permissions were wider than those of the records")
	case int64(len(s.blocks)) > 3*s.covered()/int64(u.BlockBytes)+spareBlocks:
		return errors.New("it had many short blocks")
	case !u.WholeBlocks || u.Verify:
		err = s.verify(u.ctx, u.Verify)
	}
	if err == nil && timesOnly {
		return errTimesOnly
	}
	return err
}

// intact reports whether the records of c have no NUL and match the log's checksums. Otherwise their words and times are
// not the original ones, so a query must read the block and report the damage.
func (u *updater) intact(c *chunk) bool {
	if u.times != nil && bytes.IndexByte(c.lines, 0) >= 0 { // The validation of a block with words finds a NUL.
		return false
	}
	// A cancellation must not be stored as damage.
	log := u.log.View(context.WithoutCancel(u.ctx), reader.ViewOptions{OnMismatch: reader.MismatchWarn, SkipLarge: func(reader.Damage) error { return nil }})
	for lines, err := range log.Blocks(c.From, c.To) {
		if err != nil || lines.Changed {
			return false
		}
	}
	return true
}

// extend indexes the records after the last block of s, and commits the new blocks by rewriting the header.
func (u *updater) extend(r *recordsFile, s *opened) error {
	const commitBlocks = 256 // the most blocks between two commits, which bounds the work that a crash loses
	to, err := r.published(s.records)
	if err != nil || to <= s.covered() {
		return err
	}
	whole := u.WholeBlocks && r.next == noNext
	if allowed := u.allowance(); to-s.covered() > allowed {
		to, whole = s.covered()+allowed, true
	}
	u.spent += to - s.covered()
	next, end, pending := r.Base, s.end, []Block(nil)
	if len(s.blocks) > 0 {
		next = s.blocks[len(s.blocks)-1].To
	}
	commit := func() error {
		if len(pending) == 0 {
			return nil
		}
		head := header{end: end, stamp: r.stamp(s.records.RecInfo), timeField: s.timeField}
		if err := s.commit(head, pending); err != nil {
			return err
		}
		u.report.Added += next - pending[0].From
		pending = nil
		return nil
	}

	idle := make(chan *scratch, u.Workers)
	for range u.Workers {
		idle <- newScratch(u.TimeField)
	}
	input := split(u.ctx, s.records.Rec, s.covered(), to, u.BlockBytes, whole)
	// A cancellation ends the input. The chunks that were read are still stored, and return to their pool.
	for result := range inorder.EachN(context.WithoutCancel(u.ctx), u.Workers, input, func(_ context.Context, c *chunk, result **chunk) {
		*result = c
		if c.err == nil {
			work := <-idle
			if u.times != nil {
				c.indexTimes(work.times)
			} else {
				c.index(work)
			}
			idle <- work
		}
	}) {
		c := *result
		c.From, c.To = next, next+c.To
		if c.err == nil && !r.store.Local.Plain {
			// Offsets are counted here by newlines, but queries take them from the offset index.
			if at, err := index.Entry(s.records.Idx, c.To-r.Base); err != nil || at != c.End || c.To > r.next {
				c.err = fmt.Errorf("the records after offset %d do not match their offset index; run 'jlq verify'", c.From)
			} else if !u.isFresh(c.From) && !u.intact(c) {
				c.Flags |= Opaque
			}
		}
		if c.err != nil {
			return errors.Join(fmt.Errorf("%s: %w", s.records.Path(), c.err), commit())
		}
		data := c.sealed(r.Base)
		if _, err := s.file.WriteAt(data, end); err != nil {
			return err
		}
		next, end, pending = c.To, end+int64(len(data)), append(pending, c.Block)
		u.progress(c.End)
		chunks.Put(c)
		if len(pending) == commitBlocks {
			if err := commit(); err != nil {
				return err
			}
		}
	}
	return commit()
}
