package reader

import (
	"container/list"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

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

func (l *fileSource) isSmall() (bool, error) {
	left := l.smallBytes
	for _, s := range l.layout.Load().slots {
		info, err := l.store.Stat(s.Pair)
		left -= info.Size
		if left < 0 || ignoreMissing(err) != nil {
			return false, err
		}
	}
	return true, nil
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

// acquire returns the open segment of s, and opens it if necessary. The caller releases it.
func (l *fileSource) acquire(s *slot) (*openSegment, error) {
	if l.ended.Load() {
		return nil, ErrClosed
	}
	if l.pin != nil {
		l.pin.seg.refs.Add(1)
		return l.pin.seg, nil
	}
	if seg := s.retain(); seg != nil {
		return seg, nil
	}
	s.opening.Lock()
	defer s.opening.Unlock()
	if seg := s.retain(); seg != nil {
		return seg, nil
	}
	seg, err := l.openSlot(s)
	if vfs.Exhausted(err) {
		openFiles.evictIdle()
		seg, err = l.openSlot(s)
	}
	if err != nil {
		return nil, err
	}
	return seg, openFiles.add(l.fileSet, seg)
}

// acquireFresh returns the open segment of s, and reopens it if its files were replaced or rewritten.
// The caller releases it.
func (l *fileSource) acquireFresh(s *slot) (*openSegment, error) {
	return l.acquireFreshFor(s, UnknownOffset)
}

// acquireFreshFor is acquireFresh for a read of only the record at offset, or for any read if that is UnknownOffset.
func (l *fileSource) acquireFreshFor(s *slot, offset uint64) (*openSegment, error) {
	seg, err := l.acquire(s)
	if err != nil || l.pin != nil {
		return seg, err
	}
	var fresh bool
	if !l.foreign {
		fresh, err = l.store.Fresh(seg.Handle)
	} else if fresh, err = l.plainFresh(seg, offset); errors.Is(err, vfs.ErrGone) {
		err = nil // The file was rewritten, and is reopened below.
	}
	if err == nil && !fresh {
		err = l.replace(seg)
	}
	if err == nil && (fresh || s.seg.Load() == seg) {
		return seg, nil
	}
	seg.release()
	if err != nil {
		return nil, err
	}
	return l.acquire(s)
}

// replace opens the files that are now at the paths of seg, and makes later reads of that segment use them. If the
// records file is missing, as it is while an editor saves it, seg stays in use.
func (l *fileSource) replace(seg *openSegment) error {
	s := seg.slot
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.seg.Load() != seg {
		return nil // Another goroutine has replaced it already.
	}
	now, err := l.openSlot(s)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if now.RecInfo.Same(seg.RecInfo) && now.Idx != nil && seg.Idx != nil && now.IdxInfo.Same(seg.IdxInfo) {
		l.logger.Info("file was truncated or rewritten; reopening it", "path", s.Records)
	} else if !now.IsCompressed && !seg.IsCompressed {
		l.logger.Info("files were replaced; reading the new ones", "path", s.Records)
	}
	if err := openFiles.add(l.fileSet, now); err != nil {
		return err
	}
	now.release()
	return nil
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
