package frame

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/record/jsonl"
)

// grace is how long detection may hold back a complete record of a live stream. Only
// the input after {…}{…} shows whether that is the framing or one damaged line, and
// without a wait the answer would depend on where a read happens to end. JSON lines
// and text are never held back.
const grace = 100 * time.Millisecond

// Options configure a [Reader].
type Options struct {
	Kind Kind // how records are delimited
	// KeepPrefixes keeps the text before each record, if Kind is Auto and the input turns out to be Prefixed or CRI.
	KeepPrefixes bool
	// Detected means that Kind was detected, not chosen by the user. If Kind is Prefixed, the text before a record is then
	// removed only if it has a known format.
	Detected bool
	Stored   bool // the input never pauses, unlike a pipe, so detection waits for slow reads instead of timing out
	Growing  bool // the input is a followed file; Kind Python then assumes one record per line instead of detecting that
	Text     bool // the lines may hold any bytes, so the signature of another format is no error if Kind is given
	Origins  bool // collect each line's source name and time; the caller must call [Reader.Marks] after each Read
	// Originals, if not nil, selects the lines of the input that Mark.Original keeps. It requires Origins.
	Originals func(line []byte) bool
	AddTime   bool // give a record without a time the time of its envelope, which is a wrapper such as Docker's
	// MaxBytes limits the size of such a wrapper. A negative value means no limit, and any other value below
	// jsonl.DefaultMaxBytes is raised to that.
	MaxBytes int

	// MayBeCut says that the input may end within a record. A last record without its delimiter then fails with ErrCut,
	// unless it is a whole object or array. The kinds Lines and CR do not check this, so their caller must.
	MayBeCut bool

	Zone *time.Location // the zone of a time in a prefix that has none; nil means time.Local

	Batches Batches // required if Kind is OTLP; one Reader owns it

	// Buffer, if not nil, saves allocations. It requires Stored, and the Reader owns it until the last Read has returned.
	Buffer *Buffer
}

func (o *Options) zone() *jsonl.DefaultZone { return jsonl.NewDefaultZone(cmp.Or(o.Zone, time.Local)) }

// Mark gives the origin of one line of the output: the name and time that a tool such as Docker had put before or around
// its record.
type Mark struct {
	Position int64 // the byte position in the output at which the line starts
	jsonl.Origin
	// Original is the line as it was in the input, or the first part of a split or very long one. It is set only if
	// Options.Originals selects it, for the kinds Prefixed, CRI and Logfmt.
	Original []byte
}

// Reader converts a stream to UTF-8 with one record per line. Its memory does not depend
// on the size of a record, except that it holds a whole envelope. It is not safe for concurrent use.
//
// Lines are copied unchanged, including a UTF-8 byte order mark. In the other kinds, text
// stays on its own line, and an invalid value becomes one invalid line.
type Reader struct {
	pump     pump
	opts     Options
	text     *charset.Reader
	encoding string // a copy, because a pending read may still be using text
	detector detector
	// found collects what the conversion reports about the input, in its fields Opaque, Unfinished and Omitted.
	found Format
	// deadline limits how long a complete record waits while the Kind of the input is being detected. When it fires, the
	// Kind must be chosen. It is nil if no record is waiting.
	deadline <-chan time.Time

	started      bool // Read has been called
	decided      bool // the kind of the input has been chosen
	released     int  // bytes of input that were delivered before the kind was chosen
	addedNewline bool // the released bytes end in a record whose delimiter had not arrived, so one was added
}

// NewReader returns a Reader for r, which must already be decompressed. It needs no Close.
// With Auto, one read of r may still be blocked after Read has returned the first records.
func NewReader(r io.Reader, opts Options) *Reader {
	text := charset.NewReader(r)
	return &Reader{pump: newPump(decoded{text}, opts.Buffer), text: text, opts: opts, detector: detector{keepPrefixes: opts.KeepPrefixes}}
}

// decoded is the text of an input. An encoding that changes on the way makes the input malformed.
type decoded struct{ text *charset.Reader }

func (d decoded) Read(b []byte) (int, error) {
	n, err := d.text.Read(b)
	if errors.Is(err, charset.ErrUnsupported) {
		err = fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return n, err
}

// Format returns what is known about the input. Kind is Lines until the input shows
// otherwise. The result is final after Read has returned an error or io.EOF.
func (r *Reader) Format() Format {
	f := r.detector.format
	if f.Plain() {
		f.Kind = cmp.Or(r.opts.Kind, Lines)
	}
	f.Encoding, f.Opaque, f.Unfinished, f.Omitted = r.encoding, r.found.Opaque, r.found.Unfinished, r.found.Omitted
	return f
}

// Marks moves the origins that were found since the last call to dst, in ascending order,
// and adds base to their positions. They include those of all lines that Read has begun to
// return. A line without a prefix or envelope has none. Marks requires Options.Origins.
func (r *Reader) Marks(dst []Mark, base int64) []Mark {
	dst = slices.Grow(dst, len(r.pump.marks))
	for _, m := range r.pump.marks {
		m.Position += base
		dst = append(dst, m)
	}
	r.pump.marks = r.pump.marks[:0]
	return dst
}

// mark is the [marker] of r.
func (r *Reader) mark(dst []byte, origin jsonl.Origin, original []byte) {
	if !r.opts.Origins {
		return
	}
	m := Mark{Position: r.pump.before + int64(len(dst)), Origin: origin}
	if original != nil && r.opts.Originals != nil && r.opts.Originals(original) {
		m.Original = bytes.Clone(original)
	}
	r.pump.marks = append(r.pump.marks, m)
}

// Read returns an error of the source unchanged, after all complete records. An incomplete
// record before the error gets no newline. Other errors match [ErrMalformed] or [ErrCut].
func (r *Reader) Read(b []byte) (int, error) {
	p := &r.pump
	if !r.started {
		r.started = true
		// Read past the leading byte order marks, so that the result does not depend on how they arrive.
		for p.err == nil && len(p.in) < sniffBytes && bytes.HasPrefix([]byte(jsonl.BOM), jsonl.SkipBOM(p.in)) {
			p.fill(nil)
		}
		r.encoding = r.text.Encoding()
		if r.opts.Kind == Python { // the framing of the corrected text is then detected
			p.in, p.convert = jsonl.SkipBOM(p.in), new(pythonLines).convert
			corrected := *p
			*p, r.opts.Kind = pump{src: &corrected}, Auto
			if r.opts.Growing {
				r.opts.Kind = Lines
			}
		}
		if r.opts.Kind != Auto {
			r.detector.format = r.sniffStated()
			r.begin()
		}
	}
	for !r.decided && p.sent == len(p.out) {
		r.detect()
	}
	return p.Read(b)
}

// sniffStated checks input whose Kind the user gave for the signature of a compressed or binary format, as in a file that
// was compressed twice. With the kind Lines it ignores the signatures of binary formats, which text may have by accident.
func (r *Reader) sniffStated() Format {
	const textMarks = "\r\n{[\"" // reading stops at the first of these, so that no record is delayed
	if r.opts.Text {
		return Format{}
	}
	p := &r.pump
	for p.err == nil && len(p.in) < sniffBytes && !bytes.ContainsAny(p.in, textMarks) {
		p.fill(nil)
	}
	head := p.in
	if i := bytes.IndexAny(head, textMarks); i >= 0 {
		head = head[:i+1]
	}
	f := sniff(head)
	if r.opts.Kind == Lines {
		f.Binary = ""
	}
	return f
}

// detect takes one step toward choosing the Kind of the input. It makes the choice, or outputs the leading input that every
// Kind would treat alike, or reads more.
func (r *Reader) detect() {
	p, d := &r.pump, &r.detector
	data, atEOF := p.peek()
	decided := d.scan(data, atEOF)
	// Leading lines that are not JSON are output at once, unless the input is stored. They then wait for the Kind, so that
	// the name and time in their prefixes can be reported.
	if d.text > r.released && !r.addedNewline && !r.opts.Stored {
		p.out, r.released = append(p.out, data[r.released:d.text]...), d.text
		if !decided {
			return
		}
	}
	if decided {
		r.begin()
		return
	}
	guess := d.guess()
	holding := guess != Auto || d.lone > r.released
	if !holding || r.opts.Stored {
		r.deadline = nil
	} else if r.deadline == nil {
		r.deadline = time.After(grace)
	}
	if p.err == nil && p.fill(r.deadline) {
		return
	}
	if holding && guess == Auto {
		p.out = append(append(p.out, data[r.released:d.lone]...), '\n')
		r.released, r.addedNewline, r.deadline = d.lone, true, nil
		return
	}
	d.format = Format{Kind: guess}
	r.begin()
}

// begin installs the converter for the chosen Kind, and applies it to the input that detection has not output yet.
func (r *Reader) begin() {
	p, f := &r.pump, r.Format()
	r.decided = true
	p.in = p.in[r.released:]
	if f.Kind != Lines {
		p.in = jsonl.SkipBOM(p.in)
	}
	if r.addedNewline {
		p.in = p.in[skip(p.in, 0, blanks):]
		if hasPrefix(p.in, "\n") {
			p.in = p.in[1:]
		}
	}
	use := func(f framer) {
		p.convert = f.convert
		if r.opts.MayBeCut {
			p.convert, p.dropsRest = refuseCut(f), true
		}
	}
	switch f.Kind {
	case Auto:
		p.in, p.err = nil, fmt.Errorf("%w: the data is %v; extract or convert it to JSON first", ErrMalformed, f)
	case CR:
		p.convert = new(crLines).convert
	case Values, Array:
		use(&values{unwrap: f.Kind == Array, found: &r.found, around: listTail{omitted: &r.found.Omitted}})
	case Journald, OTLP: // these may be indented
		use(new(values))
		lines := *p
		*p = pump{src: &lines}
		fallthrough
	case Docker, Logfmt:
		use(newEnvelopes(f.Kind, r.opts, r.mark, &r.found))
	case Prefixed:
		use(&prefixedLines{mark: r.mark, zone: r.opts.zone(), anyText: r.opts.Kind == Prefixed && !r.opts.Detected})
	case CRI:
		use(&criLines{found: &r.found, mark: r.mark, originals: r.opts.Originals})
	}
}
