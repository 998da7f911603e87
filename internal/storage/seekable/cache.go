package seekable

import (
	"runtime"
	"slices"
	"sync"

	format "github.com/SaveTheRbtz/zstd-seekable-format-go/pkg"
)

const (
	// The cache has room for the frames that a parallel scan has in progress.
	baseFrames    = 24
	framesPerProc = 4
	maxCacheBytes = 64 << 20

	// maxAhead limits the frames that were decoded ahead and not read yet. Without it, a
	// merge of many partitions would evict such frames before their use.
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

// frame is a frame that is decoded, or about to be.
type frame struct {
	reader *Reader
	entry  format.FrameOffsetEntry

	once sync.Once
	*buffers
	err error

	// These are guarded by cache.mu.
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
	c.markRead(f)
	c.frames = append(slices.Delete(c.frames, i, i+1), f)
	return f
}

// loadAhead decodes a frame in the background if that is useful.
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
		_ = f.load() // the read that needs the frame tries again and reports the error
		c.release(f)
	})
}

// release ends the use of a loaded frame. An error is not cached, because it may be temporary.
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

// The functions below require cache.mu.

func (c *frameCache) find(r *Reader, id int64) int {
	return slices.IndexFunc(c.frames, func(f *frame) bool { return f.reader == r && f.entry.ID == id })
}

func (c *frameCache) add(r *Reader, e format.FrameOffsetEntry) *frame {
	c.bytes += int64(e.DecompressedSize) + int64(e.CompressedSize)
	for limit := baseFrames + framesPerProc*runtime.GOMAXPROCS(0); len(c.frames) >= limit || len(c.frames) > 0 && c.bytes > maxCacheBytes; {
		c.evict(0)
	}
	f := &frame{reader: r, entry: e, buffers: idleBuffers.Get().(*buffers), refs: 2}
	c.frames = append(c.frames, f)
	return f
}

func (c *frameCache) evict(i int) {
	f := c.frames[i]
	c.frames = slices.Delete(c.frames, i, i+1)
	c.bytes -= int64(f.entry.DecompressedSize) + int64(f.entry.CompressedSize)
	c.markRead(f)
	f.unref()
}

func (c *frameCache) markRead(f *frame) {
	if f.unread {
		f.unread = false
		c.unread--
	}
}

func (f *frame) unref() {
	f.refs--
	if f.refs == 0 && max(cap(f.stored), cap(f.content)) <= 2*FrameBytes {
		idleBuffers.Put(f.buffers)
	}
}
