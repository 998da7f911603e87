package frame

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/otlp"
)

const (
	rec   = `{"a":1}`
	stamp = "2026-03-02T08:00:00.123456789Z "
)

// In the tables, @ is a record and ~ is a timestamp.
var expand = strings.NewReplacer("@", rec, "~", stamp).Replace

var cases = map[string]struct {
	in, want    string // want defaults to in
	kind, maybe Kind   // kind defaults to Lines
	opts        Options
}{
	"empty":             {},
	"mark and CRLF":     {in: "\ufeff@ \r\n\r\n@"},
	"scalars":           {in: "1\n\"a | {}\"\n"},
	"arrays":            {in: "[@]\n[@]\n"},
	"one-line array":    {in: "[@,@]\n\n", maybe: Array},
	"torn at a brace":   {in: "{\n@\n@\n"},
	"torn at a colon":   {in: "{\"a\":\n@\n"},
	"torn at a bracket": {in: "[\n@\n@\n"},
	"torn head":         {in: "b\":@\n@\n"},
	"NUL":               {in: "\x00\x00\x00\x00@\n@\n"},
	"later UTF-16":      {in: "@\n\xff\xfe{\x00}\x00\n\x00"},
	"invalid UTF-8":     {in: "\xff\n\"caf\xe9\"\n@\n"},
	"glued first":       {in: "@@\n@\n"},
	"glued later":       {in: "@\n@@@@\n"},
	"indented first":    {in: "{\n \"a\": 1\n}\n@\n@\n"},
	"prefixed first":    {in: "~@\n@\n"},
	"text":              {in: "[1][main] up\n{x} 10%\r20%\r\n"},
	"text quoting JSON": {in: "INFO the settings are\n{\n \"a\": 1\n}\nINFO listening\n"},
	"syslog":            {in: "~host app[1]: @\n", maybe: Prefixed},
	"kept prefixes":     {in: "web | @\n", opts: Options{KeepPrefixes: true}},

	"CR banner":          {in: "up\r@\r@\r\n", want: "up\n@\n@\n", kind: CR},
	"joined values":      {in: "\ufeff{\n \"a\": 1\n}\n\ufeff@@\n", want: "@\n@\n@\n", kind: Values},
	"joined prefixes":    {in: "\ufeffweb | @\n\ufeffweb | @\n", want: "@\n@\n", kind: Prefixed},
	"some newlines":      {in: "\ufeff@@ @,@\n@\n", want: "@\n@\n@\n@\n@\n", kind: Values},
	"text in values":     {in: "up\n@@\n  at @\n[1] ok\n@junk@", want: "up\n@\n@\n  at @\n[1] ok\n@\njunk\n@\n", kind: Values},
	"sequence":           {in: "\x1e1\n\x1e[1, 2]\n\x1e{\"a\x1e@\n", want: "1\n[1,2]\n{\"a\n@\n", kind: Values},
	"NaN":                {in: "{\n \"a\": NaN,\n \"b\": [\n  {}\n ]\n}\n@", want: "{\"a\":NaN,\"b\":[{}]}\n@\n", kind: Values},
	"stays invalid":      {in: "{\"a\": 1 2}@@", want: "{\"a\":1 2}\n@\n@\n", kind: Values},
	"only { before NULs": {in: "@@\n{\x00\x00@\n", want: "@\n@\n{\x00\x00\n@\n", kind: Values},
	"torn before NULs":   {in: "@@{\"b\":\x00\x00@\n", want: "@\n@\n{\"b\":\x00\x00\n@\n", kind: Values},
	"torn last value":    {in: "@@{\"a", want: "@\n@\n{\"a\n", kind: Values},
	"mixed elements":     {in: "[\n 1.0, \"x\", NaN, [ 2 ],\n null]\n", want: "1.0\n\"x\"\n NaN\n[2]\nnull\n", kind: Array},
	"pages":              {in: "[@,@][@][]", want: "@\n@\n@\n", kind: Array},
	"compose text":       {in: "Attaching to db\ndb  | up\nweb | @\ndb  | got @\n", want: "Attaching to db\ndb  | up\n@\ndb  | got @\n", kind: Prefixed},
	"interleaved":        {in: "~stdout P {\"a\n~stderr P o\n~stdout F \":1}\n~stderr F h\n~stdout F\n~stdout P x\n", want: "@\noh\n\nx\n", kind: CRI},

	"batch":            {in: `{"Records":[@,@]}`, maybe: Array},
	"batch per line":   {in: "{\"Records\":[@]}\n{\"Records\":[@]}\n"},
	"not only a batch": {in: `{"Records":[@],"n":1}`},
	"indented batch":   {in: "{\n \"records\": [@]\n}", want: "{\"records\":[@]}\n", kind: Values, maybe: Array},
	"envelopes":        {in: "{\"a\":[@,{\"b\":[]}]}{\n \"a\" : [@]\n}\n{\"a\":[]}", want: "@\n{\"b\":[]}\n@\n", opts: Options{Kind: Array}},
	"after an array":   {in: `[@]{"a":[1]}`, want: "@\n{\"a\":[1]}\n", opts: Options{Kind: Array}},

	"kubectl":          {in: `{"v":"1","tags":[],"x":[{}],"items":[@,@],"m":{"a":"]}"},"n":12,"s":"}"}`, want: "@\n@\n", opts: Options{Kind: Array}},
	"pages of objects": {in: `{"a":[@],"next":"x"} {"n":0,"events":[]} {"n":1, "a":[@] }`, want: "@\n@\n", opts: Options{Kind: Array}},
	"Elasticsearch":    {in: `{"took":1,"hits":{"total":{},"hits":[@],"n":1},"more":[{}]}`, want: "@\n", opts: Options{Kind: Array}},

	"explicit array":    {in: "[1,@]", want: "1\n@\n", opts: Options{Kind: Array}},
	"explicit lines":    {in: "@@@", opts: Options{Kind: Lines}},
	"explicit values":   {in: ":1}@@", want: ":1}\n@\n@\n", opts: Options{Kind: Values}},
	"explicit prefixed": {in: "~app {x} {}: @\n[@]\n@@\nup\n", want: "@\n[@]\n@@\nup\n", opts: Options{Kind: Prefixed}},
	"detected prefixed": {in: "db | got @\n", opts: Options{Kind: Prefixed, Detected: true}},
}

type chunked struct {
	io.Reader
	size int
}

func (c chunked) Read(p []byte) (int, error) { return c.Reader.Read(p[:min(len(p), c.size)]) }

// newReader returns a Reader that can read every kind.
func newReader(r io.Reader, opts Options) *Reader {
	opts.Batches = new(otlp.Reader)
	return NewReader(r, opts)
}

// read converts in, and checks that Detect and reads of the given size agree. The fake
// clock keeps the grace period from ending on a busy machine.
func read(t *testing.T, in string, opts Options, size int) (out string, f Format, err error) {
	synctest.Test(t, func(t *testing.T) {
		whole, pieces := newReader(strings.NewReader(in), opts), newReader(chunked{strings.NewReader(in), size}, opts)
		var text []byte
		text, err = io.ReadAll(whole)
		out, f = string(text), whole.Format()
		text, piecesErr := io.ReadAll(pieces)
		require.Equal(t, f, pieces.Format(), "%.500q", in)
		require.Equal(t, err, piecesErr, "%.500q", in)
		require.Equal(t, out, string(text), "%.500q", in)
		require.LessOrEqual(t, len(whole.pump.buf), 4*window)
		if reflect.ValueOf(opts).IsZero() && err == nil {
			detected, err := Detect(strings.NewReader(in), int64(len(in)))
			require.NoError(t, err)
			detected.Unfinished = f.Unfinished // only a Reader counts them
			require.Equal(t, f, detected, "%.500q", in)
		}
	})
	return out, f, err
}

func TestReader(t *testing.T) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			got, f, err := read(t, expand(c.in), c.opts, 1)
			require.NoError(t, err)
			f.Omitted, f.Unfinished = "", 0 // TestEnvelopes and TestUnfinishedCRIMessage check them
			require.Equal(t, Format{Kind: cmp.Or(c.kind, c.opts.Kind, Lines), Maybe: c.maybe}, f)
			require.Equal(t, expand(cmp.Or(c.want, c.in)), got)
		})
	}
}

func TestMalformedEnvelope(t *testing.T) {
	for in, want := range map[string]string{`{"a":[@],"b":1`: "truncated", `{"a":[@]`: "truncated", `{"a":[@] x}`: "invalid"} {
		got, _, err := read(t, expand(in), Options{Kind: Array}, 1)
		require.ErrorIs(t, err, ErrMalformed)
		require.ErrorContains(t, err, want)
		require.Equal(t, rec+"\n", got)
	}
}

type layout struct {
	kind                               Kind
	open, before, after, comma, closer string
	indented                           bool
}

var layouts = []layout{
	{kind: Lines, after: "\n"},
	{kind: CR, after: "\r"},
	{kind: Values},
	{kind: Values, comma: ", "},
	{kind: Values, after: ",\n"},
	{kind: Values, before: "\x1e", after: "\n"},
	{kind: Values, after: "\r\n", indented: true},
	{kind: Array, open: "[\n", before: "  ", comma: ",\n", closer: "\n]\n"},
	{kind: Array, open: "[ ", comma: ", ", closer: " ]", indented: true},
	{kind: Prefixed, before: "web-1  | ", after: "\n"},
	{kind: Prefixed, before: "\x1b[36mweb_1  |\x1b[0m " + stamp, after: "\r\n"},
	{kind: Prefixed, before: "\x1b[2K\r\x1b[33;1mweb-1  | \x1b[0m", after: "\n"},
	{kind: Prefixed, before: "[pod/web-7d/app] " + stamp, after: "\n"},
	{kind: Prefixed, before: stamp, after: "\n"},
	{kind: CRI, before: stamp + "stderr F ", after: "\n"},
}

// item returns record with what precedes and ends it at index i.
func (l layout) item(t *testing.T, i int, record string) string {
	if l.indented {
		text, err := jsonl.Indent(nil, []byte(record), "  ")
		require.NoError(t, err)
		record = string(text)
	}
	if i == 0 {
		return l.open + l.before + record + l.after
	}
	return l.comma + l.before + record + l.after
}

func randomRecord(rng *rand.Rand) string {
	values := []string{`1.10`, `-0E+400`, `"é 𝄞 上"`, `"}{\"a | {"`, `"\\"`, `[{"b":null},[]]`, `{}`, `"\u000a, ]"`}
	return fmt.Sprintf(`{"n":%s,"v":%s}`, values[rng.IntN(len(values))], values[rng.IntN(len(values))])
}

// encodings are those that a byte order mark can name.
var encodings = []struct {
	name  string
	order binary.ByteOrder
}{{"UTF-16LE", binary.LittleEndian}, {"UTF-16BE", binary.BigEndian}}

func TestRoundTrip(t *testing.T) {
	rng := testplan.Rand(t)
	for i := range testplan.Count(200, 3000, 3000) {
		l := layouts[i%len(layouts)]
		var in, want string
		for i := range 2 + rng.IntN(40) {
			record := randomRecord(rng)
			in, want = in+l.item(t, i, record), want+record+"\n"
		}
		var encoding string
		in += l.closer
		if rng.IntN(2) == 0 {
			e := encodings[rng.IntN(len(encodings))]
			data, err := binary.Append(nil, e.order, utf16.Encode([]rune(jsonl.BOM+in)))
			require.NoError(t, err)
			in, encoding = string(data), e.name
		}
		got, f, err := read(t, in, Options{}, 1+rng.IntN(50))
		require.NoError(t, err)
		require.Equal(t, Format{Kind: l.kind, Encoding: encoding}, f, "%q", in)
		require.Equal(t, want, got)
	}
}

func TestTornRecordLosesNoOther(t *testing.T) {
	const record = `{"ts":"08:00","user":{"id":12,"ok":true},"msg":"a \"b\""}`
	for _, l := range layouts {
		if l.kind != Values && l.kind != Array {
			continue
		}
		item := l.item(t, 1, record)
		for cut := strings.Index(item, "{") + 1; cut <= strings.LastIndex(item, "}"); cut++ {
			in := l.item(t, 0, record) + item + item[:cut] + item + item + l.closer
			got, _, err := read(t, in, Options{}, 3)
			require.NoError(t, err, in)
			lines := strings.Split(got, "\n")
			require.False(t, jsonl.Complete([]byte(lines[2])), in)
			require.Equal(t, []string{record, record, record, record, ""}, slices.Delete(lines, 2, 3), in)
		}
	}
}

func TestLivePipe(t *testing.T) {
	for _, l := range append(layouts, layout{kind: Lines, comma: "\n"}) {
		synctest.Test(t, func(t *testing.T) {
			src, w := io.Pipe()
			defer w.Close()
			r, start := NewReader(src, Options{}), time.Now()
			for i := range 4 {
				item, want := l.item(t, i, rec), rec+"\n"
				if l.comma == "\n" && i > 0 { // only the first newline is late
					item = item[min(i-1, 1):] + "\n"
				}
				go io.WriteString(w, item)
				got := make([]byte, len(want))
				_, err := io.ReadFull(r, got)
				require.NoError(t, err)
				require.Equal(t, want, string(got), "%+v", l)
			}
			require.Equal(t, l.kind, r.Format().Kind)
			if l == layouts[0] {
				require.Zero(t, time.Since(start))
			}
		})
	}
}

func TestSlowStoredInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		glued, rest := rec+rec+"\n", strings.Repeat(rec+"\n", 5)
		src, w := io.Pipe()
		go func() {
			fmt.Fprint(w, glued)
			time.Sleep(2 * grace)
			fmt.Fprint(w, rest)
			w.Close()
		}()
		got, err := io.ReadAll(NewReader(src, Options{Stored: true}))
		require.NoError(t, err)
		require.Equal(t, glued+rest, string(got))
	})
}

func TestAppendValuesEqualsReader(t *testing.T) {
	rng := testplan.Rand(t)
	pieces := []string{`{"a":1}`, `{"a":`, `{"a":"b`, "[", "]", "}", ",", " ", "\n", "text", "12", "\x1e"}
	texts := []string{`{"long":"` + strings.Repeat("x", window) + "\"} {}\n"}
	for range 500 {
		text := ""
		for range rng.IntN(10) {
			text += pieces[rng.IntN(len(pieces))]
		}
		texts = append(texts, text)
	}
	for _, text := range texts {
		want, err := io.ReadAll(NewReader(strings.NewReader(text), Options{Kind: Values, Text: true}))
		require.NoError(t, err)
		got, err := AppendValues([]byte("before"), []byte(text))
		require.NoError(t, err)
		require.Equal(t, "before"+string(want), string(got), "%.200q", text)
	}
}

func TestReadError(t *testing.T) {
	for _, l := range layouts {
		torn, _, _ := strings.Cut(l.item(t, 1, rec), "}")
		src := io.MultiReader(strings.NewReader(l.item(t, 0, rec)+torn), iotest.ErrReader(io.ErrClosedPipe))
		got, err := io.ReadAll(NewReader(src, Options{}))
		require.Same(t, io.ErrClosedPipe, err)
		require.Equal(t, rec+"\n", string(got[:bytes.LastIndexByte(got, '\n')+1]), "%+v", l)
	}
}

func TestMalformed(t *testing.T) {
	for _, c := range []struct{ in, want, message string }{
		{"[\n@,\n12", "@\n", "array is truncated"},
		{"[\n@,\n{\"a\":", "@\n", "array is truncated"},
		{"PK\x03\x04\n@\n", "", "in zip format"},
		{"app.log" + strings.Repeat("\x00", 250) + "ustar\x00@\n@\n", "", "in tar format"},
	} {
		got, _, err := read(t, expand(c.in), Options{}, 1)
		require.ErrorIs(t, err, ErrMalformed)
		require.ErrorContains(t, err, c.message)
		require.Equal(t, expand(c.want), got[:strings.LastIndexByte(got, '\n')+1])
	}
}

func TestRecordsLargerThanTheWindow(t *testing.T) {
	testplan.From(t, testplan.CI)
	text := strings.Repeat("x {", testplan.Count(window/2, 2*window, 2*window))
	huge := `{"a":"` + text + `"}`
	for _, l := range testplan.Sample(t, layouts, 3, testplan.All) {
		got, _, err := read(t, l.item(t, 0, rec)+l.item(t, 1, huge)+l.item(t, 2, rec)+l.closer, Options{}, 60001)
		require.NoError(t, err)
		require.True(t, got == rec+"\n"+huge+"\n"+rec+"\n", "%+v", l)
	}
	got, _, err := read(t, expand("~stdout P "+text+"\n~stderr F @\n~stdout F .\n"), Options{}, 60001)
	require.NoError(t, err)
	require.True(t, got == text+".\n"+rec+"\n")

	got, f, err := read(t, "["+huge+"]", Options{}, 60001)
	require.NoError(t, err)
	require.Equal(t, Format{Kind: Lines, Maybe: Array}, f)
	require.True(t, got == "["+huge+"]")
}

// checkAnyInput asserts what holds for all bytes.
func checkAnyInput(t *testing.T, in string, kind, size uint8) {
	var opts Options
	if kind > 0 && int(kind) < len(Kinds) {
		opts.Kind = Kind(Kinds[kind])
	}
	got, f, err := read(t, in, opts, int(size)+1)
	if err != nil {
		require.ErrorIs(t, err, ErrMalformed)
	}
	if first, _, _ := strings.Cut(in, "\n"); opts.Kind == Auto && jsonl.CheckStrict([]byte(first), 0) == nil {
		require.True(t, f.Plain(), "%q", in)
	}
	if f.Plain() && opts.Kind != Python {
		require.Equal(t, in, got)
	}
}

func TestRandomInput(t *testing.T) {
	rng := testplan.Rand(t)
	tokens := append(strings.Split("{}[]\",: \n\n\r\x1e\x00\\1xé\ufeff", ""), rec, rec, `{"a":`, "web | ", "\xff\xfe", "{\x00}\x00\r\x00\n\x00", stamp+"stdout P ", stamp+"stderr F ")
	for range testplan.Count(2000, 10_000, 100_000) {
		var in string
		for range rng.IntN(14) {
			in += tokens[rng.IntN(len(tokens))]
		}
		checkAnyInput(t, in, uint8(rng.IntN(14)), uint8(rng.IntN(3)))
	}
}

func FuzzReader(f *testing.F) {
	for _, c := range cases {
		f.Add(expand(c.in), uint8(0), uint8(1))
	}
	f.Add("{\x00}\x00x\x00x\x00x\x00x", uint8(0), uint8(0)) // text follows a record, and then an error
	f.Add("\ufeff\ufeff", uint8(slices.Index(Kinds, string(Python))), uint8(0))
	f.Fuzz(checkAnyInput)
}

func TestStatedKindRefusesBinary(t *testing.T) {
	tar := "a.log" + strings.Repeat("\x00", tarMagic-5) + "ustar"
	for name, in := range map[string]string{"gzip": "\x1f\x8b\x08", "zip": "PK\x03\x04", "tar": tar} {
		for _, kind := range Kinds[1:] {
			_, _, err := read(t, in+rec, Options{Kind: Kind(kind)}, 1)
			if Kind(kind) == Lines && name != "gzip" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, name, kind)
			}
		}
	}
}
