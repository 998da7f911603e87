package offsets

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/position"
)

// maxFileBytes limits the size of offsets.json, for reading and writing.
const maxFileBytes = 64 << 20

// maxAttempts limits [Entry.Attempts].
const maxAttempts = 1 << 30

// decode parses an offsets file. Any error but [ErrNewerFormat] means damage.
func decode(data []byte) (File, error) {
	// A newer version may have changed the type of any other field, so the
	// format is read on its own first.
	var version struct {
		Format json.RawMessage `json:"format"`
	}
	if err := human.Unmarshal(data, &version); err != nil {
		return File{}, err
	}
	if n, err := strconv.Atoi(string(bytes.Trim(version.Format, `"`))); err == nil && n > Format {
		return File{}, fmt.Errorf("%w: format %d; the highest supported format is %d", ErrNewerFormat, n, Format)
	}
	var f File
	if err := decodeAll(data, f.decode); err != nil {
		return File{}, err
	}
	return f, nil
}

// decodeAll calls read for the JSON value in data, and checks that nothing follows it.
func decodeAll(data []byte, read func(decoder) error) error {
	d := decoder{json.NewDecoder(bytes.NewReader(data))}
	d.UseNumber()
	if err := read(d); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("more than one JSON value")
	}
	return nil
}

// encode returns the bytes of offsets.json for f. If the Progress fields of its entries are too large together, it clears
// some of them in f.
func encode(f *File) ([]byte, error) {
	f.Format = Format
	if f.Groups == nil {
		f.Groups = map[string]map[string]Entry{}
	}
	f.Ordered = slices.DeleteFunc(f.Ordered, func(name string) bool { return f.Groups[name] == nil })
	f.limitProgress(maxFilePairs)
	data, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	// Never store a file that this version cannot read.
	if _, err := decode(data); err != nil {
		return nil, err
	}
	if data = append(data, '\n'); len(data) > maxFileBytes {
		return nil, fmt.Errorf("the offsets file would exceed %d bytes", maxFileBytes)
	}
	return data, nil
}

// decoder reads token by token, because encoding/json accepts duplicate keys and ignores
// their case.
type decoder struct{ *json.Decoder }

func (f *File) decode(d decoder) error {
	err := d.object(func(name string) (err error) {
		switch name {
		case "format":
			f.Format, err = number[int](d, 1, Format)
		case "groups":
			f.Groups, err = d.groups()
		case "ordered":
			f.Ordered, err = d.names()
		case "trims":
			f.Trims = map[string]uint64{}
			err = d.object(func(key string) (err error) {
				f.Trims[key], err = number[uint64](d, 0, MaxNext)
				return err
			})
		default:
			err = d.skip()
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case f.Format == 0:
		return errors.New("format is missing")
	case f.Groups == nil:
		return errors.New("groups is missing")
	}
	return nil
}

func (d decoder) groups() (map[string]map[string]Entry, error) {
	groups := map[string]map[string]Entry{}
	err := d.object(func(group string) (err error) {
		if err := CheckName(group); err != nil {
			return err
		}
		groups[group], err = d.entries()
		return err
	})
	return groups, err
}

// names reads an array of group names.
func (d decoder) names() (names []string, err error) {
	if err := d.delim('['); err != nil {
		return nil, err
	}
	for d.More() {
		name, err := value[string](d)
		if err != nil {
			return nil, err
		}
		if err := CheckName(name); err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, d.delim(']')
}

func (d decoder) entries() (map[string]Entry, error) {
	entries := map[string]Entry{}
	err := d.object(func(key string) (err error) {
		if _, _, err := ParseKey(key); err != nil {
			return err
		}
		entries[key], err = d.entry()
		return err
	})
	return entries, err
}

func (d decoder) entry() (e Entry, err error) {
	hasNext := false
	err = d.object(func(name string) (err error) {
		switch name {
		case "next":
			hasNext = true
			e.Next, err = number[uint64](d, 0, MaxNext)
		case "check":
			e.Check, err = d.check()
		case "log":
			var id string
			id, err = d.check()
			e.Log = position.ID(id)
		case "gen":
			e.Gen, err = number[uint64](d, 0, 1<<64-1)
		case "held":
			e.Held, err = value[bool](d)
		case "attempts":
			e.Attempts, err = number[int](d, 0, maxAttempts)
		case "leases":
			e.Leases, err = value[bool](d)
		case "suspects":
			e.Suspects, err = d.suspects()
		case "progress":
			e.Progress, err = d.progress()
		case "file":
			e.File, err = d.plainFile()
		default:
			err = d.skip()
		}
		return err
	})
	if err == nil && !hasNext {
		// Defaulting to offset 0 would make the group consume the whole log again.
		err = errors.New("next is missing")
	}
	return e, err
}

// object reads an object, and calls the function field with each key to read its value. It rejects duplicate keys.
func (d decoder) object(field func(name string) error) error {
	if err := d.delim('{'); err != nil {
		return err
	}
	return d.members(field)
}

// members reads the rest of an object after its opening brace.
func (d decoder) members(field func(name string) error) error {
	seen := map[string]bool{}
	for d.More() {
		name, err := value[string](d)
		if err != nil {
			return err
		}
		if seen[name] {
			return fmt.Errorf("duplicate key %.80q", name)
		}
		seen[name] = true
		if err := field(name); err != nil {
			return fmt.Errorf("%.80s: %w", name, err)
		}
	}
	return d.delim('}')
}

func (d decoder) delim(want json.Delim) error {
	t, err := d.Token()
	if err == nil && t != want {
		err = fmt.Errorf("found %v, expected %v", t, want)
	}
	return err
}

// skip discards the value of an unknown field.
func (d decoder) skip() error { return d.Decode(new(json.RawMessage)) }

// value reads one token of type T.
func value[T any](d decoder) (v T, err error) {
	t, err := d.Token()
	if err != nil {
		return v, err
	}
	v, ok := t.(T)
	if !ok {
		err = fmt.Errorf("%v has the wrong type", t)
	}
	return v, err
}

// number reads a decimal integer from low to high, without a sign or an exponent.
func number[T int | uint64](d decoder, low, high uint64) (T, error) {
	text, err := value[json.Number](d)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseUint(text.String(), 10, 64)
	if err != nil || n < low || n > high {
		return 0, fmt.Errorf("%.80s is not an integer from %d to %d", text, low, high)
	}
	return T(n), nil
}

// check reads a string that is empty or has 16 hex digits. The hash of a record and the ID of a log both have that
// form.
func (d decoder) check() (string, error) {
	text, err := value[string](d)
	if err == nil && text != "" && !position.ID(text).Valid() {
		err = fmt.Errorf("%.80q is not %d hex digits", text, position.CheckDigits)
	}
	return text, err
}
