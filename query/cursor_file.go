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
	"example.com/jlq/topic"
)

// fileCursorPrefix begins the text of a cursor in a plain file. The rest is JSON in base64.
const fileCursorPrefix = "file:"

// fileCursor is the content of a Cursor in a plain file.
type fileCursor struct {
	Log    string            `json:"log"` // the base name of the current file or of a dated log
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
	// tracker has the mutex that guards walker, at and known. It is nil in a file of a set, because the set holds that
	// mutex while it reads, and notes its moves itself.
	tracker *tracker
	in      *input // the input to which the records belong

	at    lineEnd // the end of the last record that was delivered or skipped
	known Cursor  // caches the encoded cursor; zero if it must be computed from at

	// skip is where delivery begins. Earlier records are read but not delivered, because an earlier query delivered
	// them or they precede Query.Range.
	skip position.Position
	// decoded means that the current file is not plain JSON lines, so its records come from converting it and are not
	// its stored lines.
	decoded    bool
	compressed bool // the content of the file is compressed, although its name does not say so
	splits     bool // the format of the file divides a long message into several lines
}

// lineEnd is the boundary after a record in the file that is being read.
type lineEnd struct {
	byte   int64  // the position of the boundary
	offset uint64 // the offset of the next record
	// record is the record before the boundary. It is set only if the file is not plain JSON lines, and so must be
	// decoded.
	record []byte
}

// resumeFile opens the file that the given cursor points into, even if log rotation has renamed that file
// since. For the zero Cursor, it opens the current file.
func (r *run) resumeFile(t *tracker, saved Cursor) (_ progress, err error) {
	p := &fileProgress{growingFile: growingFile{run: r, path: r.source.path}, tracker: t}
	var from fileCursor
	if saved.text != "" {
		from, err = saved.file()
		p.path = r.source.continuedLog(&from)
	} else {
		p.skip.Offset, err = r.startInFile(r.source)
	}
	if err != nil {
		return nil, err
	}
	log := filepath.Base(p.path)
	var foreign error
	if saved.text != "" && from.Log != log {
		foreign = fmt.Errorf("%s: %w: it was saved in %q", p.path, position.ErrDiverged, from.Log)
	}
	if foreign != nil && rotation.Dated(log) == log {
		return nil, foreign
	}
	p.atEnd, t.arrivals = p.endOfFile, p.arrivals
	if err := p.open(r.source.datedFS(p.path, from.File.Name), from.File, rotation.Options{Whole: true}); err != nil {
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

// startInFile returns the offset at which a query with the zero Cursor starts in s, a plain file. Query.Range or
// Query.Take determines the start.
func (r *run) startInFile(s *Source) (offset uint64, err error) {
	q, from := r.Query, r.Range.From
	if q.Take.kind != takeLast {
		if from.Kind == AtStart {
			return 0, nil
		}
		q = Query{Range: r.Range, Times: r.Times, Take: First(1)}
	}
	end, err := s.Count(r.ctx, &Query{Notify: func(Event) {}, frontEnd: frontEndOptions{countsBlank: true}})
	if err != nil {
		return 0, err
	}
	if from.Kind == AtOffset && from.N > end {
		return 0, r.beyondEnd(s.path, from.N, end)
	}
	first, err := r.firstOffsets(s, q)
	if offset, found := first[logKey{0, s.log.ID.Partition}]; found {
		return offset, err
	}
	return end, err
}

// continuedLog returns the path of the log in which a query of s continues from the cursor c. If the names of both files
// differ only in a date, that is their dated log, and continuedLog converts c.
func (s *Source) continuedLog(c *fileCursor) string {
	dir, name := filepath.Split(s.path)
	dated := rotation.Dated(name)
	if c.Log == name || dated == "" || dated != rotation.Dated(c.Log) {
		return s.path
	}
	if c.Log != dated {
		c.Log, c.File = dated, c.File.InDated(c.Log)
	}
	return dir + dated
}

// datedFS returns the file system in which to look for the files of log. Of a dated log, it hides the files after the one
// that s names. The file called reached, in which a cursor stopped, stays visible.
func (s *Source) datedFS(log, reached string) vfs.FS {
	if name := filepath.Base(log); rotation.Dated(name) != name {
		return s.files()
	}
	matches := rotation.UpTo(log, []string{s.path})
	names, _ := s.files().List(filepath.Dir(log)) // The walker lists the directory again, and reports a failure.
	if !slices.ContainsFunc(names, func(name string) bool { return !matches(name) }) {
		return s.files() // The newest file is named, so a follower goes on to those that appear later.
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

// arrivals yields the blocks after the cursor, from the oldest file to the newest. No block is empty.
func (p *fileProgress) arrivals(yield func(arrival, error) bool) {
	p.in = p.run.inputs[0]
	var err error
	for err == nil {
		err = p.readFile(func(c chunk) bool { return yield(p.arrivalOf(c), nil) })
	}
	if err != errDone && !errors.Is(err, errCaughtUp) {
		yield(arrival{}, err)
	}
}

func (p *fileProgress) arrivalOf(c chunk) arrival {
	return arrival{Record: topic.Record{ID: p.in.id}, member: p.in.member, block: &c, input: p.in}
}

// copyArrivals emits the lines of each block unchanged, as one row.
func (r *run) copyArrivals(from arrivals) stream {
	return func(emit func(*row) error) error {
		for next, err := range from {
			if err != nil {
				return err
			}
			out := row{Record: Record{Data: next.Data, ID: next.ID, Position: next.Position, Source: next.member}}
			if c := next.block; c != nil {
				out.Data, out.ID.Offset, out.Position, out.count = c.Data, c.First, c.position, uint64(c.Count)
			}
			r.notices.notify(Event{Kind: Scanned, Bytes: int64(len(out.Data))})
			if err := emit(&out); err != nil {
				return err
			}
		}
		return nil
	}
}

// readFile passes the lines after the cursor to yield, until p.atEnd ends the current file. It returns errDone if yield
// returns false.
func (p *fileProgress) readFile(yield func(chunk) bool) (err error) {
	ctx, stop := context.WithCancelCause(p.run.ctx)
	defer stop(nil)
	var stopped error
	d := p.in.newDecoder(ctx)
	d.follow, d.trimBlank = true, false
	d.deliver = func(c chunk) {
		if ctx.Err() != nil {
			return
		}
		p.in.reportEncoding(c)
		if stopped = p.deliver(c, yield); stopped != nil {
			stop(stopped)
		}
	}
	d.source, err = p.beginFile()
	if err != nil {
		return err
	}
	d.next.First, d.next.position = p.at.offset, p.read
	err = d.decodeFile(&p.growingFile)
	if errors.Is(err, errCaughtUp) && d.unfinished && !p.run.Follow && p.file.Damage() == nil {
		p.in.warn(notice.LineUnfinished, fmt.Errorf("%s: %w", p.in.path, jsonl.ErrUnterminated))
	}
	return cmp.Or(stopped, err, context.Cause(ctx))
}

// beginFile prepares to decode the file that p.walker has open, and returns a copy of the query's source with the
// format of that file. It detects the format again, because the source's format may have been detected in a different
// file, such as the empty one that log rotation leaves at the path.
func (p *fileProgress) beginFile() (*Source, error) {
	if p.tracker != nil {
		p.tracker.mu.Lock()
		defer p.tracker.mu.Unlock()
	}
	s, file := new(*p.in.source), p.file
	s.opts = cmp.Or(s.opts, &Options{Framing: Lines})
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	s.format, err = s.formatOf(file, info.Size)
	if err != nil {
		return nil, err
	}
	p.decoded, p.compressed = !s.format.Plain(), s.format.Compression != ""
	p.splits = s.format.Kind == frame.CRI || s.format.Kind == frame.Docker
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
	if !p.run.Follow && p.walker != nil { // Stop at the current size, or a fast writer could keep the query from ever ending.
		p.limit = info.Size
	}
	return s, nil
}

// deliver yields the part of a chunk that is not to be skipped.
func (p *fileProgress) deliver(c chunk, yield func(chunk) bool) error {
	in := p.in
	if c.Large != nil && c.First >= p.skip.Offset {
		return in.skipDamage(*c.Large)
	}
	if c.Count == 0 {
		return nil
	}
	if c.First+uint64(c.Count) <= p.skip.Offset {
		p.moveTo(p.after(c.last()))
		return nil
	}
	for c.First < p.skip.Offset {
		rec := c.take()
		p.moveTo(p.after(&Record{Data: rec.Data, ID: topic.ID{Offset: rec.Offset}, Position: rec.Position}))
	}
	if err := p.endSkip(); err != nil {
		return err
	}
	in.name = cmp.Or(p.name, in.name)
	p.run.names[in.member] = in.name
	in.examineOriginals(c)
	if !yield(c) {
		return errDone
	}
	return nil
}

// last returns the last record of c, which must not be empty.
func (c chunk) last() *Record {
	lines := row{Record: Record{Data: c.Data, ID: topic.ID{Offset: c.First}, Position: c.position}, count: uint64(c.Count)}
	return new(lines.last())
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
	if p.tracker != nil {
		p.tracker.mu.Lock()
		defer p.tracker.mu.Unlock()
		p.tracker.moved = true
	}
	p.skip = position.Position{}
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
	return fmt.Sprintf("offset %d of %s", max(p.at.offset, p.skip.Offset), p.file.State().Name)
}
