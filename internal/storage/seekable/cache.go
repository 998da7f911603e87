package seekable

import (
	"runtime"
	"slices"
	"sync"

	format "github.com/SaveTheRbtz/zstd-seekable-format-go/pkg"
)

const (
	// The cache holds up to baseFrames frames plus framesPerProc for each processor, which is enough for a
	// parallel scan.
	baseFrames    = 24
	framesPerProc = 4
	maxCacheBytes = 64 << 20

	// maxAhead limits the frames that were decoded in advance and are not read yet. Without a limit, a reader of many
	// partitions would decode so many that the cache evicted them before their use.
	maxAhead = 8
)

// cache is shared by all readers, so its size does not depend on the number of open files.
var cache frameCache

// frameCache holds the most recently used frames.
type frameCache struct {
	mu     sync.Mutex // never held during I/O or decoding
	frames []*frame   // least recently used first
	bytes  int64
	unread int
}

// frame is the cache's entry for one zstd frame. It is decoded when it is first loaded.
type frame struct {
	reader *Reader
	entry  format.FrameOffsetEntry

	once sync.Once
	*buffers
	err error

	// cache.mu guards refs and unread.
	refs   int // one for the cache and one for each user
	unread bool
}

type buffers struct{ stored, content []byte }

var idleBuffers = sync.Pool{New: func() any { return new(buffers) }}

// load decodes the frame, or waits for the goroutine that does.
func (f *frame) load() error {
	f.once.Do(func() { f.err = f.reader.decode(f.entry, f.buffers) })
	return f.err
}

// acquire returns a frame that the caller must load and release, or nil if r is closed.
func (c *frameCache) acquire(r *Reader, e format.FrameOffsetEntry) *frame {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.closed {
		return nil
	}
	i := c.find(r, e.ID)
	if i < 0 {
		return c.add(r, e)
	}
	f := c.frames[i]
	f.refs++
	c.clearUnread(f)
	c.frames = append(slices.Delete(c.frames, i, i+1), f)
	return f
}

// loadAhead starts to decode a frame in the background. It does nothing if the frame is cached, if too many
// frames are waiting to be read, or if there is only one processor.
func (c *frameCache) loadAhead(r *Reader, e format.FrameOffsetEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.closed || c.unread == maxAhead || c.find(r, e.ID) >= 0 || runtime.GOMAXPROCS(0) == 1 {
		return
	}
	f := c.add(r, e)
	f.unread = true
	c.unread++
	r.ahead.Go(func() {
		_ = f.load() // The read that needs the frame tries again and reports the error.
		c.release(f)
	})
}

// release ends the use of a loaded frame. A frame that failed to load is evicted, because the error may be temporary.
func (c *frameCache) release(f *frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f.err != nil {
		if i := slices.Index(c.frames, f); i >= 0 {
			c.evict(i)
		}
	}
	f.unref()
}

func (c *frameCache) close(r *Reader) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r.closed = true
	for i, f := range slices.Backward(c.frames) {
		if f.reader == r {
			c.evict(i)
		}
	}
}

// EmptyCache drops the decoded frames of all readers, so that a benchmark's next reads use the files.
func EmptyCache() {
	cache.mu.Lock()
	defer cache.mu.Unlock()
	for len(cache.frames) > 0 {
		cache.evict(0)
	}
}

// find returns the index in c.frames of frame id of r, or -1. The caller holds c.mu.
func (c *frameCache) find(r *Reader, id int64) int {
	return slices.IndexFunc(c.frames, func(f *frame) bool { return f.reader == r && f.entry.ID == id })
}

// add makes room for a new frame and returns it, with one reference for the caller. The caller holds c.mu.
func (c *frameCache) add(r *Reader, e format.FrameOffsetEntry) *frame {
	c.bytes += int64(e.DecompressedSize) + int64(e.CompressedSize)
	for limit := baseFrames + framesPerProc*runtime.GOMAXPROCS(0); len(c.frames) >= limit || len(c.frames) > 0 && c.bytes > maxCacheBytes; {
		c.evict(0)
	}
	f := &frame{reader: r, entry: e, buffers: idleBuffers.Get().(*buffers), refs: 2}
	c.frames = append(c.frames, f)
	return f
}

// evict removes c.frames[i] from the cache. The caller holds c.mu.
func (c *frameCache) evict(i int) {
	f := c.frames[i]
	c.frames = slices.Delete(c.frames, i, i+1)
	c.bytes -= int64(f.entry.DecompressedSize) + int64(f.entry.CompressedSize)
	c.clearUnread(f)
	f.unref()
}

// clearUnread stops counting f among the frames that were decoded ahead. The caller holds c.mu.
func (c *frameCache) clearUnread(f *frame) {
	if f.unread {
		f.unread = false
		c.unread--
	}
}

// unref drops a reference to f, and recycles its buffers after the last one. The caller holds cache.mu.
func (f *frame) unref() {
	f.refs--
	if f.refs == 0 && max(cap(f.stored), cap(f.content)) <= 2*FrameBytes {
		idleBuffers.Put(f.buffers)
	}
}
