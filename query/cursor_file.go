package query

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/record/frame"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// fileCursorPrefix begins the text of a cursor in a plain file. The rest is JSON in base64.
const fileCursorPrefix = "file:"

// fileCursor is the content of a Cursor in a plain file.
type fileCursor struct {
	Log    string            `json:"log"` // the base name of the current file, of a dated log or of a family
	File   rotation.Position `json:"file"`
	Offset uint64            `json:"offset"` // the offset of the next record in the file that File identifies

	// Check is a hash of the record before Offset. It is set only for a file that must be decoded,
	// which cannot be resumed at a byte position and is decoded again up to Offset.
	Check string `json:"check,omitempty"`
}

// file decodes a cursor in a plain file.
func (c Cursor) file() (f fileCursor, err error) {
	data, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(c.text, fileCursorPrefix))
	if err == nil {
		err = human.Unmarshal(data, &f)
	}
	if err == nil && (f.File.Head == "" || f.File.Byte < 0) {
		err = errors.New("it names no file")
	}
	return f, err
}

func (c fileCursor) cursor() (Cursor, error) {
	data, err := json.Marshal(c)
	return Cursor{fileCursorPrefix + base64.RawURLEncoding.EncodeToString(data)}, err
}

// fileProgress is the progress of a cursor in a plain file, and in the older files that log rotation has renamed. It
// also reads the files, on the goroutine of the query, so that it never moves to the next file while records of the
// current one are still to be delivered.
type fileProgress struct {
	growingFile
	tracker *tracker // its mutex guards walker, at and known

	at    lineEnd // the end of the last record that was delivered or skipped
	known Cursor  // caches the encoded cursor; zero if it must be computed from at

	// skip is where delivery begins. Earlier records are read but not delivered, because an earlier query delivered
	// them or they precede Query.Range.
	skip position.Position
	// decoded means that the current file is not plain JSON lines, so its records come from converting it and are not
	// its stored lines.
	decoded bool
}

// lineEnd is the boundary after a record in the file that is being read.
type lineEnd struct {
	byte   int64  // the position of the boundary
	offset uint64 // the offset of the next record
	// record is the record before the boundary. It is set only if the file is not plain JSON lines, and so must be
	// decoded.
	record []byte
}

// rotatedSet describes a source that stands for all files of a rotated or dated log.
type rotatedSet struct {
	named []string // the paths of the files that the user named
	// matches reports whether the user's wildcards select the file with the given name. It is nil if there are none.
	matches func(name string) bool
}

// resumeFile opens the file that the given cursor points into, even if log rotation has renamed that file
// since. For the zero Cursor, it opens the current file.
func (r *run) resumeFile(t *tracker, saved Cursor) (_ progress, err error) {
	p := &fileProgress{growingFile: growingFile{run: r, path: r.source.path}, tracker: t}
	var from fileCursor
	switch {
	case saved.text != "":
		from, err = saved.file()
		p.path = r.source.continuedLog(&from)
	case r.source.rotated != nil:
		from.File, p.skip.Offset, err = r.startInSet()
	default:
		_, p.skip.Offset, err = r.startInFiles(r.source)
	}
	if err != nil {
		return nil, err
	}
	log := filepath.Base(p.path)
	var foreign error
	if saved.text != "" && from.Log != log {
		foreign = fmt.Errorf("%s: %w: it was saved in %q", p.path, position.ErrDiverged, from.Log)
	}
	if foreign != nil && (rotation.Dated(log) == log || rotation.Family(log) == log) {
		return nil, foreign
	}
	p.atEnd = p.endOfFile
	// If the command saves no cursor, it goes on in a truncated file as any follower does.
	restart := r.source.rotated != nil && r.frontEnd.checkpoint == nil
	opts := rotation.Options{Whole: true, Restart: restart, ReadLate: restart, WholeSet: r.source.rotated != nil}
	if err := p.open(r.source.setFS(p.path, from.File.Name), from.File, opts); err != nil {
		return nil, err
	}
	// If the cursor was saved under another log name, accept it only if the very file that it identifies is found
	// among this log's files. Otherwise an unrelated log would be read as if a rotation had created it.
	name := p.walker.File().State().Name
	if foreign != nil && (p.walker.Skipped() || name != p.path && !rotation.Holds(filepath.Base(name), log)) {
		p.close()
		return nil, foreign
	}
	if start := p.walker.Start(); start > 0 && from.Check == "" {
		p.at = lineEnd{byte: start, offset: from.Offset}
	} else if start > 0 || from.File.Byte == 0 && from.Offset > 0 && !p.walker.Skipped() {
		// A file that must be decoded cannot be resumed at a byte position, and some cursors have only an offset.
		// In both cases, read the file from its start and skip the records before the offset.
		p.skip, p.known = position.Position{Offset: from.Offset, Check: from.Check}, saved
	}
	return p, nil
}

// startInFiles returns where a query with the zero Cursor starts in s, which is a plain file or a union of them. member
// is the index of the file. Query.Range or Query.Take determines the start.
func (r *run) startInFiles(s *Source) (member int, offset uint64, err error) {
	q, from := r.Query, r.Range.From
	q.Order = BySource
	if q.Take.kind != takeLast {
		if from.Kind == AtStart {
			return 0, 0, nil
		}
		q = Query{Range: r.Range, Times: r.Times, Take: First(1)}
	}
	files := s.sources()
	last := len(files) - 1
	end, err := files[last].Count(r.ctx, &Query{Notify: func(Event) {}})
	if err != nil {
		return 0, 0, err
	}
	if from.Kind == AtOffset && from.N > end && last == 0 {
		return 0, 0, r.beyondEnd(s.path, from.N, end)
	}
	first, err := r.firstOffsets(s, q)
	if r.Follow && errors.Is(err, reader.ErrNoTime) {
		err = nil // A file without timestamps is no error when it is followed, because later records may have them.
	}
	for member, file := range files {
		if offset, found := first[logKey{member, file.log.ID.Partition}]; found {
			return member, offset, err
		}
	}
	return last, end, err
}

// startInSet returns the file of a rotated set in which a query with the zero Cursor starts, and the offset in that file.
func (r *run) startInSet() (start rotation.Position, offset uint64, err error) {
	s := r.source
	fsys := rotation.Without(s.setFS(s.path, ""), r.frontEnd.omitFile)
	paths, err := rotation.FilesFrom(fsys, s.path, s.rotated.named)
	if err != nil {
		return start, 0, err
	}
	if r.Take.kind != takeLast && r.Range.From.Kind == AtStart {
		start, err = rotation.StartIn(fsys, s.path, paths[0])
		return start, 0, err
	}
	// The files are closed before reading begins, because an open file keeps its disk space after a deletion.
	var opened closers
	defer func() { err = cmp.Or(err, opened.Close()) }()
	var files []*Source
	for _, path := range paths {
		file, err := Open(path, s.opts)
		if err != nil {
			return start, 0, err
		}
		files, opened = append(files, file), append(opened, file.Close)
	}
	member, offset, err := r.startInFiles(Union(files...))
	if err != nil {
		return start, 0, err
	}
	start, err = rotation.StartIn(fsys, s.path, paths[member])
	return start, offset, err
}

// continuedLog returns the path of the log in which a query of s continues from the cursor c. That is not always the path
// of s, because the files that a shell finds for one wildcard change from run to run. If the cursor moves from one file
// to the dated log or the family of that file, continuedLog converts c.
func (s *Source) continuedLog(c *fileCursor) string {
	dir, name := filepath.Split(s.path)
	foreign := func(path string) bool { return !rotation.Holds(filepath.Base(path), c.Log) }
	family := rotation.Family(name)
	related := s.rotated != nil && s.rotated.matches != nil && rotation.Family(c.Log) == family
	switch dated := rotation.Dated(name); {
	case related && c.File.InFamily(c.Log) && s.rotated.matches(c.File.Name):
		c.Log = family
		return dir + family
	case c.Log == family && related:
		c.Log = c.File.Name // The wildcard selects other files than it did, so the cursor is refused under this name.
	case c.Log == name:
	case dated != "" && dated == rotation.Dated(c.Log):
		if c.Log != dated {
			c.Log, c.File = dated, c.File.InDated(c.Log)
		}
		return dir + dated
	case s.rotated != nil && !slices.ContainsFunc(s.rotated.named, foreign):
		return dir + c.Log // The current file is absent, so the wildcard has matched only its rotated files.
	case related && s.rotated.matches(cmp.Or(c.File.Name, c.Log)):
		c.Log = family
		return dir + family
	}
	return s.path
}

// setFS returns the file system in which to look for the files of log. reached names the file in which a cursor stopped.
func (s *Source) setFS(log, reached string) vfs.FS {
	fsys := s.datedFS(log, reached)
	if s.rotated == nil || s.rotated.matches == nil {
		return fsys
	}
	return rotation.Matching(fsys, s.rotated.matches)
}

// datedFS returns the file system with the selected files of log. A wildcard such as app-2026-03-*.log selects only
// a part of a dated log, so the other files are hidden. If a shell has expanded the wildcard, only the files after the named
// ones are hidden, because it may have missed earlier ones that were compressed. The file called reached, in which a cursor
// stopped, stays visible.
func (s *Source) datedFS(log, reached string) vfs.FS {
	if name := filepath.Base(log); rotation.Dated(name) != name {
		return s.files()
	}
	set := cmp.Or(s.rotated, &rotatedSet{named: []string{s.path}})
	matches := set.matches
	if matches == nil {
		matches = rotation.UpTo(log, set.named)
		names, _ := s.files().List(filepath.Dir(log)) // The walker lists the directory again, and reports a failure.
		if !slices.ContainsFunc(names, func(name string) bool { return !matches(name) }) {
			return s.files() // The newest file is named, so a follower goes on to those that appear later.
		}
	}
	return selectedFS{s.files(), func(name string) bool {
		return matches(name) || reached != "" && strings.HasPrefix(name, reached)
	}}
}

// selectedFS lists only some of the files in a directory.
type selectedFS struct {
	vfs.FS
	selects func(name string) bool
}

// Unwrap returns the file system of which f is a view.
func (f selectedFS) Unwrap() vfs.FS { return f.FS }

func (f selectedFS) List(dir string) ([]string, error) {
	names, err := f.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool { return !f.selects(name) }), err
}

// errCaughtUp stops a decoder at the end of the newest file. io.EOF would make it treat an unfinished
// last line as a record.
var errCaughtUp = errors.New("the end of the newest file")

// arrivals yields the blocks after the cursor.
func (p *fileProgress) arrivals(yield func(arrival, error) bool) {
	id := p.run.inputs[0].id
	p.chunks(func(c chunk, err error) bool { return yield(arrival{Record: topic.Record{ID: id}, block: &c}, err) })
}

// copyChunks emits the lines after the cursor unchanged, many in each row.
func (p *fileProgress) copyChunks(emit func(*row) error) error {
	for c, err := range p.chunks {
		if err != nil {
			return err
		}
		p.run.notices.notify(Event{Kind: Scanned, Bytes: int64(len(c.Data))})
		lines := Record{Data: c.Data, ID: topic.ID{Offset: c.First}, Position: c.position}
		if err := emit(&row{Record: lines, count: uint64(c.Count)}); err != nil {
			return err
		}
	}
	return nil
}

// chunks yields the lines after the cursor, from the oldest file to the newest. No chunk is empty.
func (p *fileProgress) chunks(yield func(chunk, error) bool) {
	in := p.run.inputs[0]
	ctx, stop := context.WithCancelCause(p.run.ctx)
	defer stop(nil)
	var err, stopped error
	for err == nil {
		d := in.newDecoder(ctx)
		d.follow, d.trimBlank = true, false
		d.deliver = func(c chunk) {
			if ctx.Err() != nil {
				return
			}
			if stopped = p.deliver(in, c, yield); stopped != nil {
				stop(stopped)
			}
		}
		d.source, err = p.beginFile()
		if err != nil {
			break
		}
		d.next.First, d.next.position = p.at.offset, p.read
		err = cmp.Or(d.decodeFile(&p.growingFile), context.Cause(ctx))
		if errors.Is(err, errCaughtUp) && d.unfinished {
			in.warn(notice.LineUnfinished, fmt.Errorf("%s: %w", in.path, jsonl.ErrUnterminated))
		}
	}
	if stopped != errDone && !errors.Is(err, errCaughtUp) {
		yield(chunk{}, err)
	}
}

// beginFile prepares to decode the file that p.walker has open, and returns a copy of the query's source with the
// format of that file. It detects the format again, because the source's format may have been detected in a different
// file, such as the empty one that log rotation leaves at the path.
func (p *fileProgress) beginFile() (*Source, error) {
	p.tracker.mu.Lock()
	defer p.tracker.mu.Unlock()
	s, file := new(*p.run.source), p.walker.File()
	s.opts = cmp.Or(s.opts, &Options{Framing: Lines})
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	s.format, err = s.formatOf(file, info.Size)
	if err != nil {
		return nil, err
	}
	p.decoded = !s.format.Plain()
	if !p.decoded {
		s.format.Kind = frame.Lines
	}
	if p.left {
		p.at, p.skip = lineEnd{}, position.Position{}
		p.known, p.left = Cursor{}, false
	} else if p.decoded && p.at.offset > 0 {
		// The cursor was saved while the file looked like plain lines, but the file now needs decoding. Decoding cannot
		// start at a byte position, so start over and skip to the cursor's offset.
		p.at, p.skip = lineEnd{}, position.Position{Offset: p.at.offset}
	}
	p.read = p.at.byte
	if !p.run.Follow { // Stop at the current size, or a fast writer could keep the query from ever ending.
		p.limit = info.Size
	}
	return s, nil
}

// deliver yields the part of a chunk that is not to be skipped.
func (p *fileProgress) deliver(in *input, c chunk, yield func(chunk, error) bool) error {
	if c.Large != nil && c.First >= p.skip.Offset {
		return in.skipDamage(*c.Large)
	}
	for c.Count > 0 && c.First < p.skip.Offset {
		rec := c.take()
		p.moveTo(p.after(&Record{Data: rec.Data, ID: topic.ID{Offset: rec.Offset}, Position: rec.Position}))
	}
	if c.Count == 0 {
		return nil
	}
	if err := p.endSkip(); err != nil {
		return err
	}
	in.name = cmp.Or(p.name, in.name)
	p.run.names[0] = in.name
	in.examineOriginals(c)
	if !yield(c, nil) {
		return errDone
	}
	return nil
}

// endSkip stops skipping the records that precede the query's start. It fails if the last skipped record is not the one
// that the cursor was saved after.
func (p *fileProgress) endSkip() error {
	if p.skip.Offset == 0 {
		return nil
	}
	if p.skip.Check != "" && !p.left {
		now := position.State{Next: p.at.offset, Check: position.Check(p.at.record)}
		if err := p.skip.Resume(now).Err(p.path); err != nil {
			return err
		}
	}
	p.tracker.mu.Lock()
	defer p.tracker.mu.Unlock()
	p.skip, p.tracker.moved = position.Position{}, true
	return nil
}

// endOfFile moves to the next file of a rotated log. If there is none and Query.Follow is not set, it ends the query.
func (p *fileProgress) endOfFile() (rotation.Step, error) {
	step, err := p.nextWithCursor()
	if step != rotation.End || err != nil {
		return step, err
	}
	if err := p.endSkip(); err != nil || p.run.Follow {
		return step, err
	}
	return step, errCaughtUp
}

// nextWithCursor moves to the next file if there is one. It first computes and keeps the current
// cursor, which is possible only while the old file is open.
func (p *fileProgress) nextWithCursor() (rotation.Step, error) {
	p.tracker.mu.Lock()
	defer p.tracker.mu.Unlock()
	if _, err := p.cursor(nil); err != nil {
		return 0, err
	}
	step, err := p.next()
	if err == nil && !p.left && p.skip.Offset == 0 {
		// Drop the cached cursor, because a cursor also records which warnings of missed records were sent, and p.next
		// may have sent one.
		p.known = Cursor{}
	}
	p.tracker.moved = true
	return step, err
}

// after returns the boundary that follows a record. The result may refer to the record's data.
func (p *fileProgress) after(rec *Record) lineEnd {
	switch {
	case p.left: // The record was the unterminated last line of the previous file.
		return lineEnd{}
	case p.decoded:
		return lineEnd{p.read, rec.ID.Offset + 1, rec.Data}
	}
	return lineEnd{byte: rec.Position + int64(len(rec.Data)) + 1, offset: rec.ID.Offset + 1}
}

func (p *fileProgress) pass(rec *Record) error {
	p.moveTo(p.after(rec))
	p.known = Cursor{}
	return nil
}

// moveTo sets p.at to a copy of at.
func (p *fileProgress) moveTo(at lineEnd) {
	at.record = append(p.at.record[:0], at.record...)
	p.at = at
}

func (p *fileProgress) cursor(next *Record) (_ Cursor, err error) {
	if next != nil {
		return p.encode(p.after(next))
	}
	if p.known.text == "" && p.skip.Offset == 0 {
		p.known, err = p.encode(p.at)
	}
	return p.known, err
}

// encode returns the cursor for a boundary in the current file.
func (p *fileProgress) encode(at lineEnd) (_ Cursor, err error) {
	c := fileCursor{Log: filepath.Base(p.path), Offset: at.offset}
	c.File, err = p.walker.Position(at.byte)
	if err != nil {
		return Cursor{}, err
	}
	if p.decoded && at.offset > 0 {
		c.Check = position.Check(at.record)
	}
	return c.cursor()
}

func (p *fileProgress) describeStart() string {
	return fmt.Sprintf("offset %d of %s", max(p.at.offset, p.skip.Offset), p.walker.File().State().Name)
}
