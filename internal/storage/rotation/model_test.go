package rotation

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/base/vfs/vfstest"
)

var histories = flag.Uint64("histories", 200, "the number of histories of TestModel")

// client reads a log with a Walker. Between stop and the next read, it has only a stored position.
type client struct {
	t       *testing.T
	fsys    vfs.FS
	path    string
	strict  bool // without Options.Restart
	w       *Walker
	at      int64
	saved   Position
	got     []string // the first word of each line that is no header
	notices []string
}

func (c *client) resume() (err error) {
	c.w, err = Resume(c.fsys, c.path, c.saved, Options{Restart: !c.strict, Notify: func(n *notice.Notice) { c.notices = append(c.notices, n.Error()) }})
	if err == nil {
		c.at = c.w.Start()
	}
	return err
}

// read reads n lines, or all that are available if n is negative.
func (c *client) read(n int) {
	if c.w == nil {
		err := c.resume()
		if errors.Is(err, fs.ErrNotExist) {
			return
		}
		require.NoError(c.t, err)
	}
	for buf := make([]byte, 2048); n != 0; {
		size, err := c.w.File().ReadAt(buf, c.at)
		if err != io.EOF {
			require.NoError(c.t, err)
		}
		if line := string(firstLine(buf[:size])); line != "" {
			c.at += int64(len(line))
			if line[0] != '#' {
				c.got = append(c.got, strings.TrimSpace(strings.Split(line, " ")[0]))
			}
			n--
			continue
		}
		step, err := c.w.Next(c.at)
		require.NoError(c.t, err)
		switch step {
		case Moved:
			c.at = c.w.Start()
		case End:
			return
		}
	}
}

func (c *client) stop() {
	if c.w == nil {
		return
	}
	p, err := c.w.Position(c.at)
	require.NoError(c.t, errors.Join(err, c.w.Close()))
	stored, err := json.Marshal(p)
	c.w, c.saved = nil, Position{}
	require.NoError(c.t, errors.Join(err, json.Unmarshal(stored, &c.saved)))
}

// setup is the configuration of logrotate and of the program. A history is harmless unless it has a harm.
type setup struct {
	copytruncate, compress, delaycompress, dateext bool

	header, padding int  // the sizes of the first line of each file, and of the others
	banner          bool // two more lines follow the first
	holes           bool // the program does not write in append mode
	backups         bool // a person copies the log
	harm            string
}

// model is a program that writes app.log, and logrotate, which can pause between its steps.
type model struct {
	setup
	t            *testing.T
	fsys         vfs.FS
	out          vfs.File
	end          int64
	texts        map[string][]byte // the content of each archive, by its compressed bytes
	steps        []func()          // the rest of the rotation
	count        int               // of rotations
	window       bool              // the log was copied, and is not yet truncated
	lines        int
	rotatedLines int      // those before the current file
	written      []string // without the lines of a window, which logrotate loses
	doomed       []string
}

func (m *model) must(err error) { require.NoError(m.t, err) }

func (m *model) exists(name string) bool {
	_, err := m.fsys.Stat(name)
	return err == nil
}

func (m *model) get(name string) ([]byte, time.Time) {
	info, err := m.fsys.Stat(name)
	m.must(err)
	data, err := vfs.ReadFile(m.fsys, name, 1<<30)
	m.must(err)
	return data, info.ModTime
}

// put creates a file, or replaces its content in place.
func (m *model) put(name string, data []byte, modified time.Time) {
	f, err := m.fsys.Open(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	m.must(err)
	_, err = f.WriteAt(data, 0)
	m.must(errors.Join(err, f.SyncModTime(modified), f.Close()))
}

func (m *model) print(line string) {
	n, err := m.out.WriteAt([]byte(line+"\n"), m.end)
	m.must(err)
	m.end += int64(n)
}

func (m *model) write() {
	id := fmt.Sprint("r", m.lines)
	m.lines++
	m.print(id + strings.Repeat(" ", m.padding) + " " + id)
	if m.window {
		m.doomed = append(m.doomed, id)
	} else {
		m.written = append(m.written, id)
	}
}

func (m *model) reopen() {
	out, err := m.fsys.Open("app.log", os.O_WRONLY|os.O_CREATE, 0o600)
	m.must(err)
	m.out, m.end = out, 0
	m.begin()
}

func (m *model) begin() {
	m.rotatedLines = m.lines
	if m.header > 0 {
		m.print(strings.Repeat("#", m.header))
		if m.banner {
			m.print("#version\n#fields")
		}
	}
}

// name returns the name of the nth newest rotated file.
func (m *model) name(n int) string {
	if m.dateext {
		return fmt.Sprint("app.log-2026030", 1100+m.count-n)
	}
	return fmt.Sprint("app.log.", n)
}

var packer, _ = gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid

func gzipped(t *testing.T, text []byte) []byte {
	var b bytes.Buffer
	packer.Reset(&b)
	_, err := packer.Write(text)
	require.NoError(t, errors.Join(err, packer.Close()))
	return b.Bytes()
}

func (m *model) then(step func()) { m.steps = append(m.steps, step) }

func (m *model) planCompression(name string) {
	for _, part := range []int{2, 1} {
		m.then(func() {
			text, modified := m.get(name)
			data := gzipped(m.t, text)
			m.texts[string(data)] = text
			m.put(name+".gz", data[:len(data)/part], modified)
		})
	}
	m.then(func() { m.must(m.fsys.Remove(name)) })
}

func (m *model) planRotation() {
	ext := ""
	if m.compress {
		ext = ".gz"
	}
	if m.delaycompress && m.exists(m.name(1)) {
		m.planCompression(m.name(1))
	}
	m.count++
	newest := m.name(1)
	renumber := func() {
		for n := m.count; n > 0 && !m.dateext; n-- {
			if m.exists(m.name(n) + ext) {
				m.must(m.fsys.Rename(m.name(n)+ext, m.name(n+1)+ext))
			}
		}
	}
	if m.harm == "pause after renumbering" { // the gap looks like a deleted file
		m.then(renumber)
		renumber = func() {}
	}
	if m.copytruncate {
		m.then(func() {
			renumber()
			text, _ := m.get("app.log")
			if len(text) > 0 || m.count > 1 { // the first rotated file would seem to be a finished, empty one
				m.put(newest, text[:len(text)/2], time.Now())
			}
		})
		m.then(func() {
			text, _ := m.get("app.log")
			m.put(newest, text, time.Now())
			m.window = true
		})
		m.then(func() {
			m.must(m.out.Truncate(0))
			m.window = false
			if !m.holes {
				m.end = 0
			}
			m.begin()
		})
	} else {
		m.then(func() {
			renumber()
			m.must(m.fsys.Rename("app.log", newest))
		})
		m.then(func() { m.put("app.log", nil, time.Now()) })
		m.then(m.reopen)
	}
	if m.compress && !m.delaycompress {
		m.planCompression(newest)
	}
	if oldest := m.name(3) + ext; m.harm == "expiry" && m.count >= 3 {
		m.then(func() { m.must(m.fsys.Remove(oldest)) })
	}
}

// advance performs up to n steps of one rotation.
func (m *model) advance(n int) {
	if len(m.steps) == 0 {
		m.planRotation()
	}
	for ; n > 0 && len(m.steps) > 0; n-- {
		time.Sleep(time.Millisecond)
		m.steps[0]()
		m.steps = m.steps[1:]
	}
}

// stored is like name, with the extension that the file has.
func (m *model) stored(n int) string {
	if m.exists(m.name(n)) {
		return m.name(n)
	}
	return m.name(n) + ".gz"
}

// rewrite gives a file a new inode and time.
func (m *model) rewrite(name string) {
	time.Sleep(time.Millisecond)
	data, _ := m.get(name)
	m.must(vfs.ReplaceFile(m.fsys, name, data, 0o600))
}

// meddle does what a person might do between two rotations.
func (m *model) meddle(stopped bool) {
	switch archive := m.name(2) + ".gz"; {
	case len(m.steps) > 0:
	case m.harm == "gunzip" && m.exists(archive) && !m.exists(m.name(2)):
		data, modified := m.get(archive)
		m.put(m.name(2), m.texts[string(data)], modified)
		m.must(m.fsys.Remove(archive))
	case m.harm == "touch" && m.count > 1 && m.exists(m.stored(2)):
		m.rewrite(m.stored(2))
	case m.harm == "copy of the directory" && stopped:
		names, err := m.fsys.List(".")
		m.must(err)
		for _, name := range slices.Sorted(slices.Values(names)) {
			m.rewrite(name)
		}
		m.out, err = m.fsys.Open("app.log", os.O_WRONLY, 0)
		m.must(err)
	case m.harm == "backup of an archive" && m.exists(m.name(1)) && !m.exists("app.log_20260301"):
		text, _ := m.get(m.name(1))
		m.put("app.log_20260301", text, time.Now())
	case m.backups && m.count > 0 && m.lines > m.rotatedLines: // an earlier one looks like the survivor of an expiry
		text, _ := m.get("app.log")
		m.put(fmt.Sprint("app.log.2026-03-", 10+m.lines), text, time.Now())
		m.backups = !m.dateext // of two series of dates, either could be the rotated files
	}
}

// mishaps are the harms that destroy evidence, but no line.
var mishaps = []string{"touch", "copy of the directory", "backup of an archive"}

func randomSetup(rng *rand.Rand) setup {
	coin := func() bool { return rng.IntN(2) == 0 }
	s := setup{copytruncate: coin(), compress: coin(), dateext: coin(), holes: coin(), backups: coin()}
	s.delaycompress = s.compress && coin()
	s.header, s.padding = []int{0, 0, 10, 1500}[rng.IntN(4)], 400*rng.IntN(2)
	if coin() {
		s.harm = []string{"expiry", "gunzip", "pause after renumbering", "writes in the window"}[rng.IntN(4)]
	} else if coin() {
		s.harm, s.backups = mishaps[rng.IntN(len(mishaps))], false
	}
	s.banner = coin()
	return s
}

// Each line arrives once and in order, or a notice says that some may not have. A harmless history gives no notice.
func TestModel(t *testing.T) {
	for seed := range *histories {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runHistory(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func runHistory(t *testing.T, rng *rand.Rand) {
	const whole = 100
	m := &model{setup: randomSetup(rng), t: t, fsys: vfstest.NewMem(), texts: map[string][]byte{}}
	m.reopen()
	if m.harm == "expiry" || rng.IntN(2) == 0 { // without an older file, the expiry of an empty one leaves no trace
		m.write()
		m.advance(whole)
		m.written = nil
	}
	c := &client{t: t, fsys: m.fsys, path: "app.log"}
	c.read(0)
	var trace []string
	actions := []string{"write", "write", "write", "write", "step", "step", "rotate", "meddle", "read", "drain", "stop"}
	for range 40 {
		// A live reader assumes that no file comes and goes within maxUnwatched.
		time.Sleep(maxUnwatched + time.Millisecond)
		action := actions[rng.IntN(len(actions))]
		switch action {
		case "write":
			if !m.window || m.harm == "writes in the window" {
				m.write()
			}
		case "step":
			m.advance(1)
		case "rotate":
			m.advance(whole)
		case "meddle":
			m.meddle(c.w == nil)
		case "read":
			c.read(1)
		case "drain":
			c.read(-1)
		case "stop":
			c.stop()
		}
		names, err := m.fsys.List(".")
		m.must(err)
		trace = append(trace, fmt.Sprint(action, ": written ", m.lines, ", read ", len(c.got), ", notices ", len(c.notices), " ", names))
	}
	m.advance(whole)
	time.Sleep(maxUnwatched + time.Millisecond)
	m.write()
	c.read(-1)
	c.stop()

	got := slices.DeleteFunc(slices.Clone(c.got), func(id string) bool { return slices.Contains(m.doomed, id) })
	want := m.written
	if len(c.notices) > 0 && (m.harm == "expiry" || m.harm == "gunzip") {
		want = slices.DeleteFunc(slices.Clone(want), func(id string) bool { return !slices.Contains(got, id) })
	}
	if len(c.notices) > 0 && slices.Contains(mishaps, m.harm) {
		return
	}
	if m.banner { // until a third file has it, a header of several lines looks like a restored copy
		c.notices = slices.DeleteFunc(c.notices, func(text string) bool { return strings.Contains(text, "restored from a copy") })
	}
	if !slices.Equal(want, got) || m.harm == "" && len(c.notices) > 0 {
		t.Fatalf("%+v\nnotices %q\nwant %v\ngot  %v\n%s", m.setup, c.notices, want, got, strings.Join(trace, "\n"))
	}
}
