package rotation

import (
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/storage/segment"
)

// twoReads continues a short read, as os.File does with a second system call.
type twoReads struct {
	segment.Blob
	between func()
}

func (b twoReads) ReadAt(p []byte, off int64) (int, error) {
	n, err := b.Blob.ReadAt(p, off)
	if err != io.EOF {
		return n, err
	}
	b.between()
	more, err := b.Blob.ReadAt(p[n:], off+int64(n))
	return n + more, err
}

func TestCopyAndTruncateWithinARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &model{t: t, fsys: vfstest.NewMem()}
		m.put("app.log", numbered(0, 3), time.Now())
		c := &client{t: t, fsys: m.fsys, path: "app.log", strict: true}
		c.read(-1)
		time.Sleep(time.Second)
		rotate := sync.OnceFunc(func() {
			m.put("app.log.1", numbered(0, 4), time.Now())
			m.put("app.log", numbered(4, 10), time.Now())
		})
		f := c.w.File()
		f.blob = twoReads{f.blob, rotate}
		_, err := f.Stat()
		require.NoError(t, err)
		rotate()

		c.read(-1)
		require.Equal(t, strings.Fields(string(numbered(0, 10))), c.got)
		require.Empty(t, c.notices)
	})
}

// filledLate is a file that is empty at its first read, and has its text from then on.
type filledLate struct {
	text   string
	filled bool
}

func (f *filledLate) ReadAt(p []byte, off int64) (int, error) {
	if !f.filled {
		f.filled = true
		return 0, io.EOF
	}
	return strings.NewReader(f.text).ReadAt(p, off)
}

func TestHoleThatAppearsDuringRead(t *testing.T) {
	var s Sibling
	file := &filledLate{text: strings.Repeat("\x00", 10) + "{}\n"}
	text, _, err := s.readFrom(file, 0, MaxHeadBytes)
	require.NoError(t, err)
	require.Empty(t, text)

	text, hole, err := s.readFrom(file, 0, MaxHeadBytes)
	require.NoError(t, err)
	require.Equal(t, "{}\n", string(text))
	require.EqualValues(t, 10, hole)
}
