package reader

import (
	"container/list"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"example.com/jlq/index"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/internal/storage/store"
)

// fileSource reads local files. It is the common part of partitionSource and plainSource, and treats a
// plain file as a log of one segment whose index is optional.
type fileSource struct {
	Log
	*fileSet
}

// fileSet is the state of a log's files, which all views of the log share.
type fileSet struct {
	root    *fileSource // the source of the Log that Open returned, which outlives the views
	store   segment.Set
	isPlain bool // the log is a plain file
	foreign bool // the log is a plain file that another program writes, so its index may be outdated

	layoutMu sync.Mutex // serializes changes of layout
	// rolled is the first offset of the last segment that the writer in this process created. layoutMu guards it.
	rolled   uint64
	layout   atomic.Pointer[layout]
	open     list.List // every *openSegment of the log; guarded by openFiles.mu
	sweeper  sweeper
	dir      vfs.Info                         // the partition directory when the log was opened
	metaPath string                           // the path of partition.json; "" in the writer's process, which need not watch it
	metaSeen atomic.Pointer[vfs.Info]         // the version of partition.json that layout is known to reflect
	synced   atomic.Pointer[segment.Boundary] // the durable watermark that was read last; may be newer than the layout
}

// openFileSource opens a local partition or plain file. live is the state of its writer in this process,
// or nil. pairs lists the segments; if it is nil, the directory is read.
func openFileSource(loc store.Location, local segment.LocalLog, live *segment.Live, pairs []segment.Pair, opts Options) (*Log, error) {
	var all struct { // These share one allocation, because a query may open thousands of logs.
		shared    shared
		set       fileSet
		partition partitionSource
		plain     plainSource
	}
	set := &all.set
	set.store = local.Segments(opts.FS)
	set.isPlain = local.Plain
	set.foreign = local.Plain && live == nil
	if live == nil {
		set.store.FS = vfs.Rationed(opts.FS)
		set.metaPath = filepath.Join(local.Path, filename.Partition)
	}
	if !local.Plain {
		var err error
		set.dir, err = opts.FS.Stat(local.Path)
		if err != nil {
			return nil, err
		}
	}
	var src source = &all.partition
	if set.foreign {
		src = &all.plain
	}
	set.root = src.files()
	l := set.root.init(all.shared.init(loc, local.Path, live, opts), set, src)
	if err := set.root.probe(pairs); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	if set.foreign && filename.Classify(filepath.Base(local.Path)).Kind == filename.Records {
		if _, err := opts.FS.Stat(strings.TrimSuffix(local.Path, filename.RecordsExt) + filename.ChecksumsExt); err == nil {
			l.notify(*notice.Newf(notice.ChecksumsUnreadable, local.Path, "reading this segment as a plain file; to compare its checksums, name its directory"))
		}
	}
	return l, nil
}

// init sets up l to read the files in set, with the settings of base. src is the partitionSource or plainSource that
// embeds l. init returns l's own copy of base, which reads from src.
func (l *fileSource) init(base Log, set *fileSet, src source) *Log {
	l.Log, l.fileSet, l.source = base, set, src
	if set.isPlain {
		l.opts.RejectNUL, l.opts.OnMismatch = false, MismatchIgnore // These options apply only to partitions.
	}
	return &l.Log
}

// probe reads the list of segments and opens the last one, so that Open reports a missing or forbidden
// file. Damage and missing segments are reported by the reads that reach them.
func (l *fileSource) probe(pairs []segment.Pair) error {
	ly, err := l.reload(pairs)
	for err == nil && ly.last() != nil {
		s := ly.last()
		seg, failed := l.acquire(s)
		if failed == nil {
			seg.release()
			return nil
		}
		if l.isPlain || !errors.Is(failed, fs.ErrNotExist) {
			return failed
		}
		if dangling, err := l.danglingLink(s); dangling || err != nil {
			return err
		}
		// The segment was moved or trimmed after the directory was listed, so list it again. Such a trim is common
		// with fast appends and short retention.
		if ly, err = l.reload(nil); err == nil && ly.last() == s {
			return failed
		}
	}
	return err
}

// danglingLink reports whether the segment is a symbolic link to a missing file, for
// example in cold storage that is not mounted.
func (l *fileSource) danglingLink(s *slot) (bool, error) {
	info, err := l.store.Lstat(s.Pair)
	if err != nil || info.Mode.Type() != fs.ModeSymlink {
		return false, ignoreMissing(err)
	}
	_, err = l.store.Stat(s.Pair)
	return errors.Is(err, fs.ErrNotExist), ignoreMissing(err)
}

func (l *fileSource) files() *fileSource { return l }

func (l *fileSource) recordLimit() int64 { return l.layout.Load().limit }

func (l *fileSource) close() (err error) {
	l.sweeper.stop()
	if ly := l.layout.Load(); ly != nil {
		for _, s := range ly.slots {
			s.mapping.Store(nil)
		}
	}
	for _, seg := range openFiles.appendSegments(make([]*openSegment, 0, maxOpen), l.fileSet) {
		err = errors.Join(err, openFiles.close(seg))
	}
	return err
}

// layout is an immutable snapshot of the segments of a log.
type layout struct {
	start uint64 // the first retained offset
	slots []*slot
	limit int64 // the size in bytes of the largest record that may be read

	// missing is the error for a segment that should follow the last one, as partition.json or a
	// leftover index shows. It is nil if nothing is missing at the end.
	missing *segment.SegmentAwayError
	synced  segment.Boundary // the durable watermark
	known   bool             // partition.json exists and is intact
}

// slot represents one segment of the log, whether or not its files are open.
type slot struct {
	segment.Pair
	mapping atomic.Pointer[mapping]            // nil if the files are not mapped
	misses  atomic.Int64                       // single-record reads that no mapping served, since the last mapping
	opening sync.Mutex                         // held while the files are being opened or mapped
	seg     atomic.Pointer[openSegment]        // nil if the files are not open
	counts  atomic.Pointer[segmentCounts]      // the read statistics; nil before the first read
	derived atomic.Pointer[segment.LineCounts] // outlasts the open files of a segment that has no index file

	unindexed atomic.Pointer[segment.Unindexed] // the entries that a crash has left out of the index; may be nil
	surveying sync.Mutex                        // held while unindexed is updated
}

// last returns the slot of the active segment, or nil if the log has no segment yet.
func (ly *layout) last() *slot {
	if len(ly.slots) == 0 {
		return nil
	}
	return ly.slots[len(ly.slots)-1]
}

// find returns the segment that holds offset, or nil. It also returns the end of that segment:
// the base of the next one, or MaxUint64.
func (ly *layout) find(offset uint64) (*slot, uint64) {
	i := len(ly.slots) - 1
	if i >= 0 && offset < ly.slots[i].Base {
		i = sort.Search(i, func(i int) bool { return ly.slots[i].Base > offset }) - 1
	}
	if i < 0 || offset < ly.start {
		return nil, 0
	}
	end := uint64(math.MaxUint64)
	switch {
	case i+1 < len(ly.slots):
		end = ly.slots[i+1].Base
	case ly.missing != nil:
		end = ly.missing.Base
	}
	if offset >= end {
		return nil, 0
	}
	return ly.slots[i], end
}

// find returns the segment that holds offset and the offset at which it ends. It rereads the list of
// segments if necessary. A trim may be in progress, so a segment counts as missing only if rereading the list has left
// the start offset unchanged.
func (l *fileSource) find(offset uint64) (*slot, uint64, error) {
	ly := l.layout.Load()
	for {
		if s, end := ly.find(offset); s != nil {
			return s, end, nil
		}
		start := ly.start
		var err error
		if ly, err = l.reload(nil); err != nil {
			return nil, 0, err
		}
		if s, end := ly.find(offset); s != nil {
			return s, end, nil
		}
		if ly.start == start || offset < ly.start {
			break
		}
	}
	return nil, 0, l.notFoundError(ly, offset)
}

// notFoundError explains why no segment of ly holds offset. It returns io.EOF if such a segment
// may still be created.
func (l *fileSource) notFoundError(ly *layout, offset uint64) error {
	switch {
	case offset < ly.start:
		return l.rangeError(offset)
	case len(ly.slots) > 0 && offset < ly.slots[0].Base:
		return l.missingSegment(ly.start)
	case ly.missing != nil:
		return ly.missing
	case offset == ly.start:
		return io.EOF // The log has no segment yet.
	}
	return l.rangeError(offset)
}

// Rolled registers the new active segment of the writer in this process. It does no
// I/O. The log must come from Attach.
func (p *privateLog) Rolled(base uint64) {
	l := p.source.files()
	l.layoutMu.Lock()
	defer l.layoutMu.Unlock()
	ly := *l.layout.Load()
	if s := ly.last(); s == nil || s.Base < base {
		// Appending in place is safe: older layouts share the array, but none reads past its own length.
		ly.slots = append(ly.slots, &slot{Pair: l.store.Pair(base)})
	}
	ly.missing, ly.synced = nil, segment.Boundary{Base: base}
	l.rolled = base
	l.layout.Store(&ly)
	l.sweeper.start(l.root)
}

func (l *fileSource) refresh() error {
	_, err := l.reload(nil)
	return err
}

// reload reads the list of segments again, makes it the log's layout, and releases the segments that
// are gone. pairs lists the segments; if it is nil, reload reads the directory.
func (l *fileSource) reload(pairs []segment.Pair) (*layout, error) {
	l.layoutMu.Lock()
	defer l.layoutMu.Unlock()
	ly, pairs, err := l.readLayout(pairs)
	for err == nil && ly.missing != nil && l.metaChanged(ly) {
		ly, pairs, err = l.readLayout(nil)
	}
	if err != nil {
		return nil, err
	}
	old := l.layout.Load()
	var gone []*slot
	ly.slots, gone = slotsOf(pairs, old)
	l.stats.gone.mu.Lock()
	l.layout.Store(ly)
	for _, s := range gone {
		l.stats.retire(s)
	}
	l.stats.gone.mu.Unlock()
	for _, s := range gone {
		s.mapping.Store(nil)
		s.seg.Swap(nil).release()
	}
	if len(ly.slots) > 1 {
		l.sweeper.start(l.root)
	}
	return ly, nil
}

// slotsOf returns a slot for each pair, and reuses the slots of old, which may be nil. It also returns
// the slots of old that have no pair any more. Both lists are sorted, so one pass suffices.
func slotsOf(pairs []segment.Pair, old *layout) (slots, gone []*slot) {
	var known []*slot
	if old != nil {
		known = old.slots
	}
	slots = make([]*slot, len(pairs))
	for i, pair := range pairs {
		for len(known) > 0 && known[0].Base < pair.Base {
			gone, known = append(gone, known[0]), known[1:]
		}
		if len(known) > 0 && known[0].Base == pair.Base {
			slots[i], known = known[0], known[1:]
		} else {
			slots[i] = &slot{Pair: pair}
		}
	}
	return slots, append(gone, known...)
}

// readLayout returns a new layout, and the segments with which the caller must fill its slots field. pairs lists the
// segments on disk; if it is nil, readLayout lists the directory. It reads partition.json first, so that the listing
// includes every segment that partition.json mentions.
func (l *fileSource) readLayout(pairs []segment.Pair) (*layout, []segment.Pair, error) {
	if l.isPlain {
		return &layout{limit: l.opts.limit(0)}, []segment.Pair{l.store.Pair(0)}, nil
	}
	var seen *vfs.Info // identifies the partition.json that is about to be read
	if l.metaPath != "" {
		if info, err := l.opts.FS.Stat(l.metaPath); err == nil {
			seen = &info
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
	}
	meta, known, err := l.readMeta()
	if err != nil {
		return nil, nil, err
	}
	var files []segment.Files
	if pairs == nil {
		if files, err = l.store.List(); err != nil {
			return nil, nil, err
		}
		pairs = segment.WithRecords(files)
	}
	if !known && len(pairs) == 0 {
		if err := segment.CheckTopicLost(l.opts.FS, l.path); err != nil {
			return nil, nil, err
		}
		return nil, nil, &fs.PathError{Op: "open", Path: l.path, Err: segment.ErrNotLog}
	}
	if pairs, err = l.withoutLeftovers(pairs, meta, known); err != nil {
		return nil, nil, err
	}
	ly := &layout{start: meta.Start, limit: l.opts.limit(meta.Batch), synced: meta.Synced, known: known}
	if !known {
		ly.start = pairs[0].Base
	}
	// The pattern *.jsonl omits the compressed segments, which are the oldest. A copy that has some did not use it.
	if !known && ly.start > 0 && len(files) > 0 && files[0].HasPlain && !files[0].HasIndex {
		l.notify(*notice.Newf(notice.InputAmbiguous, l.path, "this copy starts at offset %d; unless the earlier records were trimmed, copy *.jsonl.zst too", ly.start))
	}
	pairs = segment.Retained(pairs, ly.start)
	if known {
		ly.missing = l.missingLast(meta, pairs)
	}
	if ly.missing == nil && l.live == nil && len(pairs) > 0 {
		ly.missing, err = l.orphanAfter(pairs[len(pairs)-1], files)
		if err != nil {
			return nil, nil, err
		}
	}
	if ly.missing == nil {
		l.metaSeen.Store(seen)
	}
	return ly, pairs, nil
}

// metaChanged reports whether partition.json has changed since ly was read. If so, a segment that seems to be missing
// from ly may only have been trimmed between the reads of that file and of the directory.
func (l *fileSource) metaChanged(ly *layout) bool {
	now, known, err := l.readMeta()
	return err == nil && known && (now.Start != ly.start || now.Synced.Base != ly.synced.Base)
}

// readMeta reads partition.json. A damaged file is ignored, so that the records can
// still be rescued.
func (l *fileSource) readMeta() (meta segment.Meta, known bool, err error) {
	meta, known, err = segment.ReadMeta(l.opts.FS, l.path)
	if bad, ok := errors.AsType[*segment.CorruptError](err); ok {
		// Without the file, trimmed records can reappear and a loss at the end goes unnoticed.
		l.notify(Notice{Code: notice.MetadataDamaged, AffectsResult: true, Err: fmt.Errorf("%s: partition.json is damaged; reading without it: %w", l.loc, bad.Err)})
		return segment.Meta{}, false, nil
	}
	if synced := meta.Synced; known {
		l.synced.Store(&synced)
	}
	return meta, known, err
}

// RecheckMeta raises the notice of a damaged partition.json again, unless the file was repaired.
// An open log seldom rereads that file, so later queries would otherwise get no warning.
func (l *privateLog) RecheckMeta() error {
	if !l.metaDamaged.Load() {
		return nil
	}
	_, intact, err := l.source.files().readMeta()
	if !intact {
		return err
	}
	if err := l.source.refresh(); err != nil {
		return err
	}
	l.metaDamaged.Store(false)
	return nil
}

// withoutLeftovers omits the files of unfinished or failed rolls from pairs. A writer that cannot finish a roll may
// leave empty files, and the previous segment then grows past their base offset. Such files can only follow the segment
// of the durable watermark, meta.Synced.Base. known reports whether meta could be read.
func (l *fileSource) withoutLeftovers(pairs []segment.Pair, meta segment.Meta, known bool) ([]segment.Pair, error) {
	n := len(pairs)
	if l.live != nil {
		active := max(l.live.Base(), l.rolled)
		for n > 0 && pairs[n-1].Base > active {
			n--
		}
		return pairs[:n], nil
	}
	for n > 0 && known && pairs[n-1].Base > meta.Synced.Base {
		n--
	}
	if !known {
		n = max(n-1, 0)
	}
	kept := pairs[:n:n]
	for _, pair := range pairs[n:] {
		if len(kept) > 0 {
			over, err := l.overlaps(kept[len(kept)-1], pair)
			if err != nil {
				return nil, err
			}
			if over {
				continue
			}
		}
		kept = append(kept, pair)
	}
	return kept, nil
}

// overlaps reports whether the segment pair starts at an offset that belongs to the preceding segment, which is the
// parameter before. If so, pair is not a real segment. If pair is empty, it is enough that the index of the preceding
// segment is long enough to include that offset. Otherwise the preceding segment must also have a valid record there.
func (l *fileSource) overlaps(before, pair segment.Pair) (bool, error) {
	info, err := l.store.Stat(pair)
	if err != nil {
		return false, ignoreMissing(err)
	}
	empty := info.Size == 0
	info, err = l.store.StatIndex(before)
	if err != nil {
		return false, ignoreMissing(err)
	}
	records := index.Count(info.Size)
	if ly := l.layout.Load(); ly != nil && empty {
		if s, _ := ly.find(max(before.Base, ly.start)); s != nil && s.Base == before.Base {
			records = max(records, s.unindexed.Load().Records())
		}
	}
	within := before.Base+records > pair.Base
	if !within || empty {
		return within, nil
	}
	return l.hasRecord(before, pair.Base-before.Base)
}

// hasRecord reports whether the index entries of record k of a segment point to a valid record.
func (l *fileSource) hasRecord(pair segment.Pair, k uint64) (bool, error) {
	h, err := l.store.Open(pair)
	if err != nil {
		return false, ignoreMissing(err)
	}
	defer h.Close() // The files are only read, so an error loses nothing.
	if h.Idx == nil {
		return false, nil
	}
	s, err := l.newResync(l.ctx, &openSegment{Handle: h, counts: new(segmentCounts)}, l.opts.limit(0), false)
	if err != nil {
		return false, err
	}
	start, end, err := rawSpan(s.entries, k)
	if err != nil {
		return false, ignoreEOF(err)
	}
	return s.isRecord(start, end)
}

// missingLast returns an error if partition.json mentions a segment after all existing
// ones.
func (l *fileSource) missingLast(meta segment.Meta, pairs []segment.Pair) *segment.SegmentAwayError {
	base := max(meta.Synced.Base, meta.Start)
	if len(pairs) > 0 && pairs[len(pairs)-1].Base >= base {
		return nil
	}
	if len(pairs) == 0 && base == 0 && meta.Synced.Position == 0 {
		return nil // The partition is new, and its first segment is about to be created.
	}
	return l.missingSegment(base)
}

func (l *fileSource) missingSegment(base uint64) *segment.SegmentAwayError {
	return &segment.SegmentAwayError{Path: l.store.Pair(base).Records, Base: base}
}

// orphanAfter returns the error for the first segment after last whose index lists records but whose
// records file is missing, or nil. files is the directory listing. No I/O is needed unless that shows
// such an index.
func (l *fileSource) orphanAfter(last segment.Pair, files []segment.Files) (*segment.SegmentAwayError, error) {
	after, _ := segment.FindBase(files, last.Base+1)
	for _, f := range files[after:] {
		n, err := l.store.OrphanRecords(f, 0)
		if err != nil {
			return nil, err
		}
		if n == 0 {
			continue
		}
		// Look for the records file again. A roll creates it before it writes an index entry, but may have done both
		// after the listing.
		if _, _, err := l.store.StatStored(f.Pair); !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		info, err := l.store.StatIndex(last)
		// If f starts among the offsets of last, its index is only a leftover, and no records are lost.
		if err != nil || f.Base >= last.Base+index.Count(info.Size) {
			return l.missingSegment(f.Base), ignoreMissing(err)
		}
	}
	return nil, nil
}
