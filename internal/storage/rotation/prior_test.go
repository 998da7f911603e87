package rotation

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

// perform changes files whose lines are single characters. NAME=LINES replaces a file, NAME:LINES
// rewrites it in place, and NAME>NAME renames it.
func (m *model) perform(script string) {
	lines := func(chars string) (text []byte) {
		for _, c := range []byte(chars) {
			text = append(text, c, '\n')
		}
		return text
	}
	for step := range strings.FieldsSeq(script) {
		time.Sleep(time.Second)
		i := strings.IndexAny(step, "=:>")
		switch name, arg := step[:i], step[i+1:]; step[i] {
		case '=':
			m.must(vfs.ReplaceFile(m.fsys, name, lines(arg), 0o600))
		case ':':
			m.put(name, lines(arg), time.Now())
		case '>':
			m.must(m.fsys.Rename(name, arg))
		}
	}
}

// A reader has finished the log f, and is stopped while the directory changes.
func TestChangedDirectory(t *testing.T) {
	const replaced = "ErrReplaced"
	for _, c := range []struct{ name, before, change, want, notice string }{
		{"header, copied and replaced", "f=GHa", "f.1=GHab f=GHc", "bGHc", ""},
		{"header, dated copy", "f=GHa", "f.20260301=GHab f=GHc", "bGHc", "its copy f.20260301"},
		{"only a header was read", "f=GH", "f.1=GHab f:GHc", "abGHc", ""},
		{"only a header follows", "f.1=GHa f=GHb", "f.1>f.2 f>f.1 f=GH", "GH", ""},
		{"dated file with only a header", "f=GHa", "f>f.20260301 f.20260302=GH f.20260303=GHb f=GHc", "GHbGHc", ""},
		{"backup of an archive", "f.1=ab f=", "f.20260301=ab f:c", "c", ""},
		{"edited archive", "f.2=a f.1=b f=", "f.1=B f:c", "c", ""},
		{"touched archives", "f.2=a f.1=b f=", "f.1=b f.2=a f:c", "c", ""},
		{"backup, edit, rotation", "f=a", "f.20260301=abc f=abCd f>f.1 f=e", "bCde", ""},
		{"copied directory", "f=a", "f=e f.1=d f.2=c f.3=ab", "bcde", ""},
		{"touched predecessor", "f.1=a f=b", "f>f.1 f=c f.2=a", "c", ""},
		{"edited predecessor", "f.1=a f=b", "f>f.1 f=c f.2=A", "c", "f.2 was not read"},
		{"upward", "f.1=a f=b", "f>f.2 f.3=c f=d", "cd", ""},
		{"second line edited", "f=a", "f.20260301=abc f=aBc", "Bc", "f.20260301 was not read"},
		{"renamed by an editor", "f=abc", "f>f.20260301 f=aBc", "aBc", "records are repeated"},
		{"only a backup remains", "f=a", "f.20260301=a f=c", "c", "its copy f.20260301"},
		{"set aside and restored", "f=abc", "f>f.1 f=ab", "ab", "restored"},
		{"unknown name and restored", "f=abc", "f>f.broken f=ab", "ab", "restored"},
		{"restored and continued", "f.1=z f=abc", "f.1>f.2 f>f.1 f=abd", "abd", "restored"},
		{"restored directory", "f.1=a f=bcd", "f=bc f.1=a", replaced, ""},
		{"restored to before a rotation", "f.2=a f.1=b f=c", "f.1>gone f.2>gone f=b f.1=a", replaced, ""},
		{"equal files, changed after an empty one", "f=z", "f>f.20260301 f.20260302=a f.20260304= f= f.20260303=a", "aa", ""},
		{"identical lines", "f=aa", "f.1=aaa f:aaaa", "aa", "f.1 was not read"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &model{t: t, fsys: vfstest.NewMem()}
				m.perform(c.before)
				r := &client{t: t, fsys: m.fsys, path: "f", strict: true}
				r.read(-1)
				r.stop()
				r.got = nil
				m.perform(c.change)
				if errors.Is(r.resume(), ErrReplaced) {
					require.Equal(t, c.want, replaced)
					return
				}
				for range 10 { // each position must lead on
					r.read(1)
					r.stop()
				}
				require.Equal(t, c.want, strings.Join(r.got, ""))
				require.Len(t, r.notices, min(1, len(c.notice)))
				require.Contains(t, strings.Join(r.notices, ""), c.notice)
			})
		})
	}
}
