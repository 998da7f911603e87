package browse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/query"
)

// logSet opens and closes the logs of a viewer. It is safe for concurrent use.
type logSet struct {
	ctx     context.Context
	config  *Config
	notices *noticeLog
	changed func() // called when a temporary copy has grown or is complete
	onPanic func() // each goroutine defers it, so that the terminal is restored after a panic

	decoders chan struct{} // a semaphore that limits how many files are decoded at once, to bound memory
	spooled  atomic.Int64  // the total size of the temporary copies, in bytes

	countedBytes, countedSize atomic.Int64 // the progress and size of the file whose lines are being counted

	mu   sync.Mutex
	open map[*member]bool
}

// member is one open log of the viewer. A stream, such as a pipe or a compressed file, is read through a
// temporary copy.
type member struct {
	path    string
	source  *query.Source  // the log or its temporary copy, which both allow random access
	closers []func() error // called in reverse order to close the member

	// The remaining fields describe the temporary copy, and apply only if copied is set.
	copied  bool
	piped   bool              // the copy reads a pipe
	endless bool              // the copy reads a pipe or follows a file, so it may never be complete
	frozen  bool              // the file can grow, but the copy does not follow it
	stamp   vfs.Stamp         // the state of the file before it was copied, to detect later changes
	stop    func(cause error) // ends the copy early
	// outcome is nil while the copy is being made. It then points to the error that ended the copying, which is nil on
	// success.
	outcome atomic.Pointer[error]
}

func newLogSet(ctx context.Context, c *Config, notices *noticeLog, changed, onPanic func()) *logSet {
	return &logSet{ctx: ctx, config: c, notices: notices, changed: changed, onPanic: onPanic, decoders: make(chan struct{}, 2), open: map[*member]bool{}}
}

// openAll returns a snapshot that has only its members.
func (l *logSet) openAll() (*snapshot, error) {
	s := &snapshot{}
	for _, path := range l.config.Logs {
		opened, err := l.openMember(path, l.config.Follow)
		if err != nil {
			return nil, err
		}
		s.members = append(s.members, opened)
	}
	return s, nil
}

func (l *logSet) openMember(path string, follow bool) (*member, error) {
	source, closeSource, err := l.config.Open(path, func(position, size int64) {
		l.countedBytes.Store(position)
		l.countedSize.Store(size)
	})
	if err != nil {
		return nil, err
	}
	m := &member{path: path, closers: []func() error{closeSource}}
	l.mu.Lock()
	l.open[m] = true
	l.mu.Unlock()
	if source.Streamed() {
		err = l.spool(m, source, follow)
	} else {
		m.source, err = private.Of(source).Pin()
		if err == nil {
			m.closers = append(m.closers, m.source.Close)
		}
	}
	if err != nil {
		return nil, errors.Join(err, l.close(m))
	}
	return m, nil
}

// spool starts to copy a stream to a temporary file.
func (l *logSet) spool(m *member, stream *query.Source, follow bool) error {
	file, err := private.Of(stream).NewSpool()
	if err != nil {
		return err
	}
	m.source, m.copied = file.Source(), true
	m.frozen = file.Grows() && !follow
	ctx, cancel := context.WithCancelCause(l.ctx)
	m.piped = file.Piped()
	m.endless = m.piped || file.Grows() && follow
	m.stop = cancel
	var copying sync.WaitGroup
	var size int64
	m.closers = append(m.closers, func() error {
		cancel(nil)
		copying.Wait()
		l.spooled.Add(-size)
		return file.Close()
	})
	if !m.endless {
		m.stamp, err = vfs.StampFile(vfs.OS, m.path)
		if err != nil {
			return err
		}
	}
	wrote := func(bytes int) error {
		l.changed()
		size += int64(bytes)
		if l.spooled.Add(int64(bytes)) < l.config.SpoolLimit {
			return nil
		}
		return fmt.Errorf("the temporary copy has reached --spool-limit %s; raise it to read more", human.Size(l.config.SpoolLimit))
	}
	copying.Go(func() {
		defer l.onPanic()
		if !m.endless {
			select {
			case l.decoders <- struct{}{}:
				defer func() { <-l.decoders }()
			case <-ctx.Done(): // Fill returns the cause
			}
		}
		err := file.Fill(ctx, follow, func(e query.Event) { l.notices.event(e, true) }, wrote)
		if err != nil && !errors.Is(err, context.Canceled) {
			l.notices.add(fmt.Sprintf("stopped reading %s, so later records are missing: %v", logName(m.path), err))
		}
		m.outcome.Store(&err)
		l.changed()
	})
	return nil
}

// countProgress returns how many bytes of a file are counted, or zeros if no count is running.
func (l *logSet) countProgress() (done, total int64) {
	done, total = l.countedBytes.Load(), l.countedSize.Load()
	if done == total {
		return 0, 0
	}
	return done, total
}

func logName(path string) string {
	if path == "-" {
		return "stdin"
	}
	return path
}

func (l *logSet) close(m *member) (err error) {
	l.mu.Lock()
	delete(l.open, m)
	l.mu.Unlock()
	for _, closer := range slices.Backward(m.closers) {
		err = errors.Join(err, closer())
	}
	return err
}

// closeReplaced closes the members of old that next does not have.
func (l *logSet) closeReplaced(old, next *snapshot) {
	for _, m := range old.members {
		if slices.Contains(next.members, m) {
			continue
		}
		if err := l.close(m); err != nil {
			l.notices.add(err.Error())
		}
	}
}

// closeAll must follow every other call.
func (l *logSet) closeAll() (err error) {
	for m := range l.open {
		err = errors.Join(err, l.close(m))
	}
	return err
}
